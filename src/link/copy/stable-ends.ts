/**
 * Tracks the last stable offset of a linked partition, below which the source cluster has decided all transactions.
 *
 * Kafka reads the high watermark and the last stable offset of a Fetch response one after the other. So the last stable offset can depend
 * on a transaction marker beyond that response's high watermark. It is therefore applied only once the copy has reached the high watermark
 * of a later response.
 */
import type { PartitionLog } from "../../partition/partition-log.ts";

export class StableEnds {
  /** The last stable offset in the newest Fetch response that had the partition. */
  reported = 0;
  #earlier = 0;
  #highestEnd = 0;
  #waiting = 0;
  #waitsForOffset = 0;

  /** Called once for each response, before its batches are appended. */
  advance(log: Pick<PartitionLog, "logEndOffset" | "settleCopiedBelow">, highWatermark: number): void {
    // A new leader may report a lower high watermark.
    this.#highestEnd = Math.max(this.#highestEnd, highWatermark);
    if (log.logEndOffset >= this.#waitsForOffset) {
      log.settleCopiedBelow(this.#waiting);
      this.#waiting = this.#earlier;
      this.#waitsForOffset = this.#highestEnd;
    }
    this.#earlier = this.reported;
  }
}
