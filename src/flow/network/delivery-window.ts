/**
 * Computes a limit on a sender's bytes in flight (the window), much like TCP's congestion window. The limit is as many bytes as were
 * recently delivered within a target time. While transfers take less than that time, the window grows. So it limits a sender only where a
 * queue has formed, and it needs no setting for the speed of a network or a volume.
 *
 * A smaller window shortens a queue, but it does not speed up a slow server. For example, 600 kB take 800 ms, so the window shrinks. If 200
 * kB then take 800 ms too, the cause is the server and not a queue. The window returns to 600 kB, and the target time is raised to allow
 * for the slow server.
 */

export interface WindowShape {
  /** How long bytes in flight may be delayed by queueing, on top of the usual duration of a transfer. */
  readonly queueMs: number;
  readonly firstBytes: number;
}

/**
 * How fast a transfer was. A `late` one may be a single outlier. A `queued` one is late too, and began after another late one had ended,
 * which shows a lasting queue.
 */
export type Delivery = "quick" | "late" | "queued";

/** The lowest limit on the bytes in flight. Late transfers do not shrink the window further. */
export const LEAST_WINDOW_BYTES = 128 * 1024;
/** Up to this size, the duration of a request is its latency alone. The transfer time of its bytes is negligible. */
export const SMALL_BYTES = 64 * 1024;
/**
 * One completed transfer can raise the limit on bytes in flight to at most this multiple of its size. A quick transfer may only have used a
 * burst allowance of the network or the volume.
 */
const MAX_GROWTH = 8;
/**
 * For this long after a queue was detected, quick transfers raise the limit on bytes in flight only slowly. A transfer may have been quick
 * only because nothing else was using the network.
 */
const SETTLING_MS = 4_000;
/**
 * The target time for a transfer includes this multiple of the server's usual latency. So the limit on bytes in flight can still grow if
 * the server is slow for every request.
 */
const USUAL_TIMES = 1.5;
/** A transfer that takes more than this multiple of its target time is far too late. That may indicate a slow server instead of a queue. */
const FAR_TOO_LATE = 1.25;
/**
 * The thresholds for telling a slow server from a congested network. On a congested network, a smaller transfer would finish sooner.
 * Suppose that one transfer far exceeds its target time. A later one has only the fraction `bytesShare` of its bytes, but still takes the
 * fraction `timeShare` of its time. Then the server is slow. Its latency, capped at `longestMs`, is remembered for `forMs`.
 */
const SLOW_SERVER = { bytesShare: 1 / 3, timeShare: 0.8, forMs: 15_000, longestMs: 4_000 };
/** A transfer counts as slow if it takes longer than `times` the latency of a small request, plus `ms`. */
const SLOW = { ms: 40, times: 2 };

export class DeliveryWindow {
  /** How long the sender delays bytes on purpose, to send them together with later ones. It is added to the target time. */
  heldMs = 0;
  readonly #queueMs: number;
  #bytes: number;
  #usualMs: number | undefined;
  /**
   * The first of the current series of transfers that far exceeded their target time. Later ones are compared with it to detect a slow
   * server.
   */
  #farLate: { readonly bytes: number; readonly tookMs: number; readonly atMs: number } | undefined;
  /**
   * Set once the server was found to be slow, and cleared when a transfer is quick again. `tookMs` is the server's latency. Until
   * `untilMs`, a transfer that takes too long is not taken as a sign of a queue.
   */
  #slowServer: { readonly tookMs: number; readonly untilMs: number } | undefined;
  /**
   * The latest unbroken series of transfers that took too long. `sinceMs` is when the first of them ended, and `atMs` is when the last
   * ended.
   */
  #late = { sinceMs: 0, atMs: Number.NEGATIVE_INFINITY };
  #notedMs = Number.NEGATIVE_INFINITY;
  #queuedMs = Number.NEGATIVE_INFINITY;

  constructor({ queueMs, firstBytes }: WindowShape) {
    this.#queueMs = queueMs;
    this.#bytes = firstBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get targetMs(): number {
    return this.#queueMs + this.heldMs + USUAL_TIMES * Math.max(this.#usualMs ?? 0, this.#slowServer?.tookMs ?? 0);
  }

  get bytesPerMs(): number {
    return this.#bytes / this.targetMs;
  }

  /**
   * Records a delivery that took `tookMs`. `bytes` counts everything that was delivered in that time, also by other requests.
   * `isNetworkFull` says that a queue was observed meanwhile.
   */
  note(bytes: number, tookMs: number, nowMs: number, isNetworkFull = false): Delivery {
    if (isNetworkFull || tookMs < this.#queueMs / 2) this.#slowServer = undefined;
    if (isNetworkFull) this.#farLate = undefined;
    else this.#findSlowServer(bytes, tookMs, nowMs);
    const { targetMs } = this;
    const fitting = Math.min((bytes * targetMs) / tookMs, MAX_GROWTH * bytes);
    const weight = nowMs - this.#queuedMs < SETTLING_MS ? (nowMs - this.#notedMs) / SETTLING_MS : 1;
    // A small transfer never counts as late. If it takes long, that is an outlier and not a sign of a bandwidth limit.
    const isLate = bytes > SMALL_BYTES && tookMs > targetMs - this.#queueMs / 2;
    if (fitting > this.#bytes) this.#bytes += (fitting - this.#bytes) * weight;
    else if (isLate && tookMs > targetMs) this.#bytes = Math.max(LEAST_WINDOW_BYTES, fitting);
    this.#notedMs = nowMs;
    if (!isLate) return "quick";
    const beganMs = nowMs - tookMs;
    this.#late = { sinceMs: beganMs - this.#late.atMs < this.#queueMs ? this.#late.sinceMs : nowMs, atMs: nowMs };
    if (!isNetworkFull && (beganMs < this.#late.sinceMs || nowMs < (this.#slowServer?.untilMs ?? 0))) return "late";
    this.#queuedMs = nowMs;
    return "queued";
  }

  /**
   * Returns whether limiting the bytes in flight keeps a transfer's time near the target. That works for a queue in the network, but not
   * for a slow server.
   */
  isInControl(tookMs: number): boolean {
    return this.#bytes > LEAST_WINDOW_BYTES && tookMs <= FAR_TOO_LATE * this.targetMs;
  }

  /** Returns whether a transfer of more than `SMALL_BYTES` took clearly longer than the usual latency of a small request. */
  isSlow(bytes: number, tookMs: number): boolean {
    return bytes > SMALL_BYTES && tookMs > SLOW.ms + SLOW.times * (this.heldMs + (this.#usualMs ?? 0));
  }

  /**
   * Records the latency of a request with at most SMALL_BYTES. A single outlier changes the average only a little.
   *
   * On a full network the average can only fall, because the request has waited in the queue that this window must keep short. For
   * example, a wait of 600 ms would raise a target of 0.4 s to 1.3 s. The window would then allow a longer queue, and so on.
   */
  noteUsual(tookMs: number, isNetworkFull = false): void {
    if (isNetworkFull && tookMs > (this.#usualMs ?? 0)) return;
    const usualMs = this.#usualMs ?? Math.min(tookMs, 2 * this.#queueMs);
    this.#usualMs = usualMs + (Math.min(tookMs, 2 * usualMs + 50) - usualMs) / 16;
  }

  /**
   * Lowers the limit on bytes in flight to match the rate `bytesPerMs`. Another sender on the same network has measured that rate as the
   * network's limit.
   */
  limitTo(bytesPerMs: number): void {
    this.#bytes = Math.max(LEAST_WINDOW_BYTES, Math.min(this.#bytes, bytesPerMs * this.targetMs));
  }

  #findSlowServer(bytes: number, tookMs: number, nowMs: number): void {
    const first = this.#farLate;
    if (tookMs <= FAR_TOO_LATE * this.targetMs) this.#farLate = undefined;
    else if (first === undefined) this.#farLate = { bytes, tookMs, atMs: nowMs };
    else if (nowMs - tookMs >= first.atMs && tookMs >= SLOW_SERVER.timeShare * first.tookMs) {
      if (bytes > SLOW_SERVER.bytesShare * first.bytes && this.#bytes > LEAST_WINDOW_BYTES) return;
      this.#slowServer = { tookMs: Math.min(tookMs, SLOW_SERVER.longestMs), untilMs: nowMs + SLOW_SERVER.forMs };
      this.#bytes = Math.max(this.#bytes, first.bytes);
      this.#queuedMs = Number.NEGATIVE_INFINITY;
    }
  }
}
