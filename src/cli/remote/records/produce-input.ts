/**
 * Reads the records for `weir produce` from stdin, as plain lines or in the JSON export format. It encodes them with a schema if one
 * applies.
 */
import { isUtf8 } from "node:buffer";
import { toUtf8 } from "../../../base/text/text-file.ts";
import { keepTrouble, usage } from "../../../base/trouble.ts";
import { describeMissingPartition, looksExported, parseRecordLine, trimLine } from "../../../client/records/record-lines.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { type KeepsPart, LineEncoder } from "../schemas/encode-lines.ts";
import type { OpenSchemas, SchemaArguments } from "../schemas/produce-schemas.ts";
import { type Chunks, joinDocuments, type Lines, readInput, readLines, readWhole } from "./input-lines.ts";
import type { ReadRecords } from "./line-sender.ts";
import { type LineLayout, parseEachLine, splitLines } from "./text-lines.ts";

export interface InputArguments {
  readonly topic: string;
  /** How a plain line is split into headers, key and value. "json" means that each line is a record in the JSON export format. */
  readonly layout: LineLayout | "json";
  /**
   * What one record is made of: a line, an item of a JSON array, or all of the input. Without `--split` it is undefined, which means
   * lines, or the objects of indented JSON.
   */
  readonly split: "lines" | "array" | "none" | undefined;
  /** The headers of `--header`. They are added to each record, before the headers that its input line has. */
  readonly headers: readonly RecordHeader[];
  readonly keepsPartitions: boolean;
  readonly keepsTimestamps: boolean;
  /** Whether the input is binary (`--raw`). Its encoding is then not converted, and only a line feed ends a line. */
  readonly isRaw: boolean;
  readonly schemas: SchemaArguments;
  /** Whether stdin is a terminal, so that a person types the lines. */
  readonly isTyped: boolean;
}

const [CARRIAGE_RETURN, SPACE, TAB] = [0x0d, 0x20, 0x09];

const badEncoding = (problem: string, remedy: string) => usage(`the input ${problem}`, `${remedy}, or keep its bytes with --raw`);

/** Returns the parts of a record that the input can have. */
export function listParts({ layout }: Pick<InputArguments, "layout">): readonly RecordPart[] {
  return layout === "json" || layout.keySeparator !== undefined ? ["key", "value"] : layout.isTombstone ? ["key"] : ["value"];
}

export class ProduceInput {
  readonly #args: InputArguments;
  readonly #partitionCount: number;
  readonly #encoder: LineEncoder | undefined;
  readonly #byDefault: readonly RecordPart[];

  constructor(args: InputArguments, partitionCount: number, { encoders, byDefault, schemas }: OpenSchemas) {
    this.#args = args;
    this.#partitionCount = partitionCount;
    const isKept: KeepsPart = (record, part) => byDefault.includes(part) && schemas!.keeps(record, part, args.headers);
    this.#encoder = (encoders.key ?? encoders.value) && new LineEncoder(encoders, byDefault, isKept);
    this.#byDefault = byDefault;
  }

  /**
   * Yields the parsed records of each chunk that is read from stdin. If a line is invalid, the result has only the records before it, and
   * names that line in `bad`.
   */
  async *read(open: () => Chunks): AsyncGenerator<ReadRecords> {
    let line = 1;
    try {
      for await (const lines of this.#split(open)) {
        const read = this.#parse(lines, line);
        yield this.#encoder === undefined ? read : await this.#encoder.encode(read);
        line += lines.length;
      }
    } catch (error) {
      yield { records: [], bad: { line, trouble: keepTrouble(error) } };
    }
  }

  #split(open: () => Chunks): AsyncIterable<Lines> {
    const { isRaw, split, layout } = this.#args;
    const chunks = isRaw ? readInput(open) : toUtf8(readInput(open), badEncoding);
    if (split === "array" || split === "none") return readWhole(chunks, split === "array");
    // The first chunk of an import is checked as a whole, before any of it is written.
    const lines = readLines(chunks, isRaw, layout === "json" ? Number.POSITIVE_INFINITY : undefined);
    const isValue = layout !== "json" && (layout.keySeparator ?? layout.headers) === undefined;
    return split === undefined && !isRaw && isValue ? joinDocuments(lines) : lines;
  }

  #parse(lines: Lines, firstLine: number): ReadRecords {
    const { layout, isRaw, split } = this.#args;
    if (layout === "json") return this.#parseExported(lines, firstLine);
    const first = firstLine === 1 && !isRaw && split === undefined ? lines[0] : undefined;
    const asLine = "--split lines to write it as it is";
    if (first !== undefined && lines.length === 1 && hasOnlyCarriageReturns(first))
      throw usage("its lines end with a carriage return alone", `save the input with line feeds, or add ${asLine}`);
    if (first !== undefined && looksExported(first))
      throw usage("it is an exported record", `add --format json to import it, or ${asLine}`);
    return splitLines(lines, firstLine, layout, this.#encoder?.parts.includes("key"));
  }

  #parseExported(lines: Lines, firstLine: number): ReadRecords {
    const { topic, keepsPartitions, keepsTimestamps } = this.#args;
    const encoded = this.#encoder?.parts.filter((part) => !this.#byDefault.includes(part));
    return parseEachLine(lines, firstLine, (bytes, line) => {
      const json = trimLine(bytes);
      if (json.length === 0) return undefined;
      const { key = null, value, headers, partition, timestamp, ...origin } = parseRecordLine(json, encoded, this.#byDefault);
      if (keepsPartitions && partition !== undefined && partition >= this.#partitionCount) {
        const remedy = "add partitions with `weir topic add-partitions`, or let the keys choose with --no-keep-partitions";
        throw usage(describeMissingPartition(topic, this.#partitionCount, partition), remedy);
      }
      return { line, key, value, headers, partition, timestamp: keepsTimestamps ? timestamp : undefined, ...origin };
    });
  }
}

/**
 * Returns whether the input looks like text whose lines end with a carriage return alone, so that it was read as one line. Input with other
 * control characters counts as binary, and gives false.
 */
function hasOnlyCarriageReturns(first: Uint8Array): boolean {
  if (!first.subarray(0, -1).includes(CARRIAGE_RETURN)) return false;
  return isUtf8(first) && first.every((byte) => byte >= SPACE || byte === TAB || byte === CARRIAGE_RETURN);
}
