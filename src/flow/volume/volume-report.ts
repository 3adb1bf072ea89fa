/** Tells the operator how much of the volume is used, and when it limits the broker: metrics, two log events and a warning. */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { countOperations, type Rates } from "./allowance.ts";
import type { Throttling } from "./throttle-detector.ts";
import type { VolumeLimit } from "./volume-limit.ts";

/**
 * The metric `weir_wal_volume_limited` stays at 1 for this long after the volume last limited the broker, so a scrape every 30 s misses no
 * case.
 */
const LIMITED_MS = 30_000;
/**
 * The broker warns when its WAL's volume hits an IOPS or throughput limit. The warning ends this long after the limit was last hit. That is
 * longer than the 4 s for which the broker slows down on purpose to test a limit.
 */
const WARNED_MS = 5_000;

export const VOLUME_REMEDY = "give the volume more IOPS or throughput, or spread the load over more brokers";

export interface VolumeReportOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly operations: VolumeLimit;
  readonly bytes: VolumeLimit;
}

/** The volume's metrics for one direction, either reads or writes: operations, bytes, and the time that they were delayed. */
export class DirectionMeters {
  readonly #operations: Counter;
  readonly #bytes: Counter;
  readonly #delayedSeconds: Counter;

  constructor(metrics: Metrics, direction: "read" | "write") {
    const labels = { direction };
    this.#operations = metrics.counter(
      "weir_wal_volume_operations_total",
      "Operations on the WAL's volume as EBS counts them: one for each 256 KiB of a request",
      labels,
    );
    this.#bytes = metrics.counter("weir_wal_volume_bytes_total", "Bytes read from and written to the WAL's volume", labels);
    this.#delayedSeconds = metrics.counter(
      "weir_wal_volume_paced_seconds_total",
      "Time that commits and reads were held back to keep the volume below its limits",
      labels,
    );
  }

  count(bytes: number, waitedMs: number): void {
    this.#operations.add(countOperations(bytes));
    this.#bytes.add(bytes);
    if (waitedMs > 0) this.#delayedSeconds.add(waitedMs / 1000);
  }
}

export class VolumeReport {
  readonly reads: DirectionMeters;
  readonly writes: DirectionMeters;
  readonly stalledSeconds: Counter;
  readonly #options: VolumeReportOptions;
  /**
   * This timer is set while the IOPS or throughput limit of the WAL's volume slows the broker down. When it fires, the broker logs that the
   * volume is fast enough again.
   */
  #relief: TimerHandle | undefined;
  #lastSignMs = Number.NEGATIVE_INFINITY;

  constructor(options: VolumeReportOptions) {
    const { metrics, operations, bytes } = options;
    this.#options = options;
    this.reads = new DirectionMeters(metrics, "read");
    this.writes = new DirectionMeters(metrics, "write");
    this.stalledSeconds = metrics.counter("weir_wal_volume_stalled_seconds_total", "Time in which the WAL's volume throttled writes");
    metrics.observedGauge("weir_wal_volume_limited", "1 if the WAL's volume has limited the broker in the last 30 s", () =>
      this.#relief === undefined ? 0 : 1,
    );
    metrics.observedGauge(
      "weir_wal_volume_limit_iops",
      "Operations a second that the WAL's volume allows, as stated or measured; 0 when unknown",
      () => Math.round(operations.known ?? 0),
    );
    metrics.observedGauge(
      "weir_wal_volume_limit_bytes_per_second",
      "Throughput that the WAL's volume allows, as stated or measured; 0 when unknown",
      () => Math.round(bytes.known ?? 0),
    );
  }

  get isLimiting(): boolean {
    return this.#options.clock.monotonicMs() - this.#lastSignMs < WARNED_MS;
  }

  noteThrottled({ delivered, stalledShare }: Throttling): void {
    const what = `writes to the WAL's volume stall for ${Math.round(stalledShare * 100)} % of the time`;
    this.#noteLimited(
      "stalls",
      delivered,
      what,
      `${VOLUME_REMEDY}; if its limits are higher, look for other load on the volume and the CPU`,
    );
  }

  /** Reports that the broker's reads and writes have reached the known IOPS or throughput limit of the WAL's volume. */
  noteExhausted(used: Rates): void {
    this.#noteLimited("limit", used, "the WAL's volume is used up to its limit", VOLUME_REMEDY);
  }

  close(): void {
    this.#relief?.cancel();
  }

  #noteLimited(cause: string, used: Rates, what: string, remedy: string): void {
    const { clock, logger } = this.#options;
    this.#lastSignMs = clock.monotonicMs();
    if (this.#relief === undefined) {
      const [iops, bytesPerSecond] = [Math.round(used.operations), Math.round(used.bytes)];
      const message = `${what}, at ${iops} IOPS and ${(bytesPerSecond / 1e6).toFixed(1)} MB/s; ${remedy}`;
      logger.warn("wal.volume-limited", message, { cause, iops, bytesPerSecond });
    }
    this.#relief?.cancel();
    this.#relief = clock.schedule(LIMITED_MS, () => {
      this.#relief = undefined;
      logger.info("wal.volume-sufficient", `the WAL's volume has not limited the broker for ${LIMITED_MS / 1000} s`);
    });
  }
}
