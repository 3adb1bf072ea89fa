/**
 * How many bytes may be on their way: as many as were lately delivered within a target time. While deliveries take less than that, the
 * window grows. So it limits a sender only where a queue has formed, and it needs no setting for the speed of a network or a volume.
 */

export interface WindowShape {
  /** For how long bytes may queue. */
  readonly queueMs: number;
  readonly firstBytes: number;
}

export const LEAST_WINDOW_BYTES = 128 * 1024;
/** So few bytes take the time of a request, and none for themselves. */
export const SMALL_BYTES = 64 * 1024;
/** A quick delivery may have used a burst allowance, so it is believed only this far. */
const MAX_GROWTH = 8;
/** For so long after a queue, the window follows quick deliveries only slowly. They may have had the network for themselves. */
const SETTLING_MS = 4_000;
/** A destination that is slow for every request must leave time for growth. */
const USUAL_TIMES = 1.5;
const SAME_TIME_SHARE = 0.2;
const FAR_FEWER = 3;
const SLOW = { ms: 40, times: 2 };

export class DeliveryWindow {
  /** For how long the sender holds bytes back on purpose. */
  heldMs = 0;
  readonly #queueMs: number;
  #bytes: number;
  #usualMs: number | undefined;
  /** The first of the deliveries in a row that were far too late. */
  #late: { readonly bytes: number; readonly tookMs: number } | undefined;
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
    return this.#queueMs + this.heldMs + USUAL_TIMES * (this.#usualMs ?? 0);
  }

  get bytesPerMs(): number {
    return this.#bytes / this.targetMs;
  }

  /** `bytes`: all that was delivered during one delivery, which took `tookMs`. True: they have queued for a good part of the target. */
  note(bytes: number, tookMs: number, nowMs: number): boolean {
    this.#noteLateness(bytes, tookMs);
    const { targetMs } = this;
    const fitting = Math.min((bytes * targetMs) / tookMs, MAX_GROWTH * bytes);
    const weight = nowMs - this.#queuedMs < SETTLING_MS ? (nowMs - this.#notedMs) / SETTLING_MS : 1;
    // A few bytes that are late show a hiccup, and no limit.
    const hasQueued = bytes > SMALL_BYTES && tookMs > targetMs - this.#queueMs / 2;
    if (fitting > this.#bytes) this.#bytes += (fitting - this.#bytes) * weight;
    else if (hasQueued && tookMs > targetMs) this.#bytes = Math.max(LEAST_WINDOW_BYTES, fitting);
    this.#notedMs = nowMs;
    if (hasQueued) this.#queuedMs = nowMs;
    return hasQueued;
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

  /** Far fewer bytes that take just as long have met no queue. The destination has become slower for every request. */
  #noteLateness(bytes: number, tookMs: number): void {
    if (bytes <= SMALL_BYTES) return;
    const first = this.#late;
    const isAsLate = first !== undefined && Math.abs(tookMs - first.tookMs) <= SAME_TIME_SHARE * first.tookMs;
    if (tookMs <= (1 + SAME_TIME_SHARE) * this.targetMs) this.#late = undefined;
    else if (!isAsLate) this.#late = { bytes, tookMs };
    else if (FAR_FEWER * bytes <= first.bytes) this.#usualMs = tookMs / USUAL_TIMES;
  }
}
