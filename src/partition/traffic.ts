/**
 * The load that a partition puts on its leader, as one number in bytes, for the balancer. `cluster/load/work-meter.ts` turns it into
 * averages.
 */

/** A batch or a fetch answer costs as much CPU time as so many bytes, by the figures in docs/performance.md. */
export const FIXED_BYTES = 12 * 1024;
/** A byte that is read is neither checked, written nor compressed. */
export const READ_WEIGHT = 0.5;

/** Longer than producers linger, and shorter than a broker waits for missing clients. */
const WAITED_FROM_MS = 5_000;

/** The bits of `takeUses`. */
export const Use = { WRITE: 1, READ: 2 } as const;

export class Traffic {
  /** A producer has sent records that it had held back. They were older than later ones, which shows whatever its clock says. */
  hasWaited = false;
  #highestAgeMs = Number.NEGATIVE_INFINITY;
  #work = 0;
  #uses = 0;
  readonly #onBusy: (() => void) | undefined;

  /** `onBusy` is called at the first work after `take`. */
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

  /** What clients have done since the last call. */
  takeUses(): number {
    const uses = this.#uses;
    this.#uses = 0;
    return uses;
  }

  /** The work since the last call. */
  take(): number {
    const work = this.#work;
    this.#work = 0;
    return work;
  }
}
