/**
 * One partition's part of a ShareFetch response: the ranges of acquired offsets, and the record batches that contain them. Batches are
 * always sent whole.
 */
import type { ByteSource } from "../base/byte-source.ts";

export interface AcquiredRange {
  readonly firstOffset: number;
  lastOffset: number;
  readonly deliveryCount: number;
}

export class Delivery implements ByteSource {
  readonly acquired: AcquiredRange[] = [];
  sizeBytes = 0;
  readonly #batches: ByteSource[] = [];
  /**
   * The index of the batch in which the last call of `tryCopy` ended, so that the next call need not search from the start. `#indexStart`
   * is that batch's byte position.
   */
  #index = 0;
  #indexStart = 0;

  /** Adds a record batch to this partition's part of the ShareFetch response. This object takes over the duty to release the batch. */
  addBatch(bytes: ByteSource): void {
    this.#batches.push(bytes);
    this.sizeBytes += bytes.sizeBytes;
  }

  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean {
    if (from < this.#indexStart) {
      this.#index = 0;
      this.#indexStart = 0;
    }
    for (let at = from, end = from + length; at < end;) {
      const batch = this.#batches[this.#index]!;
      const batchEnd = this.#indexStart + batch.sizeBytes;
      if (at >= batchEnd) {
        this.#index += 1;
        this.#indexStart = batchEnd;
        continue;
      }
      const copied = Math.min(batchEnd, end) - at;
      if (!batch.tryCopy(at - this.#indexStart, copied, target, targetOffset + at - from)) return false;
      at += copied;
    }
    return true;
  }

  async load(): Promise<void> {
    for (const batch of this.#batches) await batch.load();
  }

  release(): void {
    for (const batch of this.#batches) batch.release();
  }
}
