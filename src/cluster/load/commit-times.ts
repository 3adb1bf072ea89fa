/** The 99th percentile of the time that recent commits of the WAL took, to within a fifth. */

const BUCKETS_PER_DOUBLING = 4;
/** The last one ends above a minute. */
const BUCKET_COUNT = 65;
const WINDOW_PERIODS = 5;
const MIN_COMMITS = 10;

export class CommitTimes {
  /** The newest period is last. */
  readonly #periods = [new Uint32Array(BUCKET_COUNT)];

  note(tookMs: number): void {
    const bucket = Math.ceil(Math.log2(Math.max(1, tookMs)) * BUCKETS_PER_DOUBLING);
    this.#periods.at(-1)![Math.min(bucket, BUCKET_COUNT - 1)]!++;
  }

  /** Begins the next period. Returns the percentile of the last WINDOW_PERIODS, or undefined if they have few commits. */
  endPeriod(): number | undefined {
    const counts = Array.from({ length: BUCKET_COUNT }, (_, bucket) => this.#periods.reduce((sum, period) => sum + period[bucket]!, 0));
    if (this.#periods.push(new Uint32Array(BUCKET_COUNT)) > WINDOW_PERIODS) this.#periods.shift();
    const total = counts.reduce((sum, count) => sum + count, 0);
    if (total < MIN_COMMITS) return undefined;
    // At least one is left out, so that a single hiccup does not decide.
    let slower = Math.ceil(total / 100);
    const bucket = counts.findLastIndex((count) => {
      slower -= count;
      return slower < 0;
    });
    return Math.round(2 ** (bucket / BUCKETS_PER_DOUBLING));
  }
}
