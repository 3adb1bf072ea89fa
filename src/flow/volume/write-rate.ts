/**
 * Chooses how many small WAL commits are made each second. The usual rate is low enough for small volumes. If clients send without waiting
 * for acknowledgements, that rate adds only half a millisecond of latency, because each commit then carries more requests.
 *
 * Clients that wait for an acknowledgement before they send more would lose throughput at that rate. So the broker briefly tries a faster
 * or slower rate, and the resulting throughput decides which it keeps. In the state "free", commits are not rate-limited:
 *
 *   usual --commits waited in vain--> faster --more bytes, twice--> free --every 10 s-----> slower --as many bytes--> usual
 *     ^--------------no more bytes------'                            ^------fewer bytes------'
 *
 * A failed trial costs 16 extra commits, which keeps the average below 1,000 commits a second. A known limit of the volume applies in every
 * state.
 */
import { GP3_BASELINE } from "./allowance.ts";

/** The length of the window over which the WAL's write throughput is measured. */
const WINDOW_MS = 40;
/**
 * After this long without commits, the allowed number of commits a second returns to its default. The rate was adapted to the previous
 * clients, and the next load may come from others.
 */
const PAUSE_MS = 250;
/** The number of recent measurements of the WAL's throughput that the latest one is compared with. */
const COMPARED_WINDOWS = 3;
/**
 * WAL commits are rate-limited to protect volumes with few IOPS. A volume that exceeds this throughput, the baseline of EBS gp3, is assumed
 * not to need that protection. Only a configured or measured limit then slows its commits.
 */
const FAST_BYTES_PER_MS = GP3_BASELINE.bytes / 1000;
/** The factor by which the limit on WAL commits a second is raised when the broker tests whether more commits give more throughput. */
const TRIAL_FACTOR = 1.5;
/**
 * The broker briefly tries a higher or lower limit on WAL commits per second. It concludes that the limit matters only if the throughput
 * rises or falls by at least this factor.
 */
const SIGNIFICANT = 1.15;
/**
 * A WAL commit is delayed so that more records can join it. The part of that delay after its last record has arrived is wasted. If at least
 * this fraction of the elapsed time is wasted, the broker tries allowing more commits per second.
 */
const IDLE_SHARE = 0.2;
/**
 * The shortest wait that a timer achieves in practice. A WAL commit that is delayed by a timer may wait this long even if less was
 * requested.
 */
const TIMER_MS = 1.25;
/**
 * The broker sometimes tests whether more WAL commits per second give more throughput. After a test without gain, it pauses before the next
 * one. The pause starts at FIRST_RETRY_MS, and doubles each time up to LAST_RETRY_MS.
 */
const FIRST_RETRY_MS = 80;
const LAST_RETRY_MS = 10_000;
/** After WAL commits have run without a rate limit for this long, the broker tests whether fewer commits give the same throughput. */
const FREE_MS = 10_000;

type Phase = "usual" | "faster" | "faster-again" | "free" | "slower";

export class WriteRate {
  /** The maximum number of WAL commits per second that the disk volume allows. It is Infinity if the volume's limit is unknown. */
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
  /** The WAL's write throughput is measured in windows of about 40 ms. These are the results of the last few windows, oldest first. */
  #bytesPerMs: readonly number[] = [];
  /**
   * True if, in a majority of the last few 40 ms windows, the WAL wrote faster than the baseline throughput of an EBS gp3 volume. It is
   * stored instead of computed, because it is read for every delayed commit.
   */
  #isFastVolume = false;
  /**
   * Measures how much time the WAL has recently wasted by delaying commits. A commit is delayed so that more records can join it, so the
   * delay after its last record is wasted. The value adds up the wasted fractions of consecutive 40 ms windows: 30 % and then 40 % give
   * 0.7. A window that wastes less than IDLE_SHARE resets the value to 0.
   */
  #idleShares = 0;

  constructor(usualPerSecond: number) {
    this.#usualPerSecond = usualPerSecond;
    this.#perSecond = usualPerSecond;
  }

  /**
   * The number of small commits a second that is allowed now. It is Infinity if commits are not rate-limited and no limit of the volume is
   * known.
   */
  get perSecond(): number {
    return this.#isFastVolume ? this.ceiling : Math.min(this.#perSecond, this.ceiling);
  }

  /**
   * Records a WAL commit, to adapt the allowed number of commits a second. `bytes` is its size without padding, and `idleMs` is how long it
   * was delayed after its last append. Returns whether the allowed write rate has changed.
   */
  noteWrite(nowMs: number, bytes: number, idleMs: number): boolean {
    this.#writes += 1;
    this.#bytes += bytes;
    // `idleMs` is how long a WAL commit was held back after its last record arrived. It counts only up to the longest delay that the limit
    // on commits a second can cause, such as 2 ms at 500 commits a second. Anything longer was a pause of the event loop.
    this.#idleMs += Math.min(idleMs, Math.max(TIMER_MS, 1000 / this.perSecond));
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS) return false;
    const before = this.perSecond;
    const isPause = elapsedMs >= PAUSE_MS;
    if (isPause) this.#returnToUsual(nowMs, 0);
    else if (this.#bytesPerMs.length > 0) this.#review(nowMs, elapsedMs);
    // The first measuring window after an idle time begins with a burst of commits, which inflates its throughput. It is recorded as 0, so
    // that later windows are not compared with it.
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
    // `gain` is the WAL's throughput in the latest measuring window, divided by the best throughput of the few windows before. Dividing by
    // the previous window alone could show a false gain, because clients catch up after a slow window.
    const gain = this.#bytes / elapsedMs / Math.max(...this.#bytesPerMs);
    const idleShare = this.#idleMs / elapsedMs;
    this.#idleShares = idleShare >= IDLE_SHARE ? this.#idleShares + idleShare : 0;
    const waitsInVain = this.#idleShares >= COMPARED_WINDOWS * IDLE_SHARE;
    // The WAL limits its commits a second by delaying them. Raising that limit cannot improve throughput if no commit is being delayed, or
    // if the volume's IOPS limit allows no more commits.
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
