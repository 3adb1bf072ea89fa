/**
 * Finds the schema ids in the records of a batch. `schema/wire-format.ts` has their format. A record may have several headers with an id,
 * and deserializers disagree on which one counts. So all of them are checked.
 */
import { assert } from "../../base/assert.ts";
import { freeIfLarge } from "../../base/buffer-pool.ts";
import { CODEC_NONE } from "../../partition/batch/batch-layout.ts";
import { type Decompress, MAX_DECOMPRESSED_BATCH_BYTES } from "../../partition/batch/record-content.ts";
import { nextRecord, startWalk, type WalkedRecord, walkHeaders } from "../../partition/batch/record-walk.ts";
import { BATCH_HEADER_BYTES, batchAttributes, batchRecordCount, COMPRESSION_MASK } from "../../protocol/record-batch.ts";
import { type RecordPart, readSchemaId, SCHEMA_ID_HEADERS, type SchemaId } from "../../schema/wire-format.ts";

const HEADER_NAMES = { key: Buffer.from(SCHEMA_ID_HEADERS.key), value: Buffer.from(SCHEMA_ID_HEADERS.value) } as const;
/** The size of a GUID, including its magic byte. */
const GUID_BYTES = 17;

export interface Records {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly count: number;
}

/** Returns the batch's records, decompressed if necessary. `batch` must have passed `validateFramedBatch`. */
export function openRecords(batch: Uint8Array, decompress: Decompress): Records {
  const codec = batchAttributes(batch, 0) & COMPRESSION_MASK;
  const count = batchRecordCount(batch, 0);
  if (codec === CODEC_NONE) return { bytes: batch, start: BATCH_HEADER_BYTES, count };
  return { bytes: decompress(codec, batch, BATCH_HEADER_BYTES, batch.length, MAX_DECOMPRESSED_BATCH_BYTES), start: 0, count };
}

/** Calls `use` with the batch's records, and frees them afterwards if they were decompressed. */
export function useRecords<Result>(batch: Uint8Array, decompress: Decompress, use: (records: Records) => Result): Result {
  const records = openRecords(batch, decompress);
  const result = use(records);
  if (records.bytes !== batch) freeIfLarge(records.bytes);
  return result;
}

/**
 * Calls `visit` with the schema id of each record's key or value (`part`). Records with a null key or value are skipped. The id is
 * undefined if the bytes do not hold a valid one. `at` and `length` give the position of the header's value if the id is in a header, and
 * otherwise that of the key or value. `visit` must not iterate over records itself.
 */
export function visitIds(
  { bytes, start, count }: Records,
  part: RecordPart,
  visit: (id: SchemaId | undefined, index: number, isInHeader: boolean, record: WalkedRecord, at: number, length: number) => void,
): void {
  const name = HEADER_NAMES[part];
  const isKey = part === "key";
  let index = 0;
  let hasHeader = false;
  let record: WalkedRecord | undefined;
  // The last schema GUID and its position in the batch. Most records have the same GUID as the record before, and then reuse this string.
  let guid = "";
  let guidAt = -1;
  const read = (at: number, length: number): SchemaId | undefined => {
    if (guidAt !== -1 && length >= GUID_BYTES && isSame(bytes, at, bytes, guidAt, GUID_BYTES)) return guid;
    const id = readSchemaId(bytes, at, at + length);
    if (typeof id !== "string") return id;
    guid = id;
    guidAt = at;
    return id;
  };
  const visitHeader = (keyAt: number, keyLength: number, valueAt: number, valueLength: number): void => {
    if (valueLength < 0 || keyLength !== name.length || !isSame(bytes, keyAt, name, 0, keyLength)) return;
    hasHeader = true;
    visit(read(valueAt, valueLength), index, true, record!, valueAt, valueLength);
  };
  startWalk(start);
  for (; index < count; index++) {
    record = nextRecord(bytes, bytes.length);
    assert(record !== undefined, "the records of a valid batch can be walked");
    const length = isKey ? record.keyLength : record.valueLength;
    if (length < 0) continue;
    hasHeader = false;
    if (record.headerCount > 0) walkHeaders(bytes, record, visitHeader);
    const at = isKey ? record.keyAt : record.valueAt;
    if (!hasHeader) visit(read(at, length), index, false, record, at, length);
  }
}

function isSame(left: Uint8Array, leftAt: number, right: Uint8Array, rightAt: number, length: number): boolean {
  for (let at = 0; at < length; at++) if (left[leftAt + at] !== right[rightAt + at]) return false;
  return true;
}
