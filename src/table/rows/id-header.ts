/** Finds the header that names the schema of a key or of a value (`schema/wire-format.ts`). */
import { type RecordPart, SCHEMA_ID_HEADERS } from "../../schema/wire-format.ts";
import type { RecordView } from "./row-builder.ts";

const NAMES = { key: Buffer.from(SCHEMA_ID_HEADERS.key), value: Buffer.from(SCHEMA_ID_HEADERS.value) };

/**
 * Finds the last header that holds the schema id of the record's key or value. Returns its index in `headerBounds`, or -1 if there is none
 * or its value is null.
 */
export function findIdHeader({ bytes, headerCount, headerBounds }: RecordView, part: RecordPart): number {
  const name = NAMES[part];
  for (let at = 4 * (headerCount - 1); at >= 0; at -= 4) {
    const start = headerBounds[at]!;
    if (start < 0 || headerBounds[at + 1]! - start !== name.length) continue;
    let same = 0;
    while (same < name.length && bytes[start + same] === name[same]) same++;
    if (same === name.length) return headerBounds[at + 2]! < 0 ? -1 : at;
  }
  return -1;
}
