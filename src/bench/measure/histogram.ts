/** Counts latencies in constant memory. A percentile is at most 1.1 % off, and the maximum is exact. */
import type { Percentiles } from "../bench-result.ts";

const BUCKETS_PER_DOUBLING = 32;
/** The buckets cover 1/32 ms to about 4.7 hours. */
const LEAST_LOG2 = -5;
const BUCKETS = (24 - LEAST_LOG2) * BUCKETS_PER_DOUBLING;

export class Histogram {
  count = 0;
  #maxMs = 0;
  readonly #counts = new Float64Array(BUCKETS);

  add(latencyMs: number): void {
    const bucket = Math.floor((Math.log2(Math.max(latencyMs, 2 ** LEAST_LOG2)) - LEAST_LOG2) * BUCKETS_PER_DOUBLING);
    this.#counts[Math.min(bucket, BUCKETS - 1)]!++;
    this.count++;
    if (latencyMs > this.#maxMs) this.#maxMs = latencyMs;
  }

  addAll(other: Histogram): void {
    for (let bucket = 0; bucket < BUCKETS; bucket++) this.#counts[bucket]! += other.#counts[bucket]!;
    this.count += other.count;
    this.#maxMs = Math.max(this.#maxMs, other.#maxMs);
  }

  /** Returns null if the histogram is empty. */
  getPercentiles(): Percentiles | null {
    if (this.count === 0) return null;
    const find = (share: number): number => round(this.#find(share));
    return { p50: find(0.5), p90: find(0.9), p99: find(0.99), p999: find(0.999), max: round(this.#maxMs) };
  }

  #find(share: number): number {
    let [bucket, left] = [0, Math.ceil(share * this.count)];
    for (; left > this.#counts[bucket]!; bucket++) left -= this.#counts[bucket]!;
    return Math.min(this.#maxMs, 2 ** ((bucket + 0.5) / BUCKETS_PER_DOUBLING + LEAST_LOG2));
  }
}

const round = (ms: number): number => Math.round(ms * 100) / 100;
