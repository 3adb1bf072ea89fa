/**
 * Decides when a slow PUT of the WAL is sent a second time (hedged). That is after the p95 latency of recent objects of a similar size.
 *
 * For an object that was sent twice, the measured latency ends at the first successful response. It is still above the p95, so hedging does
 * not lower the p95. Consecutive objects that are slower than LONGEST_MS count as one sample. Otherwise one slow second of the bucket would
 * delay the hedges of the next 200 objects.
 */

/**
 * A PUT of WAL data is sent a second time if it has had no response for a while. That wait depends on measured latencies, and this constant
 * is its upper limit. The constant is also used as the wait while fewer than 20 PUTs of a similar size have been measured.
 */
const LONGEST_MS = 250;
const RECENT_OBJECTS = 200;
/** The p95 latency of the PUTs of WAL data is recomputed each time this many more PUTs of a similar size have been measured. */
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

  /**
   * Returns how many milliseconds to wait for a PUT of WAL data before sending a duplicate. The wait is just above the p95 latency of
   * recent PUTs of a similar size, and at most 250 ms. Being above the p95 avoids duplicates when every PUT takes equally long.
   */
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
