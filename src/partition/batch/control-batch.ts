/**
 * Encodes and decodes control batches. Each has one record in Kafka's format: the marker that ends a producer's transaction in a partition
 * (KIP-98).
 *
 *   record key:    int16 version (0), int16 type (0 abort, 1 commit)
 *   record value:  int16 version (0), int32 coordinator epoch
 *
 * Newer versions of key and value are read as version 0, as in Kafka's ControlRecordType and EndTransactionMarker, because fields are only
 * ever added.
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES, CONTROL_BIT, LOG_APPEND_TIME_BIT, patchCrc, TRANSACTIONAL_BIT } from "../../protocol/record-batch.ts";
import type { TransactionMarker } from "../transaction-ports.ts";
import { newBatch, type StoredBatch } from "./batch-layout.ts";
import { nextRecord, startWalk } from "./record-walk.ts";

const ABORT = 0;
const COMMIT = 1;
/**
 * The size of a marker's record. Its length, attributes, timestamp delta, offset delta, key length, value length and header count take one
 * byte each. The key has 4 bytes, and the value 6.
 */
const RECORD_BYTES = 17;
export const MARKER_BYTES = BATCH_HEADER_BYTES + RECORD_BYTES;
const KEY_AT = 5;
const VALUE_AT = KEY_AT + 4 + 1;

/**
 * A transaction marker takes the coordinator's commit time as its timestamp, unless that time differs from this broker's clock by more than
 * this. So a coordinator with a wrong clock has only a limited effect on a partition's retention.
 */
const MAX_COMMIT_DISTANCE_MS = 900_000;

export function chooseMarkerTime({ commitMs }: TransactionMarker, nowMs: number): number {
  return commitMs !== undefined && Math.abs(commitMs - nowMs) <= MAX_COMMIT_DISTANCE_MS ? commitMs : nowMs;
}

/** Builds the control batch without base offset and leader epoch, which the append patches in. */
export function makeMarker(marker: TransactionMarker, timestampMs: number, isLogAppendTime: boolean, crc32c: Crc32c): Uint8Array {
  const { producerId, producerEpoch } = marker;
  const attributes = TRANSACTIONAL_BIT | CONTROL_BIT | (isLogAppendTime ? LOG_APPEND_TIME_BIT : 0);
  const header = { attributes, maxTimestampMs: timestampMs, producerId, producerEpoch, baseSequence: -1, recordCount: 1 };
  const bytes = newBatch(MARKER_BYTES, header);
  const view = viewOf(bytes);
  const record = BATCH_HEADER_BYTES;
  view.setUint8(record, (RECORD_BYTES - 1) << 1);
  view.setUint8(record + KEY_AT - 1, 4 << 1);
  view.setInt16(record + KEY_AT + 2, marker.isCommit ? COMMIT : ABORT);
  view.setUint8(record + VALUE_AT - 1, 6 << 1);
  view.setInt32(record + VALUE_AT + 2, marker.coordinatorEpoch);
  patchCrc(bytes, 0, crc32c);
  return bytes;
}

export interface StoredMarker {
  readonly isCommit: boolean;
  readonly coordinatorEpoch: number;
}

/** Decodes a stored control batch. Returns undefined if it is not a transaction marker, or if compaction has emptied it. */
export function readMarker(bytes: Uint8Array, view: DataView, batch: StoredBatch): StoredMarker | undefined {
  assert((batch.attributes & CONTROL_BIT) !== 0, "only control batches hold markers");
  if (batch.recordCount === 0) return undefined;
  startWalk(batch.start + BATCH_HEADER_BYTES);
  const record = nextRecord(bytes, batch.end);
  if (record === undefined || record.keyLength < 4 || record.valueLength < 6) return undefined;
  const type = view.getInt16(record.keyAt + 2);
  if (type !== ABORT && type !== COMMIT) return undefined;
  return { isCommit: type === COMMIT, coordinatorEpoch: view.getInt32(record.valueAt + 2) };
}
