/**
 * Computes the combined rate limit, in bytes a second, for the reads and writes of merging and log compaction. If `merge.bytes.per.second`
 * is set, it is the limit. Otherwise the limit is the setting's default, plus the traffic needed to merge and compact the broker's recent
 * uploads. That leaves the whole default rate for other work: a backlog, merging merged objects again, and freeing the space of deleted
 * records.
 */
import type { Clock } from "../base/clock.ts";
import type { Config } from "../config/config.ts";
import type { Metrics } from "../telemetry/telemetry.ts";

export interface MergeLimitOptions {
  readonly config: Pick<Config, "getNumber" | "isSet">;
  readonly clock: Clock;
  readonly metrics: Metrics;
  /** Returns the total size of the segment objects that this broker has uploaded since it started. */
  readonly getUploadedBytes: () => number;
}

/**
 * The bytes of background traffic that each uploaded byte causes. Merging causes 2 (one read and one write), and log compaction about 4.
 */
const MOVED_PER_UPLOADED_BYTE = 2 + 4;
/**
 * The time constant of the upload rate's exponential moving average. The rate limit for merging is derived from that average. Merging looks
 * for work only periodically, and this time spans several such checks. So the limit is still high when a burst of uploads is merged.
 */
const AVERAGE_MS = 300_000;

export class MergeLimit {
  readonly #options: MergeLimitOptions;
  #uploadedBytesPerSecond = 0;
  #seenBytes: number;
  #seenMs: number;

  constructor(options: MergeLimitOptions) {
    this.#options = options;
    this.#seenBytes = options.getUploadedBytes();
    this.#seenMs = options.clock.monotonicMs();
    options.metrics.observedGauge(
      "weir_merge_limit_bytes_per_second",
      "What merging and log compaction may read and write together. It follows the uploads unless merge.bytes.per.second is set.",
      () => this.getBytesPerSecond(),
    );
  }

  getBytesPerSecond(): number {
    const { config } = this.#options;
    const bytesPerSecond = config.getNumber("merge.bytes.per.second");
    if (config.isSet("merge.bytes.per.second")) return bytesPerSecond;
    this.#updateAverage();
    return Math.round(bytesPerSecond / config.getNumber("machine.brokers") + MOVED_PER_UPLOADED_BYTE * this.#uploadedBytesPerSecond);
  }

  /** Updates the moving average of the upload rate. The bytes since the last call count as if they had arrived at an even rate. */
  #updateAverage(): void {
    const { clock, getUploadedBytes } = this.#options;
    const [nowMs, bytes] = [clock.monotonicMs(), getUploadedBytes()];
    const elapsedMs = nowMs - this.#seenMs;
    if (elapsedMs <= 0) return;
    const bytesPerSecond = (1000 * (bytes - this.#seenBytes)) / elapsedMs;
    this.#uploadedBytesPerSecond += -Math.expm1(-elapsedMs / AVERAGE_MS) * (bytesPerSecond - this.#uploadedBytesPerSecond);
    this.#seenBytes = bytes;
    this.#seenMs = nowMs;
  }
}
