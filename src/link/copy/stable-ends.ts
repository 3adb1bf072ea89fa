/**
 * Tells a copy which transactions its source has decided. Kafka reads the two ends of an answer one after the other, so the last stable
 * offset can rest on a marker beyond that answer's high watermark. It counts once the copy has the high watermark of a later answer.
 */
import type { PartitionLog } from "../../partition/partition-log.ts";

export class StableEnds {
  /** The last stable offset of the newest answer that had the partition. */
  reported = 0;
  #earlier = 0;
  #highestEnd = 0;
  #waiting = 0;
  #waitsForOffset = 0;

  /** Called once for each answer, before its batches are appended. */
  advance(log: Pick<PartitionLog, "logEndOffset" | "settleCopiedBelow">, highWatermark: number): void {
    // A new leader may report a lower one.
    this.#highestEnd = Math.max(this.#highestEnd, highWatermark);
    if (log.logEndOffset >= this.#waitsForOffset) {
      log.settleCopiedBelow(this.#waiting);
      this.#waiting = this.#earlier;
      this.#waitsForOffset = this.#highestEnd;
    }
    this.#earlier = this.reported;
  }
}
