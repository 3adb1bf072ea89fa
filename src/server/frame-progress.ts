/** Notices a request that arrives too slowly. Memory is reserved for all of it, and other clients may wait for that memory. */

/** The minimum number of bytes of an incomplete request that must arrive within each progress timeout (a window). */
const PROGRESS_BYTES = 16 * 1024;
/**
 * The number of progress timeouts (windows) within which a request must arrive completely. For a request of 100 MiB, 5 MiB must arrive in
 * each window.
 */
const PROGRESS_WINDOWS = 20;

export class FrameProgress {
  /** The bytes received in the current window. */
  bytes = 0;
  #beganMs: number;

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
  }

  beginWindow(nowMs: number): void {
    this.#beganMs = nowMs;
    this.bytes = 0;
  }

  /**
   * Returns whether too few bytes of the current request have arrived within `windowMs`. `frameBytes` is the request's size. It is
   * undefined if no request is being received, or if the broker has paused reading.
   */
  isTooSlow(frameBytes: number | undefined, windowMs: number, nowMs: number): boolean {
    if (frameBytes !== undefined && this.bytes < Math.max(PROGRESS_BYTES, frameBytes / PROGRESS_WINDOWS))
      return nowMs - this.#beganMs > windowMs;
    this.beginWindow(nowMs);
    return false;
  }
}
