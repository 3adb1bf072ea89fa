/**
 * Chooses how many small commits are written each second. The usual pace is low enough for small volumes. It costs nothing but half a
 * millisecond while requests arrive regardless of acknowledgements, because each commit then gathers more of them.
 *
 * Clients that wait for an acknowledgement before they send more would lose throughput. Short trials tell the two kinds of load apart:
 *
 *   usual --commits waited in vain--> faster --more bytes, twice--> free --after a while--> slower --as many bytes--> usual
 *     ^--------------no more bytes------'                            ^------fewer bytes------'
 *
 * A failed trial adds 16 writes, which fits between the usual pace and 1,000 writes a second. A known limit applies in every state.
 */

const WINDOW_MS = 40;
/** After such a pause, the next load may be of another kind. */
const PAUSE_MS = 250;
const TRIAL_FACTOR = 1.5;
/** A change of throughput by this factor is taken as the result of a trial. */
const SIGNIFICANT = 1.15;
/** A trial is worthwhile if commits waited for this share of the time after their last append. */
const IDLE_SHARE = 0.2;
const FIRST_RETRY_MS = 80;
const LAST_RETRY_MS = 10_000;
const FIRST_FREE_MS = 1_000;
const LAST_FREE_MS = 8_000;

type Phase = "usual" | "faster" | "faster-again" | "free" | "slower";

export class WritePace {
  /** What the volume is known to allow. */
  ceiling = Number.POSITIVE_INFINITY;
  readonly #usualPerSecond: number;
  #perSecond: number;
  #phase: Phase = "usual";
  #nextTrialMs = 0;
  #retryMs = FIRST_RETRY_MS;
  #freeMs = FIRST_FREE_MS;
  #windowStartMs = 0;
  #writes = 0;
  #bytes = 0;
  #idleMs = 0;
  #previousBytesPerMs = 0;

  constructor(usualPerSecond: number) {
    this.#usualPerSecond = usualPerSecond;
    this.#perSecond = usualPerSecond;
  }

  /** Infinity while clients need every write at once. */
  get perSecond(): number {
    return Math.min(this.#perSecond, this.ceiling);
  }

  /** A commit with `bytes` of entries is written. It waited `idleMs` after its last append. Returns whether `perSecond` has changed. */
  noteWrite(nowMs: number, bytes: number, idleMs: number): boolean {
    this.#writes += 1;
    this.#bytes += bytes;
    this.#idleMs += idleMs;
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return false;
    const before = this.#perSecond;
    if (elapsedMs < PAUSE_MS) this.#review(nowMs, elapsedMs);
    else this.#returnToUsual(nowMs, FIRST_RETRY_MS);
    this.#previousBytesPerMs = this.#bytes / elapsedMs;
    this.#windowStartMs = nowMs;
    this.#writes = 0;
    this.#bytes = 0;
    this.#idleMs = 0;
    return this.#perSecond !== before;
  }

  #review(nowMs: number, elapsedMs: number): void {
    const gain = this.#bytes / elapsedMs / this.#previousBytesPerMs;
    const waitsInVain = this.#idleMs >= IDLE_SHARE * elapsedMs;
    // The first gain is all there is if commits no longer wait, or wait only for the ceiling.
    const cannotGain = this.#idleMs === 0 || this.#perSecond >= this.ceiling;
    switch (this.#phase) {
      case "usual":
        if (waitsInVain && nowMs >= this.#nextTrialMs) this.#enter("faster", this.#perSecond * TRIAL_FACTOR);
        return;
      case "faster":
        if (gain >= SIGNIFICANT) this.#enter("faster-again", this.#perSecond * TRIAL_FACTOR);
        else this.#returnToUsual(nowMs, this.#retryMs);
        return;
      case "faster-again":
        if (gain >= SIGNIFICANT || (gain > 1 / SIGNIFICANT && cannotGain)) this.#setFree(nowMs, FIRST_FREE_MS);
        else this.#returnToUsual(nowMs, this.#retryMs);
        return;
      case "free":
        if (nowMs >= this.#nextTrialMs)
          this.#enter("slower", Math.max(this.#usualPerSecond, (this.#writes * 1000) / elapsedMs / TRIAL_FACTOR));
        return;
      case "slower":
        if (gain <= 1 / SIGNIFICANT) this.#setFree(nowMs, Math.min(2 * this.#freeMs, LAST_FREE_MS));
        else this.#returnToUsual(nowMs, FIRST_RETRY_MS);
        return;
    }
  }

  #setFree(nowMs: number, freeMs: number): void {
    this.#enter("free", Number.POSITIVE_INFINITY);
    this.#freeMs = freeMs;
    this.#nextTrialMs = nowMs + freeMs;
  }

  #returnToUsual(nowMs: number, retryMs: number): void {
    this.#enter("usual", this.#usualPerSecond);
    this.#nextTrialMs = nowMs + retryMs;
    this.#retryMs = Math.min(2 * retryMs, LAST_RETRY_MS);
  }

  #enter(phase: Phase, perSecond: number): void {
    this.#phase = phase;
    this.#perSecond = perSecond;
  }
}
