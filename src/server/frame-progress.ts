/** Notices a request that arrives too slowly. Memory is reserved for all of it, and other clients may wait for that memory. */

/** The minimum number of bytes that an incomplete frame must receive in each window. */
const PROGRESS_BYTES = 16 * 1024;
/** The number of windows within which a frame must be complete. Each window must bring that fraction of a large frame. */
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
   * `frameBytes` is the size of the frame that is being received. It is undefined if there is none, or if the broker has paused reading.
   */
  isTooSlow(frameBytes: number | undefined, windowMs: number, nowMs: number): boolean {
    if (frameBytes !== undefined && this.bytes < Math.max(PROGRESS_BYTES, frameBytes / PROGRESS_WINDOWS))
      return nowMs - this.#beganMs > windowMs;
    this.beginWindow(nowMs);
    return false;
  }
}
