/**
 * The load that a partition puts on its leader, as one number in bytes, for the balancer. `cluster/load/work-meter.ts` turns it into
 * averages.
 */

/**
 * The fixed CPU cost of handling one batch or one fetch response, expressed as the number of produced bytes that cost the same. It follows
 * the figures in docs/performance.md.
 */
export const FIXED_BYTES = 12 * 1024;
/** The cost of a fetched byte relative to a produced one. A fetched byte is not validated, written or compressed. */
export const READ_WEIGHT = 0.5;

/**
 * A producer counts as having been blocked if the age of its batches on arrival drops by at least this much. For example, one batch is 8 s
 * old when it arrives, and a later one 1 s. The threshold is above usual values of `linger.ms`, and below the time that a broker waits for
 * clients that do not show up.
 */
const WAITED_FROM_MS = 5_000;

/** The bit flags that say whether clients have written to or read from a partition (`takeUses`). */
export const Use = { WRITE: 1, READ: 2 } as const;

export class Traffic {
  /**
   * True if a producer has sent records that had waited in its buffer for at least 5 s. Such records are older on arrival than the records
   * that follow them. Comparing their ages works even if the producer's clock is wrong.
   */
  hasWaited = false;
  #highestAgeMs = Number.NEGATIVE_INFINITY;
  #work = 0;
  #uses = 0;
  readonly #onBusy: (() => void) | undefined;

  /** `onBusy` is called at the first append or fetch after `take` has reset the load. */
  constructor(onBusy?: () => void) {
    this.#onBusy = onBusy;
  }

  /**
   * Records that a producer has appended a batch. The arguments are the ages of the batch's first and newest record on arrival. It is not
   * called for transaction markers, because they do not come from the client.
   */
  noteProducer(firstAgeMs: number, lastAgeMs: number): void {
    this.#uses |= Use.WRITE;
    this.#highestAgeMs = Math.max(this.#highestAgeMs, firstAgeMs);
    this.hasWaited ||= this.#highestAgeMs - lastAgeMs >= WAITED_FROM_MS;
  }

  countAppend(bytes: number): void {
    if (this.#work === 0) this.#onBusy?.();
    this.#work += FIXED_BYTES + bytes;
  }

  /** Adds a fetch response with `bytes` of records to the partition's load. */
  countFetch(bytes: number): void {
    if (this.#work === 0) this.#onBusy?.();
    this.#work += FIXED_BYTES + bytes * READ_WEIGHT;
    this.#uses |= Use.READ;
  }

  /** Returns whether clients have written to or read from the partition since the last call, as `Use` flags. */
  takeUses(): number {
    const uses = this.#uses;
    this.#uses = 0;
    return uses;
  }

  /** Returns the partition's load since the last call, in weighted bytes, and resets it. */
  take(): number {
    const work = this.#work;
    this.#work = 0;
    return work;
  }
}
