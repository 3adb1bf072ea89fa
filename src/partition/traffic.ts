/**
 * The load that a partition puts on its leader, as one number in bytes, for the balancer. `cluster/load/work-meter.ts` turns it into
 * averages.
 */

/**
 * The fixed cost of a batch or a fetch response, as the number of bytes that take the same CPU time, by the figures in docs/performance.md.
 */
export const FIXED_BYTES = 12 * 1024;
/** The cost of a fetched byte relative to a produced one. A fetched byte is not validated, written or compressed. */
export const READ_WEIGHT = 0.5;

/**
 * If a producer's records arrive this much older than its later ones, it counts as having held them back. The time is longer than producers
 * linger, and shorter than a broker waits for missing clients.
 */
const WAITED_FROM_MS = 5_000;

/** The bits of `takeUses`. */
export const Use = { WRITE: 1, READ: 2 } as const;

export class Traffic {
  /**
   * True if a producer has sent records that it had held back. They arrived with a higher age than later ones, which shows even with a
   * wrong clock.
   */
  hasWaited = false;
  #highestAgeMs = Number.NEGATIVE_INFINITY;
  #work = 0;
  #uses = 0;
  readonly #onBusy: (() => void) | undefined;

  /** `onBusy` is called at the first append or fetch after each `take`. */
  constructor(onBusy?: () => void) {
    this.#onBusy = onBusy;
  }

  /** A producer has appended a batch whose first and last record have these ages. Markers do not count, because they come without their client. */
  noteProducer(firstAgeMs: number, lastAgeMs: number): void {
    this.#uses |= Use.WRITE;
    this.#highestAgeMs = Math.max(this.#highestAgeMs, firstAgeMs);
    this.hasWaited ||= this.#highestAgeMs - lastAgeMs >= WAITED_FROM_MS;
  }

  countAppend(bytes: number): void {
    if (this.#work === 0) this.#onBusy?.();
    this.#work += FIXED_BYTES + bytes;
  }

  /** Counts a response with records. */
  countFetch(bytes: number): void {
    if (this.#work === 0) this.#onBusy?.();
    this.#work += FIXED_BYTES + bytes * READ_WEIGHT;
    this.#uses |= Use.READ;
  }

  /** Returns the bits of `Use` for what clients have done since the last call. */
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
