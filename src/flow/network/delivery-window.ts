/**
 * How many bytes may be on their way: as many as were lately delivered within a target time. While deliveries take less than that, the
 * window grows. So it limits a sender only where a queue has formed, and it needs no setting for the speed of a network or a volume.
 *
 * A smaller window shortens a queue, but it does not speed up a slow server. For example, 600 kB take 800 ms, so the window shrinks. If
 * 200 kB then take 800 ms too, they have met no queue. The window returns to 600 kB, and the target time allows for the slow server.
 */

export interface WindowShape {
  /** For how long bytes may queue. */
  readonly queueMs: number;
  readonly firstBytes: number;
}

/** `late` may be a hiccup. A `queued` delivery is late too, and began after another late one had ended. */
export type Delivery = "quick" | "late" | "queued";

export const LEAST_WINDOW_BYTES = 128 * 1024;
/** So few bytes take the time of a request, and none for themselves. */
export const SMALL_BYTES = 64 * 1024;
/** A quick delivery may have used a burst allowance, so it is believed only this far. */
const MAX_GROWTH = 8;
/** For so long after a queue, the window follows quick deliveries only slowly. They may have had the network for themselves. */
const SETTLING_MS = 4_000;
/** A server that is slow for every request must leave time for growth. */
const USUAL_TIMES = 1.5;
const FAR_TOO_LATE = 1.25;
const SLOW_SERVER = { bytesShare: 1 / 3, timeShare: 0.8, forMs: 15_000, longestMs: 4_000 };
const SLOW = { ms: 40, times: 2 };

export class DeliveryWindow {
  /** For how long the sender holds bytes back on purpose. */
  heldMs = 0;
  readonly #queueMs: number;
  #bytes: number;
  #usualMs: number | undefined;
  /** The first of the deliveries in a row that were far too late. */
  #farLate: { readonly bytes: number; readonly tookMs: number; readonly atMs: number } | undefined;
  /** It lasts until a delivery is quick. Before `untilMs`, a late delivery is not taken for a queue. */
  #slowServer: { readonly tookMs: number; readonly untilMs: number } | undefined;
  /** When the first and the last of the late deliveries in a row have ended. */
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

  /** `bytes`: all that was delivered during one delivery, which took `tookMs`. `isNetworkFull`: bytes were seen to queue meanwhile. */
  note(bytes: number, tookMs: number, nowMs: number, isNetworkFull = false): Delivery {
    if (isNetworkFull || tookMs < this.#queueMs / 2) this.#slowServer = undefined;
    if (isNetworkFull) this.#farLate = undefined;
    else this.#findSlowServer(bytes, tookMs, nowMs);
    const { targetMs } = this;
    const fitting = Math.min((bytes * targetMs) / tookMs, MAX_GROWTH * bytes);
    const weight = nowMs - this.#queuedMs < SETTLING_MS ? (nowMs - this.#notedMs) / SETTLING_MS : 1;
    // A few bytes that are late show a hiccup, and no limit.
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

  /** The window has brought a queue down to its target. It cannot do that for a slow server. */
  isInControl(tookMs: number): boolean {
    return this.#bytes > LEAST_WINDOW_BYTES && tookMs <= FAR_TOO_LATE * this.targetMs;
  }

  /** The delivery has taken clearly longer than a few bytes do. */
  isSlow(bytes: number, tookMs: number): boolean {
    return bytes > SMALL_BYTES && tookMs > SLOW.ms + SLOW.times * (this.heldMs + (this.#usualMs ?? 0));
  }

  /** For a request with at most SMALL_BYTES. A single late one counts little. */
  noteUsual(tookMs: number): void {
    const usualMs = this.#usualMs ?? Math.min(tookMs, 2 * this.#queueMs);
    this.#usualMs = usualMs + (Math.min(tookMs, 2 * usualMs + 50) - usualMs) / 16;
  }

  /** Another sender on the same network has met this limit. */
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
