/**
 * A fast path for encoding an offset commit. It writes keys and values straight into their batch, so it allocates one array instead of two
 * for each offset. `offset-record-reader.ts` is its counterpart for reading.
 *
 * Invariant: the batch has the same bytes as that of `encodeOffset` and `buildBatches` in `../group-records.ts`.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { writeUuidBytes } from "../../base/uuid-bytes.ts";
import { BATCH_HEADROOM_BYTES, describePlainBatch } from "../../coordinator/plain-batch.ts";
import type { CheckedBatch } from "../../partition/batch/batch-validation.ts";
import { setInt64Number, viewOf } from "../../protocol/big-endian.ts";
import { offsetCommitRecord } from "../../protocol/messages/records/offset-commit.ts";
import { MAX_STRING_BYTES, ZERO_UUID } from "../../protocol/reader.ts";
import {
  BASE_TIMESTAMP_AT,
  BATCH_HEADER_BYTES,
  LAST_OFFSET_DELTA_AT,
  LENGTH_AT,
  MAX_TIMESTAMP_AT,
  patchCrc,
  RECORD_COUNT_AT,
} from "../../protocol/record-batch.ts";
import { buildBatch } from "../../protocol/records.ts";
import { uvarintSize } from "../../protocol/writer.ts";
import { OFFSET_VALUE_VERSION, RECORD_HEADROOM_BYTES } from "../group-records.ts";
import type { OffsetToCommit } from "../group-types.ts";

/** The fixed bytes of a key: the record type, the lengths of the group id and the topic name, and the partition. */
const FIXED_KEY_BYTES = 2 + 2 + 2 + 4;
/** The fixed bytes of a value: the version, the offset, the leader epoch, the commit timestamp and the number of tagged fields. */
const FIXED_VALUE_BYTES = 2 + 8 + 4 + 8 + 1;
/** The fixed bytes of a record: the attributes, the timestamp delta and the number of headers, which are all 0. */
const FIXED_RECORD_BYTES = 3;
const TOPIC_ID_TAG = 0;
const UUID_BYTES = 16;

/**
 * The scratch buffer in which each batch of offset commits is built before it is copied out. It has room for about 1,500 offsets. The batch
 * header's fields that never change are written only once, here.
 */
const memory = new Uint8Array(256 * 1024);
memory.set(buildBatch({ records: [] }, () => 0));
const view = viewOf(memory);
const buffer = Buffer.from(memory.buffer);

/**
 * The fast path for encoding an offset commit as one record batch. The offsets get the commit time `nowMs` and no expiry time. `offsets`
 * must not be empty. Returns undefined if the commit is very large or invalid, and the caller must then use the general encoders.
 */
export function tryBuildOffsetBatch(
  groupId: string,
  offsets: readonly OffsetToCommit[],
  nowMs: number,
  maxBatchBytes: number,
  crc32c: Crc32c,
): CheckedBatch | undefined {
  const groupBytes = countBytes(groupId);
  let roomBytes = Math.min(maxBatchBytes, memory.length) - BATCH_HEADROOM_BYTES;
  let at = BATCH_HEADER_BYTES;
  for (let index = 0; index < offsets.length; index++) {
    const { topic, topicId, partition, offset, leaderEpoch, metadata } = offsets[index]!;
    const topicBytes = countBytes(topic);
    const metadataBytes = countBytes(metadata);
    const hasTopicId = topicId !== ZERO_UUID;
    const keyBytes = FIXED_KEY_BYTES + groupBytes + topicBytes;
    const valueBytes = FIXED_VALUE_BYTES + uvarintSize(metadataBytes + 1) + metadataBytes + (hasTopicId ? 2 + UUID_BYTES : 0);
    roomBytes -= keyBytes + valueBytes + RECORD_HEADROOM_BYTES;
    if (roomBytes < 0 || keyBytes + valueBytes > MAX_STRING_BYTES) return undefined;

    // The lengths and the offset delta are signed varints. Their zigzag encoding doubles a number that is not negative.
    const lengthsBytes = uvarintSize(2 * index) + uvarintSize(2 * keyBytes) + uvarintSize(2 * valueBytes);
    at = writeUvarint(at, 2 * (FIXED_RECORD_BYTES + lengthsBytes + keyBytes + valueBytes));
    // Write the record's attributes and its timestamp delta. Each is one byte with the value 0.
    view.setInt16(at, 0);
    at = writeUvarint(at + 2, 2 * index);

    at = writeUvarint(at, 2 * keyBytes);
    view.setInt16(at, offsetCommitRecord.type);
    view.setInt16(at + 2, groupBytes);
    at = writeText(at + 4, groupId, groupBytes);
    view.setInt16(at, topicBytes);
    at = writeText(at + 2, topic, topicBytes);
    view.setInt32(at, partition);

    at = writeUvarint(at + 4, 2 * valueBytes);
    view.setInt16(at, OFFSET_VALUE_VERSION);
    view.setBigInt64(at + 2, offset);
    view.setInt32(at + 10, leaderEpoch);
    at = writeUvarint(at + 14, metadataBytes + 1);
    at = writeText(at, metadata, metadataBytes);
    setInt64Number(memory, at, nowMs);
    at += 8;
    memory[at++] = hasTopicId ? 1 : 0;
    if (hasTopicId) {
      memory[at++] = TOPIC_ID_TAG;
      memory[at++] = UUID_BYTES;
      if (!writeUuidBytes(memory, at, topicId)) return undefined;
      at += UUID_BYTES;
    }
    // The record has no headers.
    memory[at++] = 0;
  }
  view.setInt32(LENGTH_AT, at - LENGTH_AT - 4);
  view.setInt32(LAST_OFFSET_DELTA_AT, offsets.length - 1);
  setInt64Number(memory, BASE_TIMESTAMP_AT, nowMs);
  setInt64Number(memory, MAX_TIMESTAMP_AT, nowMs);
  view.setInt32(RECORD_COUNT_AT, offsets.length);
  patchCrc(memory, 0, crc32c);
  return describePlainBatch(memory.slice(0, at), offsets.length, nowMs);
}

/** Returns the size of a text in UTF-8. For a short text in ASCII, the loop costs less than a call into the runtime. */
function countBytes(text: string): number {
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0x7f) return Buffer.byteLength(text);
  return text.length;
}

/** Writes a text into the batch. Like `writeUvarint`, it returns the position after what it has written. */
function writeText(at: number, text: string, sizeBytes: number): number {
  if (sizeBytes !== text.length) buffer.write(text, at);
  else for (let index = 0; index < sizeBytes; index++) memory[at + index] = text.charCodeAt(index);
  return at + sizeBytes;
}

function writeUvarint(at: number, value: number): number {
  let end = at;
  let rest = value;
  for (; rest > 0x7f; rest >>>= 7) memory[end++] = (rest & 0x7f) | 0x80;
  memory[end] = rest;
  return end + 1;
}
