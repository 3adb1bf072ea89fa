/**
 * Chooses how many small WAL writes are made each second. The usual pace is low enough for small volumes. It costs only half a millisecond
 * while requests arrive regardless of acknowledgements, because each write then gathers more of them.
 *
 * Clients that wait for an acknowledgement before they send more would lose throughput. Short trials tell the two kinds of load apart:
 *
 *   usual --commits waited in vain--> faster --more bytes, twice--> free --every 10 s-----> slower --as many bytes--> usual
 *     ^--------------no more bytes------'                            ^------fewer bytes------'
 *
 * A failed trial adds 16 writes, which fits between the usual pace and 1,000 writes a second. A known limit applies in every state.
 */
import { GP3_BASELINE } from "./allowance.ts";

const WINDOW_MS = 40;
/** After such a pause, the next load may be of another kind. */
const PAUSE_MS = 250;
const COMPARED_WINDOWS = 3;
/** A volume that takes more than the throughput of gp3 is not one of the small ones. */
const FAST_BYTES_PER_MS = GP3_BASELINE.bytes / 1000;
const TRIAL_FACTOR = 1.5;
/** A change of throughput by this factor is taken as the result of a trial. */
const SIGNIFICANT = 1.15;
/** A trial is worthwhile if commits waited for this share of the time after their last append. */
const IDLE_SHARE = 0.2;
/** A wait lasts at least as long as a timer needs. */
const TIMER_MS = 1.25;
const FIRST_RETRY_MS = 80;
const LAST_RETRY_MS = 10_000;
const FREE_MS = 10_000;

type Phase = "usual" | "faster" | "faster-again" | "free" | "slower";

export class WritePace {
  /** What the volume is known to allow. */
  ceiling = Number.POSITIVE_INFINITY;
  readonly #usualPerSecond: number;
  #perSecond: number;
  #phase: Phase = "usual";
  #nextTrialMs = 0;
  #retryMs = FIRST_RETRY_MS;
  #windowStartMs = 0;
  #writes = 0;
  #bytes = 0;
  #idleMs = 0;
  /** The rates of the last windows, oldest first. */
  #bytesPerMs: readonly number[] = [];
  /** Follows `#bytesPerMs`. It is stored because every commit that waits asks for it. */
  #isFastVolume = false;
  /** Sum over the last windows in a row in which commits waited in vain. */
  #idleShares = 0;

  constructor(usualPerSecond: number) {
    this.#usualPerSecond = usualPerSecond;
    this.#perSecond = usualPerSecond;
  }

  /** Infinity while clients need every write at once. */
  get perSecond(): number {
    return this.#isFastVolume ? this.ceiling : Math.min(this.#perSecond, this.ceiling);
  }

  /** A commit with `bytes` of entries is written. It waited `idleMs` after its last append. Returns whether `perSecond` has changed. */
  noteWrite(nowMs: number, bytes: number, idleMs: number): boolean {
    this.#writes += 1;
    this.#bytes += bytes;
    // What is longer than the pace explains was a pause of the event loop.
    this.#idleMs += Math.min(idleMs, Math.max(TIMER_MS, 1000 / this.perSecond));
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return false;
    const before = this.perSecond;
    const isPause = elapsedMs >= PAUSE_MS;
    if (isPause) this.#returnToUsual(nowMs, 0);
    else if (this.#bytesPerMs.length > 0) this.#review(nowMs, elapsedMs);
    // The first window of a load has a burst, so it is no measure for later ones.
    const bytesPerMs = this.#bytesPerMs.length === 0 ? 0 : this.#bytes / elapsedMs;
    this.#bytesPerMs = isPause ? [] : [...this.#bytesPerMs, bytesPerMs].slice(-COMPARED_WINDOWS);
    this.#isFastVolume = this.#bytesPerMs.filter((rate) => rate > FAST_BYTES_PER_MS).length > COMPARED_WINDOWS / 2;
    this.#windowStartMs = nowMs;
    this.#writes = 0;
    this.#bytes = 0;
    this.#idleMs = 0;
    return this.perSecond !== before;
  }

  #review(nowMs: number, elapsedMs: number): void {
    // Against the best of several windows: after any pause the load catches up, which looks like a gain.
    const gain = this.#bytes / elapsedMs / Math.max(...this.#bytesPerMs);
    const idleShare = this.#idleMs / elapsedMs;
    this.#idleShares = idleShare >= IDLE_SHARE ? this.#idleShares + idleShare : 0;
    const waitsInVain = this.#idleShares >= COMPARED_WINDOWS * IDLE_SHARE;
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
        if (gain >= SIGNIFICANT || (gain > 1 / SIGNIFICANT && cannotGain)) this.#setFree(nowMs);
        else this.#returnToUsual(nowMs, this.#retryMs);
        return;
      case "free":
        if (nowMs >= this.#nextTrialMs) this.#enter("slower", Math.max(this.#usualPerSecond, (this.#writes * 1000) / elapsedMs / 2));
        return;
      case "slower":
        if (gain <= 1 / SIGNIFICANT) this.#setFree(nowMs);
        else this.#returnToUsual(nowMs, FIRST_RETRY_MS);
        return;
    }
  }

  #setFree(nowMs: number): void {
    this.#enter("free", Number.POSITIVE_INFINITY);
    this.#nextTrialMs = nowMs + FREE_MS;
  }

  #returnToUsual(nowMs: number, retryMs: number): void {
    this.#enter("usual", this.#usualPerSecond);
    this.#nextTrialMs = nowMs + retryMs;
    this.#retryMs = Math.min(Math.max(FIRST_RETRY_MS, 2 * retryMs), LAST_RETRY_MS);
  }

  #enter(phase: Phase, perSecond: number): void {
    this.#phase = phase;
    this.#perSecond = perSecond;
  }
}
