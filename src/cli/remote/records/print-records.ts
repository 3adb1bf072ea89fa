/** How `weir consume` shows records: it decodes them, filters them, and writes them in the chosen format. */
import { isUtf8 } from "node:buffer";
import { escapeControls, usage } from "../../../base/trouble.ts";
import { type DecoderChoice, decodePlain } from "../../../client/records/plain-decoders.ts";
import { CSV_HEAD, writeCsvRow } from "../../../client/records/record-csv.ts";
import {
  compileFilter,
  type DecodedJson,
  judgeRecord,
  type RecordFilter,
  type RecordSearch,
  type Verdict,
} from "../../../client/records/record-filter.ts";
import { asBuffer, type ShownPart, type ShownRecord, toShownPart, writeRecordLine } from "../../../client/records/record-lines.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { escapeOutput } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import type { DecodeRecords } from "../schemas/decode-records.ts";
import { type Format, printsPart } from "./record-format.ts";
import { fillTemplate, hasLineFeed, type RecordTemplate } from "./record-template.ts";

export interface Decoders {
  readonly key: DecoderChoice | undefined;
  readonly value: DecoderChoice | undefined;
  /** Maps a header name to the decoder for its value. The entry with the key `undefined` applies to all other headers. */
  readonly headers: ReadonlyMap<string | undefined, DecoderChoice>;
}

export interface Rendering {
  readonly topic: string;
  readonly format: Format;
  readonly keySeparator: string;
  /**
   * The text that is printed for a null key or value (`--null-marker`), except in JSON and CSV. If it is undefined, the format "key-value"
   * prints "null" for a key and nothing for a value.
   */
  readonly nullMarker: string | undefined;
  /**
   * Whether records with a schema id, and those of internal topics, are decoded and shown as JSON. Undefined means that they are not. If
   * the schema registry fails, "needed" ends the command, and "optional" only warns.
   */
  readonly decoding: "needed" | "optional" | undefined;
  readonly decoders: Decoders;
  /** Decodes records by the schemas of --key-schema and --value-schema. If it is undefined, only the schema ids in the records are used. */
  readonly decodeBySchema?: DecodeRecords | undefined;
  /** The search conditions. A record must match all of them. */
  readonly searches: readonly RecordSearch[];
  /** Whether a search looks at the decoded JSON of records that have a schema id, even if their raw bytes are printed. */
  readonly searchesDecoded: boolean;
  readonly isTerminal: boolean;
}

type Shown = readonly (ShownPart | undefined)[];

/** The number of records that are decoded at once. JSON can be many times larger than its record. */
const RECORDS_AT_ONCE = 2_000;
const NEWLINE = Buffer.from("\n");

const chooseBytes = (stored: Uint8Array | null, shown: ShownPart | undefined): Uint8Array | null =>
  shown === undefined ? stored : Buffer.from(shown.text);

/**
 * Escapes a record's bytes so that they cannot control a terminal. Control characters other than tab and line feed become `\xNN`. If the
 * bytes are not valid UTF-8, so does every non-ASCII byte.
 */
export function escapeForTerminal(bytes: Uint8Array): string {
  const toEscape = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  if (isUtf8(bytes))
    return asBuffer(bytes)
      .toString()
      .replace(/[^\P{Cc}\t\n]/gu, toEscape);
  return asBuffer(bytes)
    .toString("latin1")
    .replace(/[^ -~\t\n]/g, toEscape);
}

export class RecordPrinter {
  readonly #session: BrokerSession;
  readonly #args: Rendering;
  readonly #filters: readonly RecordFilter[];
  readonly #warned = new Set<string>();
  #decodeBySchema: DecodeRecords | undefined;
  #head: string;

  /** Throws the Trouble "usage" if a search condition is invalid. */
  constructor(session: BrokerSession, args: Rendering) {
    this.#session = session;
    this.#args = args;
    this.#decodeBySchema = args.decodeBySchema;
    this.#head = args.format === "csv" ? CSV_HEAD : "";
    this.#filters = args.searches.map((search) => {
      const filter = compileFilter(search);
      if ("problem" in filter) throw usage(escapeControls(filter.problem), "see `weir consume --help`");
      return filter;
    });
  }

  /** Returns the records that match all filters of `weir consume`, such as `--key` and `--regex`. Rejects with a Trouble. */
  async select<Each extends ShownRecord>(records: readonly Each[]): Promise<readonly Each[]> {
    if (this.#filters.length === 0) return records;
    const isSeen = (part: RecordPart): boolean => this.#args.searchesDecoded && this.#filters.some(({ parts }) => parts.includes(part));
    const matches: Each[] = [];
    for (let start = 0; start < records.length; start += RECORDS_AT_ONCE) {
      const some = records.slice(start, start + RECORDS_AT_ONCE);
      const see = (part: RecordPart) => (isSeen(part) ? this.#decode(part, some, "searched") : []);
      const [keys, values] = [await see("key"), await see("value")];
      for (const [at, record] of some.entries()) {
        const decoded = { key: keys[at]?.text, value: values[at]?.text };
        const verdicts = this.#filters.map((filter) => this.#judge(filter, record, decoded));
        if (verdicts.every((verdict) => verdict === "match")) matches.push(record);
        else if (!verdicts.includes("none")) this.#warnOnce("long", record, "the search sees only the start of long records");
      }
    }
    return matches;
  }

  /**
   * Tests a record against one filter. If the record does not match as it is, the text that the chosen decoder would print is tried too.
   */
  #judge(filter: RecordFilter, record: ShownRecord, decoded: DecodedJson): Verdict {
    const verdict = judgeRecord(filter, record, decoded);
    const { decoders } = this.#args;
    if (verdict === "match" || filter.keyForms !== undefined || filter.parts.every((part) => decoders[part] === undefined)) return verdict;
    const show = (part: RecordPart) => (decoders[part] && record[part] ? decodePlain(record[part], decoders[part]).text : decoded[part]);
    return judgeRecord(filter, record, { key: show("key"), value: show("value") }) === "match" ? "match" : verdict;
  }

  /** Prints records in the chosen format. Returns false if stdout accepts no more output. Rejects with a Trouble. */
  async print(records: readonly ShownRecord[]): Promise<boolean> {
    const { print } = this.#session;
    const { format, decoding } = this.#args;
    const head = this.#head;
    this.#head = "";
    if (!(await print(Buffer.from(head)))) return false;
    for (let start = 0; start < records.length; start += RECORDS_AT_ONCE) {
      const some = records.slice(start, start + RECORDS_AT_ONCE);
      const keys = printsPart(format, "key") ? await this.#show("key", some, decoding !== undefined) : [];
      const values = printsPart(format, "value") ? await this.#show("value", some, decoding !== undefined) : [];
      if (!(await print(this.#render(some, keys, values)))) return false;
    }
    return true;
  }

  async #show(part: RecordPart, records: readonly ShownRecord[], asJson: boolean): Promise<Shown> {
    const decoder = this.#args.decoders[part];
    if (decoder !== undefined) return records.map((record) => this.#showPlain(record, part, record[part], decoder));
    return asJson ? this.#decode(part, records, "shown") : [];
  }

  async #decode(...[part, records, use]: Parameters<DecodeRecords>): Promise<Shown> {
    const { topic, decoding } = this.#args;
    if (this.#decodeBySchema === undefined) {
      const [{ decodeWith }, { openCodec }] = await Promise.all([
        import("../schemas/decode-records.ts"),
        import("../schemas/open-registry.ts"),
      ]);
      this.#decodeBySchema = decodeWith(openCodec(this.#session), topic, decoding === "needed", this.#session.warn);
    }
    const decoded = await this.#decodeBySchema(part, records, use);
    return decoded.map(toShownPart);
  }

  #showPlain(record: ShownRecord, what: string, bytes: Uint8Array | null, choice: DecoderChoice | undefined): ShownPart | undefined {
    if (bytes === null || choice === undefined) return undefined;
    const { decoder, text } = decodePlain(bytes, choice);
    if (choice !== "auto" && decoder !== choice) this.#warnOnce(what, record, `${what}s that are not ${choice} are shown as ${decoder}`);
    return decoder === "text" ? undefined : { text, isJson: false, by: decoder };
  }

  #warnOnce(kind: string, { partition, offset }: ShownRecord, text: string): void {
    if (!this.#warned.has(kind)) this.#session.warn(`${text}. The first is at partition ${partition}, offset ${offset}`);
    this.#warned.add(kind);
  }

  /**
   * Formats records for output. `keys` and `values` hold the decoded texts, if any. A key or value that was not decoded is output byte for
   * byte, except that it is escaped for a terminal.
   */
  #render(records: readonly ShownRecord[], keys: Shown, values: Shown): Uint8Array {
    const { topic, format, keySeparator, nullMarker, isTerminal } = this.#args;
    if (typeof format !== "string") return this.#renderTemplate(format, records, keys, values);
    if (format === "json" || format === "csv") {
      const lines = records.map((record, at) => {
        const shown = { ...record, shownKey: keys[at], shownValue: values[at], shownHeaders: this.#showHeaders(record) };
        return format === "json" ? writeRecordLine(topic, shown) : writeCsvRow(shown);
      });
      return Buffer.from(format === "csv" && isTerminal ? escapeOutput(lines.join("").replaceAll("\r\n", "\n")) : lines.join(""));
    }
    const [separator, noKey, noValue] = [Buffer.from(keySeparator), Buffer.from(nullMarker ?? "null"), Buffer.from(nullMarker ?? "")];
    const toBytes = (stored: Uint8Array | null, shown: ShownPart | undefined): Uint8Array | null => {
      const bytes = chooseBytes(stored, shown);
      return isTerminal && bytes !== null ? Buffer.from(escapeForTerminal(bytes)) : bytes;
    };
    const pieces: Uint8Array[] = [];
    for (const [at, record] of records.entries()) {
      if (format === "key-value") pieces.push(toBytes(record.key, keys[at]) ?? noKey, separator);
      pieces.push(toBytes(record.value, values[at]) ?? noValue, NEWLINE);
    }
    return Buffer.concat(pieces);
  }

  /**
   * Formats records with the format string of `--format`. A pipe or a file gets exactly what the string specifies, as with kcat. On a
   * terminal, a line feed is added after each record if the string has none.
   */
  #renderTemplate(template: RecordTemplate, records: readonly ShownRecord[], keys: Shown, values: Shown): Uint8Array {
    const { topic, nullMarker, isTerminal } = this.#args;
    const options = {
      topic,
      nullMarker: nullMarker === undefined ? undefined : Buffer.from(nullMarker),
      escapeBytes: (bytes: Uint8Array) => (isTerminal ? Buffer.from(escapeForTerminal(bytes)) : bytes),
    };
    const whole = isTerminal && !hasLineFeed(template) ? [...template, NEWLINE] : template;
    const pieces: Uint8Array[] = [];
    for (const [at, record] of records.entries()) {
      const shown = template.includes("%h") ? this.#showHeaders(record) : undefined;
      const headers = shown?.map((each, index) => ({ ...record.headers[index]!, value: chooseBytes(record.headers[index]!.value, each) }));
      const printed = {
        key: chooseBytes(record.key, keys[at]),
        value: chooseBytes(record.value, values[at]),
        headers: headers ?? record.headers,
      };
      fillTemplate(pieces, whole, record, printed, options);
    }
    return Buffer.concat(pieces);
  }

  /** Decodes a record's header values. Returns undefined if no header decoder was chosen. */
  #showHeaders(record: ShownRecord): Shown | undefined {
    const { headers: decoders } = this.#args.decoders;
    if (decoders.size === 0) return undefined;
    return record.headers.map(({ key, value }) => this.#showPlain(record, "header", value, decoders.get(key) ?? decoders.get(undefined)));
  }
}
