/** Decides which uploads of a partition include a checkpoint: a snapshot of its producer state and leader epochs. */

/**
 * The thresholds at which a checkpoint is due. It is due if its size is at most this share of the bytes appended since the last one, so
 * that a new leader reads a checkpoint and almost nothing else. A large checkpoint (many producers) is due after the following numbers of
 * batches, bytes or new producers, if it is also no larger than those bytes. So opening the log reads about as many bytes of batches as
 * of checkpoint, or less, and checkpoints do not outweigh the records.
 */
export const CHECKPOINT_SHARE = 1 / 32;
export const CHECKPOINT_BATCHES = 1_000;
export const CHECKPOINT_BYTES = 16 * 1024 * 1024;
export const CHECKPOINT_NEW_PRODUCERS = 100;
/**
 * The number of uploads after which a large checkpoint no longer waits for enough bytes. Opening the log may need a request for each
 * upload above the checkpoint.
 */
export const CHECKPOINT_UPLOADS = 64;
/**
 * The size up to which a compacted partition's checkpoint is taken with every upload. Above the newest checkpoint, log compaction has to
 * keep markers and the headers of removed batches. A checkpoint of this size never waits for enough bytes.
 */
const SMALL_CHECKPOINT_BYTES = 4_096;

export class CheckpointSchedule {
  readonly #dueBatches: number;
  readonly #isCompacted: () => boolean;
  #isRequired = false;
  // These count from the last checkpoint.
  #batches = 0;
  #bytes = 0;
  #newProducers = 0;
  #uploads = 0;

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

  /** Returns true if this upload must take a checkpoint. `sizeBytes` is an upper bound for its size. */
  tryTake(sizeBytes: number, force: boolean): boolean {
    this.#uploads += 1;
    const isLate = this.#batches >= this.#dueBatches || this.#bytes >= CHECKPOINT_BYTES || this.#newProducers >= CHECKPOINT_NEW_PRODUCERS;
    const isAffordable = sizeBytes <= Math.max(this.#bytes, SMALL_CHECKPOINT_BYTES) || this.#uploads >= CHECKPOINT_UPLOADS;
    const isDue = sizeBytes <= this.#bytes * CHECKPOINT_SHARE || (isLate && isAffordable);
    const isWanted = force || isDue || this.#isRequired || (sizeBytes <= SMALL_CHECKPOINT_BYTES && this.#isCompacted());
    if (!isDue && !(isWanted && this.#batches > 0)) return false;
    this.#batches = 0;
    this.#bytes = 0;
    this.#newProducers = 0;
    this.#uploads = 0;
    this.#isRequired = false;
    return true;
  }
}
