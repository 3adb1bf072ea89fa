/** Notices a request that arrives too slowly. Memory is reserved for all of it, and other clients may wait for that memory. */

/** In each window a begun frame must bring this much, or end. */
const PROGRESS_BYTES = 16 * 1024;
/** It must also be complete after so many windows. */
const PROGRESS_WINDOWS = 20;

export class FrameProgress {
  /** Received in the current window. */
  bytes = 0;
  #beganMs: number;

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
  }

  beginWindow(nowMs: number): void {
    this.#beganMs = nowMs;
    this.bytes = 0;
  }

  /** `frameBytes`: the size of the frame that is being received. Undefined: there is none, or the broker itself does not read. */
  isTooSlow(frameBytes: number | undefined, windowMs: number, nowMs: number): boolean {
    if (frameBytes !== undefined && this.bytes < Math.max(PROGRESS_BYTES, frameBytes / PROGRESS_WINDOWS))
      return nowMs - this.#beganMs > windowMs;
    this.beginWindow(nowMs);
    return false;
  }
}
