/** Uses a timer to measure how long this process was delayed. Latencies from such a time say nothing about the network or the volume. */

/** A timer counts as late from this delay on. The iterations of a healthy event loop take only a few milliseconds. */
const LATE_FROM_MS = 20;
/** The time for which a delay of this process is remembered. */
const KEPT_MS = 10_000;

export class OwnDelay {
  /** When the timer is due. It is Infinity if no timer is set. */
  #dueMs = Number.POSITIVE_INFINITY;
  /** The recent periods in which the timer was overdue, oldest first. */
  readonly #delays: { readonly fromMs: number; readonly untilMs: number }[] = [];

  expect(dueMs: number): void {
    this.#dueMs = dueMs;
  }

  /** Records that the timer has fired. */
  noteRun(nowMs: number): void {
    if (nowMs - this.#dueMs >= LATE_FROM_MS) this.#delays.push({ fromMs: this.#dueMs, untilMs: nowMs });
    this.#dueMs = Number.POSITIVE_INFINITY;
    while (nowMs - (this.#delays[0]?.untilMs ?? nowMs) > KEPT_MS) this.#delays.shift();
  }

  /**
   * Returns the total delay within the last `forMs`. A timer that is overdue counts too, because an I/O result may be handled before that
   * timer fires.
   */
  sumMs(nowMs: number, forMs: number): number {
    const sinceMs = nowMs - forMs;
    let sumMs = Math.max(0, nowMs - Math.max(sinceMs, this.#dueMs));
    for (const { fromMs, untilMs } of this.#delays) sumMs += Math.max(0, untilMs - Math.max(sinceMs, fromMs));
    return sumMs;
  }
}
