/** Decides which uploads of a partition include a checkpoint: a snapshot of its producer state and leader epochs. */

/**
 * A checkpoint is due when it is small against what was appended since the last one, so that a new owner reads a checkpoint and almost nothing else. One that
 * is large (many producers) is due after this much: it bounds what an opening has to read.
 */
export const CHECKPOINT_SHARE = 1 / 32;
export const CHECKPOINT_BATCHES = 1_000;
export const CHECKPOINT_BYTES = 16 * 1024 * 1024;
export const CHECKPOINT_NEW_PRODUCERS = 100;
/**
 * Above the newest checkpoint, log compaction has to keep markers and the headers of removed batches. So small checkpoints of compacted
 * partitions are taken with every upload.
 */
const SMALL_CHECKPOINT_BYTES = 4_096;

export class CheckpointPace {
  readonly #dueBatches: number;
  readonly #isCompacted: () => boolean;
  #isRequired = false;
  // Since the last checkpoint.
  #batches = 0;
  #bytes = 0;
  #newProducers = 0;

  constructor(dueBatches: number, isCompacted: () => boolean) {
    this.#dueBatches = dueBatches;
    this.#isCompacted = isCompacted;
  }

  countBatch(sizeBytes: number): void {
    this.#batches += 1;
    this.#bytes += sizeBytes;
  }

  countNewProducer(): void {
    this.#newProducers += 1;
  }

  require(): void {
    this.#isRequired = true;
  }

  /** True: the caller takes a checkpoint of at most this size now. */
  tryTake(sizeBytes: number, force: boolean): boolean {
    const isDue =
      sizeBytes <= this.#bytes * CHECKPOINT_SHARE ||
      this.#batches >= this.#dueBatches ||
      this.#bytes >= CHECKPOINT_BYTES ||
      this.#newProducers >= CHECKPOINT_NEW_PRODUCERS;
    const isWanted = force || isDue || this.#isRequired || (sizeBytes <= SMALL_CHECKPOINT_BYTES && this.#isCompacted());
    if (!isDue && !(isWanted && this.#batches > 0)) return false;
    this.#batches = 0;
    this.#bytes = 0;
    this.#newProducers = 0;
    this.#isRequired = false;
    return true;
  }
}
