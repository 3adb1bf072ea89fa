/** A filter looks at a record in pieces. No piece takes long, so the scan can yield between them. */
import { compilePattern } from "../../../base/linear-pattern.ts";
import type { DecodedRecord } from "../../../protocol/records.ts";
import { ApiProblem } from "../problems.ts";
import type { ReadQuery } from "./record-schemas.ts";

const TEXT_PIECE_BYTES = 128 * 1024;
/** Instructions times bytes. A match cannot be interrupted, so this bounds how long it holds the event loop. */
const MAX_PATTERN_STEPS = 1_000_000;
const MAX_PROGRAM_SIZE = 500;

/** Yields for each piece. "partly": no match in what was seen of it. */
export type RecordFilter = (record: DecodedRecord) => Iterable<"match" | "none" | "partly">;

const toText = (bytes: Uint8Array): string => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();

export function makeFilter(query: Pick<ReadQuery, "filter" | "filterType" | "filterIn">): RecordFilter | undefined {
  const { filter, filterType, filterIn } = query;
  if (filter === undefined || filter === "") return undefined;
  if (filterType === "text") {
    const wanted = filter.toLowerCase();
    const overlapBytes = 4 * wanted.length;
    return function* (record) {
      for (const field of listFields(record, filterIn))
        for (let at = 0; at < field.length; at += TEXT_PIECE_BYTES) {
          const piece = toText(field.subarray(at, at + TEXT_PIECE_BYTES + overlapBytes));
          yield piece.toLowerCase().includes(wanted) ? "match" : "none";
        }
    };
  }
  const pattern = compilePattern(filter);
  if (pattern.kind === "invalid-pattern" || pattern.programSize > MAX_PROGRAM_SIZE) {
    const reason = pattern.kind === "invalid-pattern" ? pattern.reason : "expression is too large";
    throw new ApiProblem(400, "invalid-filter", `the filter is not a valid RE2 pattern: ${reason}`);
  }
  const seenBytes = Math.floor(MAX_PATTERN_STEPS / pattern.programSize);
  return function* (record) {
    for (const field of listFields(record, filterIn)) {
      if (pattern.isFoundIn(toText(field.subarray(0, seenBytes)))) yield "match";
      else yield field.length > seenBytes ? "partly" : "none";
    }
  };
}

function* listFields({ key, value, headers }: DecodedRecord, where: ReadQuery["filterIn"]): Generator<Uint8Array> {
  if (key !== null && (where === "all" || where === "key")) yield key;
  if (value !== null && (where === "all" || where === "value")) yield value;
  if (where !== "all" && where !== "headers") return;
  for (const header of headers) {
    yield Buffer.from(header.key);
    if (header.value !== null) yield header.value;
  }
}
