/**
 * Detects a client that sends a request too slowly. Memory is reserved for the whole request from its first bytes on, and other clients may
 * be waiting for that memory.
 */

/**
 * While a request is incomplete, at least this many of its bytes must arrive within each progress timeout. Otherwise the connection is
 * closed.
 */
const PROGRESS_BYTES = 16 * 1024;
/**
 * A large request must arrive completely within this many progress timeouts. For example, a request of 100 MiB must advance by 5 MiB within
 * each timeout.
 */
const PROGRESS_WINDOWS = 20;

export class FrameProgress {
  /** The bytes that the connection has received since its progress timeout last started. */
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
