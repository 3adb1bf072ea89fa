/** Decides which uploads of a partition include a checkpoint: a snapshot of its producer state and leader epochs. */

/**
 * The thresholds at which an upload of a partition's records also stores a checkpoint, which is a snapshot of its producer state. A new
 * leader reads the checkpoint, and then replays the batches after it.
 *
 * A checkpoint is due if its size is at most the fraction CHECKPOINT_SHARE of the bytes appended since the last one. For example, one of 1
 * KiB is due after 32 KiB. So a new leader has almost nothing to replay.
 *
 * With many producers, the checkpoint is large. It is then due after the numbers of batches, bytes or new producers below, but only once
 * the appended bytes are at least its own size. So checkpoints never outweigh the records, and the batches to replay are about as large as
 * the checkpoint, or smaller.
 */
export const CHECKPOINT_SHARE = 1 / 32;
export const CHECKPOINT_BATCHES = 1_000;
export const CHECKPOINT_BYTES = 16 * 1024 * 1024;
export const CHECKPOINT_NEW_PRODUCERS = 100;
/**
 * A slow partition reaches none of those numbers for hours. But each upload adds a block to its replay, which costs the same however small
 * the block is. So a checkpoint is also due after this many uploads, unless it outweighs their records.
 */
export const REPLAYED_UPLOADS = 16;
/**
 * Normally a checkpoint of the producer state is postponed while it is larger than the records appended since the last one. After this many
 * uploads without a checkpoint, its size no longer postpones it. The reason is that opening the log may take one object store request for
 * each upload since the last checkpoint.
 */
export const CHECKPOINT_UPLOADS = 64;
/**
 * A checkpoint of the producer state counts as small up to this size. That has two effects:
 * - A compacted partition stores a small checkpoint with every upload. That helps log compaction, which must keep transaction markers and
 *   the headers of removed batches above the newest checkpoint.
 * - In any partition, a small checkpoint that is due is stored even if it is larger than the records appended since the last one.
 */
const SMALL_CHECKPOINT_BYTES = 4_096;

export class CheckpointSchedule {
  readonly #dueBatches: number;
  readonly #isCompacted: () => boolean;
  #isRequired = false;
  // The batches, bytes, new producers and uploads since the partition's last checkpoint.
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

  /** Counts an upload from before the partition was opened. Otherwise a partition that moves often would never reach its checkpoint. */
  countUpload(): void {
    this.#uploads += 1;
  }

  require(): void {
    this.#isRequired = true;
  }

  /** Returns true if this upload must take a checkpoint. `sizeBytes` is an upper bound for its size. */
  tryTake(sizeBytes: number, force: boolean): boolean {
    this.#uploads += 1;
    const isLate = this.#batches >= this.#dueBatches || this.#bytes >= CHECKPOINT_BYTES || this.#newProducers >= CHECKPOINT_NEW_PRODUCERS;
    const isAffordable = sizeBytes <= Math.max(this.#bytes, SMALL_CHECKPOINT_BYTES);
    const isOld = isAffordable ? isLate || this.#uploads >= REPLAYED_UPLOADS : isLate && this.#uploads >= CHECKPOINT_UPLOADS;
    const isDue = sizeBytes <= this.#bytes * CHECKPOINT_SHARE || isOld;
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
