/** Measures by a timer for how long this process was late. Whatever it timed meanwhile says nothing about a network or a volume. */

/** An event loop that keeps up has turns of a few milliseconds. */
const LATE_FROM_MS = 20;
const KEPT_MS = 10_000;

export class OwnDelay {
  /** When the timer is due. Infinity: none is set. */
  #dueMs = Number.POSITIVE_INFINITY;
  /** Oldest first. */
  readonly #delays: { readonly fromMs: number; readonly untilMs: number }[] = [];

  expect(dueMs: number): void {
    this.#dueMs = dueMs;
  }

  /** The timer has run. */
  noteRun(nowMs: number): void {
    if (nowMs - this.#dueMs >= LATE_FROM_MS) this.#delays.push({ fromMs: this.#dueMs, untilMs: nowMs });
    this.#dueMs = Number.POSITIVE_INFINITY;
    while (nowMs - (this.#delays[0]?.untilMs ?? nowMs) > KEPT_MS) this.#delays.shift();
  }

  /** Within the last `forMs`. It includes a timer that is overdue, because a result may be handled before that timer runs. */
  sumMs(nowMs: number, forMs: number): number {
    const sinceMs = nowMs - forMs;
    let sumMs = Math.max(0, nowMs - Math.max(sinceMs, this.#dueMs));
    for (const { fromMs, untilMs } of this.#delays) sumMs += Math.max(0, untilMs - Math.max(sinceMs, fromMs));
    return sumMs;
  }
}
