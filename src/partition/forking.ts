/**
 * Derives the producer and transaction state of a forked topic's partition from that of its source. Pure.
 *
 * Sequence numbers do not carry over, so a producer starts over in the fork with its existing id. Aborted transactions stay aborted. A
 * transaction that was open at the fork point has no coordinator in the fork, so the first broker that opens the fork aborts it there.
 */
import type { PartitionCheckpoint } from "./checkpoint-format.ts";
import { NO_OFFSET, type ProducerSnapshot } from "./producer-state.ts";

/**
 * Derives a forked partition's checkpoint by rolling the source partition's checkpoint back to `endOffset`, the fork point. A transaction
 * that was open at that offset becomes open again, if the checkpoint lists it as open or aborted. A checkpoint does not list committed
 * transactions. So a transaction that committed after `endOffset` is not reopened, and its records below that offset count as committed.
 */
export function cutCheckpoint(checkpoint: PartitionCheckpoint, endOffset: number): PartitionCheckpoint {
  if (checkpoint.endOffset <= endOffset) return checkpoint;
  const known = new Map(Array.from(checkpoint.producers, (producer) => [producer.producerId, producer]));
  const open = new Map<number, ProducerSnapshot>();
  const reopen = (producerId: number, transactionFirstOffset: number): void => {
    const { epoch = 0, lastUsedMs = 0, lastTimestampMs = -1 } = known.get(producerId) ?? {};
    open.set(producerId, { producerId, epoch, coordinatorEpoch: -1, transactionFirstOffset, lastUsedMs, lastTimestampMs, batches: [] });
  };
  for (const { producerId, transactionFirstOffset: first } of known.values()) {
    if (first !== NO_OFFSET && first < endOffset) reopen(producerId, first);
  }
  for (const { producerId, firstOffset } of checkpoint.aborted.list(endOffset, endOffset)) reopen(producerId, firstOffset);
  return {
    endOffset,
    leaderEpochs: checkpoint.leaderEpochs.filter(({ startOffset }) => startOffset < endOffset),
    producers: [...open.values()],
    aborted: checkpoint.aborted.copy(endOffset),
  };
}
