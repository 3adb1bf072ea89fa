/** Encodes the JSON keys and values of `weir produce` according to their schemas. The encoded bytes begin with the schema's id. */
import { isUtf8 } from "node:buffer";
import { escapeControls, Trouble } from "../../../base/trouble.ts";
import { asBuffer } from "../../../client/records/record-lines.ts";
import type { RecordEncoder } from "../../../client/registry/record-codec.ts";
import { RECORD_PARTS } from "../../../config/topics/record-parts.ts";
import type { Converted } from "../../../schema/schema-decoder.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import type { LineRecord, ReadRecords } from "../records/line-sender.ts";

export type Encoders = Readonly<Record<RecordPart, RecordEncoder | undefined>>;
/** A record's key or value. A string is JSON text that still has to be encoded with its schema. Bytes and null are written as they are. */
type Field = Uint8Array | string | null;
/** Returns whether a record's key or value stays unchanged, although it has an encoder. */
export type KeepsPart = (record: LineRecord, part: RecordPart) => boolean;

/**
 * Encodes JSON keys and values by their schemas. An empty key or value that has a schema becomes null, because `weir consume` prints a
 * tombstone that way. An empty line is skipped.
 */
export class LineEncoder {
  readonly parts: readonly RecordPart[];
  readonly #encoders: Encoders;
  readonly #byDefault: readonly RecordPart[];
  readonly #isKept: KeepsPart;

  /** `byDefault` are the parts whose encoder no option has asked for. */
  constructor(encoders: Encoders, byDefault: readonly RecordPart[] = [], isKept: KeepsPart = () => false) {
    this.parts = RECORD_PARTS.filter((part) => encoders[part] !== undefined);
    this.#encoders = encoders;
    this.#byDefault = byDefault;
    this.#isKept = isKept;
  }

  async encode(read: ReadRecords): Promise<ReadRecords> {
    const rows: { readonly record: LineRecord; readonly key: Field; readonly value: Field }[] = [];
    let bad = read.bad && { line: read.bad.line, trouble: invalidRecord(read.bad.trouble.message, read.bad.trouble.remedy) };
    for (const record of read.records) {
      const [key, value] = [this.#toField(record, "key"), this.#toField(record, "value")];
      if (key === undefined || value === undefined) {
        bad = { line: record.line, trouble: invalidRecord("it is not UTF-8", this.#findRemedy(key === undefined ? "key" : "value")) };
        break;
      }
      if (key !== null || value !== null || record.value === null) rows.push({ record, key, value });
    }
    const convert = async (part: RecordPart): Promise<Converted<Uint8Array | null>[]> => {
      const fields = rows.map((row) => row[part]);
      const encoded = (await this.#encoders[part]?.encode(fields.filter((field) => typeof field === "string"))) ?? [];
      let next = 0;
      return fields.map((field) => (typeof field === "string" ? encoded[next++]! : { value: field }));
    };
    const [keys, values] = [await convert("key"), await convert("value")];
    const records: LineRecord[] = [];
    for (const [at, { record }] of rows.entries()) {
      const [key, value] = [keys[at]!, values[at]!];
      const refuse = (part: RecordPart, problem: string): ReadRecords => ({
        records,
        bad: {
          line: record.line,
          trouble: invalidRecord(`the ${part} does not fit schema ${this.#encoders[part]?.id}: ${problem}`, this.#findRemedy(part)),
        },
      });
      if ("problem" in key) return refuse("key", key.problem);
      if ("problem" in value) return refuse("value", value.problem);
      records.push({ ...record, key: key.value, value: value.value });
    }
    return bad === undefined ? { records } : { records, bad };
  }

  #findRemedy(part: RecordPart): string | undefined {
    return this.#byDefault.includes(part)
      ? `write the ${part} as JSON of the topic's schema, or add --no-schema to write raw bytes`
      : undefined;
  }

  /**
   * Returns a record's key or value as text if it has to be encoded with a schema, and otherwise as its bytes. Blank text becomes null.
   * Returns undefined if it has to be encoded but is not valid UTF-8.
   */
  #toField(record: LineRecord, part: RecordPart): Field | undefined {
    const bytes = record[part];
    if (bytes === null || this.#encoders[part] === undefined || this.#isKept(record, part)) return bytes;
    return isUtf8(bytes) ? asBuffer(bytes).toString().trim() || null : undefined;
  }
}

function invalidRecord(problem: string, remedy?: string): Trouble {
  const message = escapeControls(problem.replace(" at line 1, column ", " at column ").replace(/\.$/, ""));
  return new Trouble({ code: "invalid-record", message, ...(remedy && { remedy }), retryable: false });
}
