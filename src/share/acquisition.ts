/**
 * Acquires records of a share-partition for one member of a share group, in one synchronous step. The request's limits on records and bytes
 * are checked before records are acquired, so every acquired record is also sent.
 */
import type { Batch, BatchReader } from "./batch-reader.ts";
import { Delivery } from "./delivery.ts";
import type { Deliverable, Lock, Window } from "./window.ts";

/** The remaining limits of a ShareFetch request. Its partitions use them up one after another. */
export interface Room {
  records: number;
  bytes: number;
  /** True until the response has a batch. The first batch is sent whole even if it exceeds `bytes` (KIP-74). */
  isUnused: boolean;
  /** True if `records` is an exact limit. Otherwise the last batch is acquired to its end (KIP-1206). */
  readonly isRecordLimit: boolean;
  /**
   * The request's BatchSize. Once a range of acquired offsets in the response has this many records, it ends at the next batch boundary.
   */
  readonly batchSize: number;
}

export interface Source {
  readonly window: Window;
  readonly batches: Pick<BatchReader, "tryGet" | "endOffset">;
  readonly deliveryLimit: number;
  /** Starts loading the batch with this offset, which is needed next and is not in memory. */
  load(offset: number): void;
}

export function acquire(source: Source, room: Room, lock: Lock, wallMs: number): Delivery | undefined {
  const { window, batches } = source;
  const { endOffset } = batches;
  let delivery: Delivery | undefined;
  /** The last batch that was added to the delivery. */
  let sent: Batch | undefined;
  /**
   * `suspects` is set once this response includes records that have failed many deliveries and may be poison records (`limitSuspects`).
   * From then on, only `left` more records are added, and they must have the same delivery count.
   */
  let suspects: { left: number; readonly deliveryCount: number } | undefined;
  for (let from = 0; ;) {
    const next = window.findDeliverable(from, wallMs);
    if (next === undefined || next.firstOffset >= endOffset) break;
    const { firstOffset, deliveryCount } = next;
    const isInSent = sent !== undefined && firstOffset <= sent.lastOffset;
    if (room.records <= 0 && (room.isRecordLimit || !isInSent)) break;
    const limit = limitSuspects(next, source.deliveryLimit);
    if (suspects === undefined ? limit !== undefined && !room.isUnused : suspects.left === 0 || suspects.deliveryCount !== deliveryCount)
      break;
    const batch = isInSent ? sent : batches.tryGet(firstOffset);
    if (batch === undefined) {
      source.load(firstOffset);
      break;
    }
    let lastOffset = Math.min(next.lastOffset, batch.lastOffset);
    if (batch.bytes === undefined) window.pass(firstOffset, lastOffset);
    else {
      if (!isInSent && batch.bytes.sizeBytes > room.bytes && !room.isUnused) {
        batch.bytes.release();
        break;
      }
      delivery ??= new Delivery();
      if (!isInSent) {
        delivery.addBatch(batch.bytes);
        room.bytes -= batch.bytes.sizeBytes;
        room.isUnused = false;
        sent = batch;
      }
      if (limit !== undefined) suspects ??= { left: limit, deliveryCount };
      if (room.isRecordLimit) lastOffset = Math.min(lastOffset, firstOffset + room.records - 1);
      if (room.isRecordLimit && firstOffset === window.nextUnread) lastOffset = Math.min(lastOffset, window.spanEnd - 1);
      if (suspects !== undefined) {
        lastOffset = Math.min(lastOffset, firstOffset + suspects.left - 1);
        suspects.left -= lastOffset - firstOffset + 1;
      }
      window.acquire(firstOffset, lastOffset, lock);
      room.records -= lastOffset - firstOffset + 1;
      addRange(
        delivery,
        firstOffset,
        lastOffset,
        deliveryCount + 1,
        isInSent || room.isRecordLimit ? Number.POSITIVE_INFINITY : room.batchSize,
      );
    }
    from = lastOffset + 1;
  }
  if (suspects !== undefined) room.records = 0;
  return delivery;
}

/**
 * Returns the maximum number of records in the next delivery attempt, or undefined if there is no limit. A record that crashes its consumer
 * must not make the records delivered with it reach the delivery count limit too. So once the delivery count reaches half the limit, each
 * attempt has half as many records as the one before. The last attempt has a single record.
 */
function limitSuspects({ deliveryCount, firstOffset, lastOffset, lock }: Deliverable, deliveryLimit: number): number | undefined {
  if (deliveryCount < Math.max(2, Math.ceil(deliveryLimit / 2))) return undefined;
  if (deliveryCount >= deliveryLimit - 1) return 1;
  return Math.max(1, Math.floor((lock?.recordCount ?? lastOffset - firstOffset + 1) / 2));
}

function addRange({ acquired }: Delivery, firstOffset: number, lastOffset: number, deliveryCount: number, fullSize: number): void {
  const last = acquired.at(-1);
  const joins = last?.lastOffset === firstOffset - 1 && last.deliveryCount === deliveryCount && firstOffset - last.firstOffset < fullSize;
  if (joins) last.lastOffset = lastOffset;
  else acquired.push({ firstOffset, lastOffset, deliveryCount });
}
