/** Reads and skips values in Avro's binary encoding, for the columns of an Iceberg table. */
import type { AvroType } from "../../avro/model.ts";
import { MAX_DEPTH } from "../../limits.ts";
import { BadRecord, type RowState } from "../buffers/column.ts";
import type { Cursor } from "../cursor.ts";
import { toNumber } from "../longs.ts";

/**
 * Each skipped Avro value counts as this many bytes towards the size limit of its table row (`RowState.spend`). It uses no memory, but
 * counting it limits the time that one record can take.
 */
const SKIPPED_VALUE_BYTES = 8;

export function readInt(cursor: Cursor): number {
  const value = cursor.readZigzag();
  if (cursor.high !== value >> 31) throw new BadRecord("An int has more than 32 bits.");
  return value;
}

/**
 * Skips an Avro string or bytes value, which is a length followed by that many bytes. Returns the offset of the first byte after the
 * length.
 */
export function passBytes(cursor: Cursor): number {
  return cursor.advanceByLength(cursor.readZigzag());
}

export function readIndex(cursor: Cursor, count: number, lack: string): number {
  const index = cursor.readZigzag();
  if (cursor.high !== 0 || index < 0 || index >= count) throw new BadRecord(`The ${lack} with the index ${toNumber(index, cursor.high)}.`);
  return index;
}

/** Reads the item count of the next block of an array or a map. A count of 0 marks the end. */
export function readBlockCount(cursor: Cursor): number {
  const low = cursor.readZigzag();
  if (cursor.high === 0 && low >= 0) return low;
  const count = toNumber(low, cursor.high);
  // A negative count is followed by the size of the block in bytes.
  if (count < 0) cursor.readZigzag();
  return Math.abs(count);
}

export function skipValue(cursor: Cursor, type: AvroType, state: RowState, depth: number): void {
  if (depth > MAX_DEPTH) throw new BadRecord(`The values of the record are nested more than ${MAX_DEPTH} levels deep.`);
  state.spend(SKIPPED_VALUE_BYTES);
  switch (type.kind) {
    case "null":
      break;
    case "string":
    case "bytes":
      passBytes(cursor);
      break;
    case "float":
    case "double":
      cursor.advance(type.kind === "float" ? 4 : 8);
      break;
    case "fixed":
      cursor.advance(type.size);
      break;
    case "union":
      skipValue(cursor, type.branches[readIndex(cursor, type.branches.length, "union has no branch")]!, state, depth);
      break;
    case "record":
      for (const field of type.fields.values()) skipValue(cursor, field.type, state, depth + 1);
      break;
    case "array":
    case "map":
      for (let count = readBlockCount(cursor); count > 0; count = readBlockCount(cursor)) {
        for (; count > 0; count--) {
          if (type.kind === "map") passBytes(cursor);
          skipValue(cursor, type.element, state, depth + 1);
        }
      }
      break;
    default:
      cursor.readVarint();
  }
}
