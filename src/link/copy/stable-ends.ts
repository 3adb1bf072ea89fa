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

  /**
   * Passes the source's last stable offset to the local log once that is safe. Call it once for each Fetch response, before the response's
   * batches are appended.
   */
  advance(log: Pick<PartitionLog, "logEndOffset" | "settleCopiedBelow">, highWatermark: number): void {
    // Keep the maximum of the high watermarks seen so far. A new leader at the source may report a lower one than its predecessor did.
    this.#highestEnd = Math.max(this.#highestEnd, highWatermark);
    if (log.logEndOffset >= this.#waitsForOffset) {
      log.settleCopiedBelow(this.#waiting);
      this.#waiting = this.#earlier;
      this.#waitsForOffset = this.#highestEnd;
    }
    this.#earlier = this.reported;
  }
}
