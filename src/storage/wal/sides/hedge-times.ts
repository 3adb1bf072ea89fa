/**
 * Decides when a slow PUT of the WAL is sent a second time (hedged): after the p95 of recent objects of a similar size.
 *
 * An object that was hedged counts with the time until its first success. That is still above the p95, so hedges do not move it.
 * A run of objects above the longest time counts once. Otherwise a slow second of the bucket would delay the hedges of the next 200 objects.
 */

/** Also the time until enough objects are known. */
const LONGEST_MS = 250;
const RECENT_OBJECTS = 200;
/** The recent times are sorted once for so many objects. */
const SORT_EVERY = 20;
const SIZE_CLASSES_BYTES = [128 * 1024, 1024 * 1024, Number.POSITIVE_INFINITY];

export class HedgeTimes {
  readonly #classes = SIZE_CLASSES_BYTES.map((maxBytes) => ({
    maxBytes,
    recentMs: new Float32Array(RECENT_OBJECTS),
    count: 0,
    hedgeMs: LONGEST_MS,
  }));
  #wasSlow = false;

  /** Whole milliseconds, and more than the p95, so that a store with a constant latency gets no hedges. */
  getMs(bytes: number): number {
    return this.#getClass(bytes).hedgeMs;
  }

  note(bytes: number, tookMs: number): void {
    const isInSlowRun = this.#wasSlow && tookMs > LONGEST_MS;
    this.#wasSlow = tookMs > LONGEST_MS;
    if (isInSlowRun) return;
    const known = this.#getClass(bytes);
    known.recentMs[known.count % RECENT_OBJECTS] = tookMs;
    known.count += 1;
    if (known.count % SORT_EVERY !== 0) return;
    const sorted = known.recentMs.slice(0, known.count).sort();
    known.hedgeMs = Math.min(LONGEST_MS, Math.floor(sorted[Math.ceil(0.95 * sorted.length) - 1]!) + 1);
  }

  #getClass(bytes: number) {
    return this.#classes.find(({ maxBytes }) => bytes <= maxBytes)!;
  }
}
