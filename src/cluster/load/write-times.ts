/**
 * Computes a percentile of the latency of recent writes from a histogram. With four buckets for each doubling of the latency, the result is
 * accurate to about 20 %.
 */

const BUCKETS_PER_DOUBLING = 4;
/** The number of histogram buckets. The last one ends above a minute. */
const BUCKET_COUNT = 65;

export interface Percentile {
  /** Write latencies are collected in one histogram per measuring period. The percentile covers this many of the latest periods. */
  readonly periods: number;
  readonly leastWrites: number;
  /** Defines the percentile. Given `total` writes, it returns how many of the slowest lie above it. */
  readonly countSlower: (total: number) => number;
}

/**
 * The p99 of the write latency over five measuring periods. The slowest write is always ignored, so that a single hiccup cannot determine
 * the result.
 */
export const P99_OF_FIVE_PERIODS: Percentile = { periods: 5, leastWrites: 10, countSlower: (total) => Math.ceil(total / 100) };
export const MEDIAN_OF_A_PERIOD: Percentile = { periods: 1, leastWrites: 1, countSlower: (total) => total >> 1 };

export class WriteTimes {
  readonly #percentile: Percentile;
  /** One histogram of write latencies for each period, the newest last. */
  readonly #periods = [new Uint32Array(BUCKET_COUNT)];

  constructor(percentile: Percentile) {
    this.#percentile = percentile;
  }

  note(tookMs: number): void {
    const bucket = Math.ceil(Math.log2(Math.max(1, tookMs)) * BUCKETS_PER_DOUBLING);
    this.#periods.at(-1)![Math.min(bucket, BUCKET_COUNT - 1)]!++;
  }

  /**
   * Ends the current measuring period, and starts the next. Returns the latency percentile in ms, or undefined if there were too few
   * writes.
   */
  endPeriod(): number | undefined {
    const { periods, leastWrites, countSlower } = this.#percentile;
    const counts = Array.from({ length: BUCKET_COUNT }, (_, bucket) => this.#periods.reduce((sum, period) => sum + period[bucket]!, 0));
    if (this.#periods.push(new Uint32Array(BUCKET_COUNT)) > periods) this.#periods.shift();
    const total = counts.reduce((sum, count) => sum + count, 0);
    if (total < leastWrites) return undefined;
    let slower = countSlower(total);
    const bucket = counts.findLastIndex((count) => {
      slower -= count;
      return slower < 0;
    });
    return Math.round(2 ** (bucket / BUCKETS_PER_DOUBLING));
  }
}
