/**
 * Reads the records for `weir produce` from stdin, as plain lines or in the JSON export format. It encodes them with a schema if one
 * applies.
 */
import { isUtf8 } from "node:buffer";
import { keepTrouble, usage } from "../../../base/trouble.ts";
import { asBuffer, describeMissingPartition, looksExported, parseRecordLine, trimLine } from "../../../client/records/record-lines.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import type { BrokerSession } from "../broker-session.ts";
import { type KeepsPart, type LineEncoder, namesSchema } from "../schemas/encode-lines.ts";
import type { RecordSchemas } from "../schemas/schema-options.ts";
import { requireSchemas, toLatestSchemas, tryFindSchemas } from "../schemas/topic-schemas.ts";
import { type Chunks, readInput, readLines, readWhole, toUtf8 } from "./input-lines.ts";
import type { ReadRecords } from "./line-sender.ts";
import { type LineLayout, parseEachLine, splitLines } from "./text-lines.ts";

export interface InputArguments {
  readonly topic: string;
  /** How a plain line is split into headers, key and value. "json" means that each line is a record in the JSON export format. */
  readonly layout: LineLayout | "json";
  /**
   * What one record is made of: a line, an item of a JSON array, or all of the input. It is undefined without `--split`, which means lines.
   */
  readonly split: "lines" | "array" | "none" | undefined;
  /** The headers of `--header`. They are added to each record, before the headers that its input line has. */
  readonly headers: readonly RecordHeader[];
  readonly keepsPartitions: boolean;
  readonly keepsTimestamps: boolean;
  /** Whether the input is binary (`--raw`). Its encoding is then not converted, and only a line feed ends a line. */
  readonly isRaw: boolean;
  /**
   * The schemas with which keys and values are encoded. "latest" uses the latest versions of the topic's subjects. "default" does so only
   * if a person types the lines, or if the topic's settings demand a schema. With undefined, lines are written as they are.
   */
  readonly schemas: RecordSchemas | "latest" | "default" | undefined;
  /** Whether stdin is a terminal, so that a person types the lines. */
  readonly isTyped: boolean;
}

const [CARRIAGE_RETURN, SPACE, TAB] = [0x0d, 0x20, 0x09];

export class ProduceInput {
  readonly #session: BrokerSession;
  readonly #args: InputArguments;
  readonly #partitionCount: number;
  #encoder: LineEncoder | undefined;
  /**
   * Lists "key", "value" or both if the topic has a registered schema for that part, but the input is written without it. A warning is
   * printed for the first record that is affected.
   */
  #unused: readonly RecordPart[] = [];

  constructor(session: BrokerSession, args: InputArguments, partitionCount: number) {
    this.#session = session;
    this.#args = args;
    this.#partitionCount = partitionCount;
  }

  /** Looks up the schemas that encode keys and values, if any apply. On failure it rejects with an operational error (`Trouble`). */
  async openSchemas(): Promise<void> {
    const { topic, layout, schemas, headers, isTyped } = this.#args;
    if (schemas === undefined) return;
    const session = this.#session;
    const open = async (chosen: RecordSchemas, isKept?: KeepsPart): Promise<void> => {
      this.#encoder = await (await import("../schemas/produce-schemas.ts")).openLineEncoder(session, topic, chosen, isKept);
    };
    const parts: readonly RecordPart[] =
      layout === "json" || layout.keySeparator !== undefined ? ["key", "value"] : layout.isTombstone ? ["key"] : ["value"];
    if (schemas !== "default") return open(schemas === "latest" ? await requireSchemas(session, topic, parts) : schemas);
    const { registered = [], demanded = [] } = (await tryFindSchemas(session, topic, parts)) ?? {};
    const used = isTyped ? registered : demanded;
    this.#unused = registered.filter((part) => !used.includes(part));
    if (used.length === 0) return;
    await open(toLatestSchemas(topic, used), (record, part) => namesSchema(record, part, headers));
    const subjects = used.map((part) => `${topic}-${part}`).join(" and ");
    if (isTyped) session.warn(`type JSON, which is encoded by the schema of ${subjects}; --no-schema writes lines as they are`);
  }

  /**
   * Yields the parsed records of each chunk that is read from stdin. If a line is invalid, the result has only the records before it, and
   * names that line in `bad`.
   */
  async *read(open: () => Chunks): AsyncGenerator<ReadRecords> {
    const { isRaw, split = "lines" } = this.#args;
    const chunks = isRaw ? readInput(open) : toUtf8(readInput(open));
    let line = 1;
    try {
      for await (const lines of split === "lines" ? readLines(chunks, isRaw) : readWhole(chunks, split === "array")) {
        const read = this.#parse(lines, line);
        yield this.#encoder === undefined ? read : await this.#encoder.encode(read);
        line += lines.length;
      }
    } catch (error) {
      yield { records: [], bad: { line, trouble: keepTrouble(error) } };
    }
  }

  #parse(lines: readonly Uint8Array[], firstLine: number): ReadRecords {
    const { topic, layout, headers, isRaw, split } = this.#args;
    const { warn } = this.#session;
    if (layout === "json") return this.#parseExported(lines, firstLine);
    const isFirstLine = firstLine === 1 && !isRaw && (split ?? "lines") === "lines";
    if (isFirstLine && split === undefined && beginsIndentedJson(lines[0]!))
      warn(
        "line 1 is only the start of JSON, and each line becomes a record; add --split none for one record, or --split array for one for each item",
      );
    if (isFirstLine && hasOnlyCarriageReturns(lines)) warn("line 1 is one record, because a carriage return alone ends no line");
    if (isFirstLine && looksExported(lines[0]!))
      warn("line 1 looks like an exported record, and is written as plain text; to import an export, add --format json");
    const read = splitLines(lines, firstLine, layout, this.#encoder?.parts.includes("key"));
    const part = this.#unused.find((each) => read.records.some((record) => record[each] !== null && !namesSchema(record, each, headers)));
    if (part === undefined) return read;
    this.#unused = [];
    warn(`${part}s are written without the schema of ${topic}-${part}; add --schema to encode them, or --no-schema to hide this warning`);
    return read;
  }

  #parseExported(lines: readonly Uint8Array[], firstLine: number): ReadRecords {
    const { topic, keepsPartitions, keepsTimestamps } = this.#args;
    return parseEachLine(lines, firstLine, (bytes, line) => {
      const json = trimLine(bytes);
      if (json.length === 0) return undefined;
      const { key = null, value, headers, partition, timestamp } = parseRecordLine(json, this.#encoder?.parts);
      if (keepsPartitions && partition !== undefined && partition >= this.#partitionCount) {
        const remedy = "add partitions with `weir topic add-partitions`, or let the keys choose with --no-keep-partitions";
        throw usage(describeMissingPartition(topic, this.#partitionCount, partition), remedy);
      }
      return {
        line,
        key,
        value,
        headers,
        partition: keepsPartitions ? partition : undefined,
        timestamp: keepsTimestamps ? timestamp : undefined,
      };
    });
  }
}

/** Returns whether a line looks like the start of multi-line JSON. Examples are `{`, `[`, `[{` and `[{"id": 1},`. */
function beginsIndentedJson(line: Uint8Array): boolean {
  const text = asBuffer(line).toString("latin1").trim();
  return /^(?:\[\s*)?(?:[[{]$|\{\s*")/.test(text) && /[,[{]/.test(text.at(-1)!);
}

/**
 * Returns whether the input looks like text whose lines end with a carriage return alone, so that it was read as one line. Input with other
 * control characters counts as binary, and gives false.
 */
function hasOnlyCarriageReturns([first, ...others]: readonly Uint8Array[]): boolean {
  if (others.length > 0 || first === undefined || !first.subarray(0, -1).includes(CARRIAGE_RETURN)) return false;
  return isUtf8(first) && first.every((byte) => byte >= SPACE || byte === TAB || byte === CARRIAGE_RETURN);
}
