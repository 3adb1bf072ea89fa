/**
 * The stored form of a partition's checkpoint. A checkpoint holds the partition's leader epochs, producer state and transactions as of its
 * end offset. The storage layer writes it into segment objects without parsing it. Integers are big-endian.
 *
 *    at  size  field
 *     0     4  magic "WPCK"
 *     4     2  format version (1 or 2)
 *     6     2  0
 *     8     8  end offset
 *    16     4  number of leader epochs, E
 *    20     4  number of producers, P
 *    24     4  (2) number of aborted transactions, A
 *    +    12E  per epoch: epoch (4), start offset (8)
 *              per producer: id (8), epoch (2), number of batches B (2), last used, wall ms (8),
 *                (2) coordinator epoch (4), first offset of the open transaction or -1 (8), last timestamp ms (8),
 *                then B times: first sequence (4), last sequence (4), last offset (8), max timestamp ms (8)
 *    +    32A  (2) per aborted transaction, by last offset: producer id (8), first offset (8), last offset (8), last stable offset (8)
 *   end     4  CRC32C of everything before
 *
 * Only version 2 has the fields marked (2). A partition without transactions writes version 1. A reader rejects a wrong magic, an unknown
 * version and a wrong checksum. Offsets are always stored in full, and never as 32-bit deltas.
 */
import { assert } from "../base/assert.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { checksumInSteps, PIECE_BYTES, type PiecedBytes } from "../base/pieced-bytes.ts";
import { nonRetryable, type Trouble } from "../base/trouble.ts";
import type { Steps } from "../base/work/steps.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { readInt64, writeInt64 } from "./batch/batch-layout.ts";
import type { LeaderEpochStart } from "./leader-epochs.ts";
import { NO_OFFSET, type ProducerSnapshot } from "./producer-state.ts";
import { AbortedTransactions, PAGE_ENTRIES, type ReadonlyAborted, ROW_FIELDS } from "./producers/aborted-transactions.ts";
import type { RememberedBatch } from "./producers/producer-table.ts";

const MAGIC = 0x5750434b;
const PLAIN_VERSION = 1;
const TRANSACTIONS_VERSION = 2;
const HEADER_BYTES = 24;
const EPOCH_BYTES = 12;
const PRODUCER_BYTES = 20;
const PRODUCER_TRANSACTION_BYTES = 20;
const BATCH_BYTES = 24;
const FIELD_BYTES = 8;
const ABORTED_BYTES = ROW_FIELDS * FIELD_BYTES;
const CRC_BYTES = 4;

export interface PartitionCheckpoint {
  readonly endOffset: number;
  readonly leaderEpochs: readonly LeaderEpochStart[];
  /** The producers may be generated lazily, so that they need not all be in memory at once. They are iterated more than once. */
  readonly producers: Iterable<ProducerSnapshot>;
  readonly aborted: ReadonlyAborted;
}

/** Returns an upper bound for a checkpoint's size. It assumes the larger format, which has the fields for transactions. */
export function checkpointBytesAtMost(epochCount: number, producerCount: number, batchCount: number, abortedCount: number): number {
  const producerBytes = producerCount * (PRODUCER_BYTES + PRODUCER_TRANSACTION_BYTES) + batchCount * BATCH_BYTES;
  return HEADER_BYTES + 4 + CRC_BYTES + epochCount * EPOCH_BYTES + producerBytes + abortedCount * ABORTED_BYTES;
}

function hasTransactions(entry: ProducerSnapshot): boolean {
  return entry.coordinatorEpoch !== -1 || entry.transactionFirstOffset !== NO_OFFSET || entry.batches.length === 0;
}

/**
 * A reused buffer for encoding checkpoints, because an upload encodes one for each partition. Creating a DataView for each new array would
 * cost more than the encoding. The header's reserved bytes 6 and 7 are never written, and stay zero.
 */
const scratch = new Uint8Array(4096);
const scratchView = viewOf(scratch);

/**
 * Returns the stored form of `input` as it is now. The state may change afterwards. Aborted transactions are encoded only when the result
 * is read, because a million of them take 32 MB.
 */
export function encodeCheckpoint(input: PartitionCheckpoint, crc32c: Crc32c): Uint8Array | PiecedBytes {
  const { leaderEpochs, producers, aborted } = input;
  let isPlain = aborted.size === 0;
  let producerCount = 0;
  let batchCount = 0;
  for (const entry of producers) {
    isPlain &&= !hasTransactions(entry);
    producerCount += 1;
    batchCount += entry.batches.length;
  }
  const atMost = checkpointBytesAtMost(leaderEpochs.length, producerCount, batchCount, aborted.size);
  const length = isPlain ? atMost - 4 - producerCount * PRODUCER_TRANSACTION_BYTES : atMost;
  const eagerBytes = length - aborted.size * ABORTED_BYTES;
  const bytes = eagerBytes <= scratch.length ? scratch : new Uint8Array(eagerBytes);
  const view = bytes === scratch ? scratchView : viewOf(bytes);
  view.setUint32(0, MAGIC);
  view.setUint16(4, isPlain ? PLAIN_VERSION : TRANSACTIONS_VERSION);
  writeInt64(view, 8, input.endOffset);
  view.setUint32(16, leaderEpochs.length);
  view.setUint32(20, producerCount);
  let at = HEADER_BYTES;
  if (!isPlain) {
    view.setUint32(at, aborted.size);
    at += 4;
  }
  for (const { epoch, startOffset } of leaderEpochs) {
    view.setInt32(at, epoch);
    writeInt64(view, at + 4, startOffset);
    at += EPOCH_BYTES;
  }
  for (const entry of producers) at = encodeProducer(view, at, entry, isPlain);
  assert(at === eagerBytes - CRC_BYTES, "both passes over the producers have seen the same ones", at, eagerBytes);
  if (aborted.size > 0) return appendAborted(bytes === scratch ? scratch.slice(0, at) : bytes.subarray(0, at), aborted.copy(), crc32c);
  view.setUint32(at, crc32c(bytes, 0, at));
  return bytes === scratch ? scratch.slice(0, length) : bytes;
}

/** Completes a checkpoint of which `head` has everything before the aborted transactions. */
function appendAborted(head: Uint8Array, aborted: ReadonlyAborted, crc32c: Crc32c): PiecedBytes {
  function* encodePieces(): Generator<Uint8Array, void> {
    let crc = crc32c(head, 0, head.length);
    yield head;
    for (const piece of encodeAborted(aborted)) {
      crc = crc32c(piece, 0, piece.length, crc);
      yield piece;
    }
    yield Uint8Array.of(crc >>> 24, crc >>> 16, crc >>> 8, crc);
  }
  return { length: head.length + aborted.size * ABORTED_BYTES + CRC_BYTES, encodePieces };
}

function encodeProducer(view: DataView, start: number, entry: ProducerSnapshot, isPlain: boolean): number {
  writeInt64(view, start, entry.producerId);
  view.setInt16(start + 8, entry.epoch);
  view.setUint16(start + 10, entry.batches.length);
  writeInt64(view, start + 12, entry.lastUsedMs);
  let at = start + PRODUCER_BYTES;
  if (!isPlain) {
    view.setInt32(at, entry.coordinatorEpoch);
    writeInt64(view, at + 4, entry.transactionFirstOffset);
    writeInt64(view, at + 12, entry.lastTimestampMs);
    at += PRODUCER_TRANSACTION_BYTES;
  }
  for (const batch of entry.batches) {
    view.setInt32(at, batch.firstSequence);
    view.setInt32(at + 4, batch.lastSequence);
    writeInt64(view, at + 8, batch.lastOffset);
    writeInt64(view, at + 16, batch.maxTimestampMs);
    at += BATCH_BYTES;
  }
  return at;
}

/**
 * Yields aborted transactions in their stored form. A piece has whole entries, and is valid until the next one is taken. `aborted` must not
 * change meanwhile.
 */
export function* encodeAborted(aborted: ReadonlyAborted): Generator<Uint8Array, void> {
  const piece = new Uint8Array(Math.min(aborted.size * ABORTED_BYTES, PIECE_BYTES));
  const view = viewOf(piece);
  let at = 0;
  for (const rows of aborted.readRows()) {
    for (let field = 0; field < rows.length; field++, at += FIELD_BYTES) writeInt64(view, at, rows[field]!);
    // The rows would not outlast a pause. So the piece ends as soon as the next ones might not fit.
    if (at + PAGE_ENTRIES * ABORTED_BYTES <= PIECE_BYTES) continue;
    yield piece.subarray(0, at);
    at = 0;
  }
  if (at > 0) yield piece.subarray(0, at);
}

const decodedRows = new Float64Array(PAGE_ENTRIES * ROW_FIELDS);

/** Adds the transactions in `stored`, which has whole entries in their stored form, to `aborted`. */
export function* decodeAborted(stored: Uint8Array, aborted: AbortedTransactions): Steps<void> {
  const view = viewOf(stored);
  for (let at = 0; at < stored.length;) {
    if (at > 0 && at % PIECE_BYTES === 0) yield;
    const count = Math.min(decodedRows.length, (stored.length - at) / FIELD_BYTES);
    for (let field = 0; field < count; field++, at += FIELD_BYTES) decodedRows[field] = readInt64(view, at);
    aborted.addRows(decodedRows.subarray(0, count));
  }
}

function damaged(what: string): Trouble {
  const message = `a partition's checkpoint cannot be read: ${what}`;
  const remedy = "Run `weir audit`; the partition stays closed until its checkpoint is readable.";
  return nonRetryable("partition-checkpoint-damaged", message, remedy);
}

/**
 * Decodes a partition's stored checkpoint. Throws the Trouble "partition-checkpoint-damaged" if it is malformed. A producer is decoded when
 * an iteration reaches it, so `bytes` must not change until then.
 */
export function* decodeCheckpoint(bytes: Uint8Array, crc32c: Crc32c): Steps<PartitionCheckpoint> {
  if (bytes.length < HEADER_BYTES + CRC_BYTES) throw damaged(`only ${bytes.length} bytes`);
  const view = viewOf(bytes);
  if (view.getUint32(0) !== MAGIC) throw damaged("another magic number");
  const version = view.getUint16(4);
  if (version !== PLAIN_VERSION && version !== TRANSACTIONS_VERSION) {
    throw damaged(`format version ${version}, this broker reads ${PLAIN_VERSION} to ${TRANSACTIONS_VERSION}`);
  }
  const end = bytes.length - CRC_BYTES;
  if ((yield* checksumInSteps(crc32c, bytes, 0, end)) !== view.getUint32(end)) throw damaged("checksum mismatch");
  const isPlain = version === PLAIN_VERSION;
  let at = isPlain ? HEADER_BYTES : HEADER_BYTES + 4;
  const leaderEpochs: LeaderEpochStart[] = [];
  for (let left = view.getUint32(16); left > 0; left--) {
    leaderEpochs.push({ epoch: view.getInt32(at), startOffset: readInt64(view, at + 4) });
    at += EPOCH_BYTES;
  }
  const producersAt = at;
  const skipProducer = (start: number): number =>
    start + PRODUCER_BYTES + (isPlain ? 0 : PRODUCER_TRANSACTION_BYTES) + view.getUint16(start + 10) * BATCH_BYTES;
  for (let left = view.getUint32(20); left > 0; left--) at = skipProducer(at);
  const producersEnd = at;
  const producers = {
    *[Symbol.iterator]() {
      for (let start = producersAt; start < producersEnd; start = skipProducer(start)) yield decodeProducer(view, start, isPlain);
    },
  };
  const abortedBytes = isPlain ? 0 : view.getUint32(HEADER_BYTES) * ABORTED_BYTES;
  if (at + abortedBytes !== end) throw damaged(`its counts need ${at + abortedBytes} bytes before the checksum, and it has ${end}`);
  const aborted = new AbortedTransactions();
  if (abortedBytes > 0) yield* decodeAborted(bytes.subarray(at, end), aborted);
  return { endOffset: readInt64(view, 8), leaderEpochs, producers, aborted };
}

function decodeProducer(view: DataView, start: number, isPlain: boolean): ProducerSnapshot {
  const batches: RememberedBatch[] = [];
  const extra = start + PRODUCER_BYTES;
  const rows = isPlain ? extra : extra + PRODUCER_TRANSACTION_BYTES;
  for (let left = view.getUint16(start + 10), at = rows; left > 0; left--, at += BATCH_BYTES) {
    batches.push({
      firstSequence: view.getInt32(at),
      lastSequence: view.getInt32(at + 4),
      lastOffset: readInt64(view, at + 8),
      maxTimestampMs: readInt64(view, at + 16),
    });
  }
  return {
    producerId: readInt64(view, start),
    epoch: view.getInt16(start + 8),
    lastUsedMs: readInt64(view, start + 12),
    coordinatorEpoch: isPlain ? -1 : view.getInt32(extra),
    transactionFirstOffset: isPlain ? NO_OFFSET : readInt64(view, extra + 4),
    lastTimestampMs: isPlain ? (batches.at(-1)?.maxTimestampMs ?? -1) : readInt64(view, extra + 12),
    batches,
  };
}
