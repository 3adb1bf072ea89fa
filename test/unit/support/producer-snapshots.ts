/** Producer entries for checkpoints that tests build. */
import { NO_OFFSET, type ProducerSnapshot } from "../../../src/partition/producer-state.ts";

/** A checkpoint's entry of a producer without batches or a transaction. */
export function newProducerEntry(producerId: number, epoch: number): ProducerSnapshot {
  return { producerId, epoch, coordinatorEpoch: -1, transactionFirstOffset: NO_OFFSET, lastUsedMs: 0, lastTimestampMs: -1, batches: [] };
}
