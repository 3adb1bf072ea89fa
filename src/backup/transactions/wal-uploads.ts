/** Tells a backup how far each broker has uploaded its WAL, by record timestamps. A WAL is uploaded in the order of its writes. */
import type { ClusterImage } from "../../metadata/image.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";

export class WalUploads {
  /** The newest uploaded record timestamp, by WAL id. */
  readonly #newestMs = new Map<string, number>();

  constructor(image: ClusterImage) {
    for (const { partitions } of image.topics()) {
      for (const { ownerWalId } of partitions) this.#newestMs.set(ownerWalId, Number.NEGATIVE_INFINITY);
    }
    for (const { partitions } of image.topics()) {
      for (const { ranges, committedEndOffset } of partitions) {
        const last = ranges.find(committedEndOffset - 1);
        if (last !== undefined) this.note(last);
      }
    }
  }

  /**
   * The record timestamp up to which every broker has uploaded its WAL. It is the minimum, over all WALs, of the newest uploaded timestamp.
   * An idle broker holds this time back too, because it looks the same as a broker that cannot upload.
   */
  get leastMs(): number {
    return Math.min(...this.#newestMs.values());
  }

  note({ object: { walId }, maxTimestampMs }: RangeEntry): void {
    const newestMs = this.#newestMs.get(walId);
    if (newestMs !== undefined) this.#newestMs.set(walId, Math.max(newestMs, maxTimestampMs));
  }
}
