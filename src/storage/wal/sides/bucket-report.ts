/** Metrics of the PUTs that write a WAL to a bucket, and one log line a minute while they fail. */
import type { Clock } from "../../../base/clock.ts";
import type { Trouble } from "../../../base/trouble.ts";
import type { Counter, Histogram, Logger, Metrics } from "../../../telemetry/telemetry.ts";

/** Why a PUT is sent. A "hedge" duplicates a slow request. A "retry" follows a failure, or a long time without a response. */
export type CopyReason = "first" | "hedge" | "retry";

const LATENCY_BUCKETS_SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
/** Retriable errors are logged only when PUTs have failed for this long without any success. */
const REPORT_AFTER_MS = 2_000;
const REPORT_EVERY_MS = 60_000;

export class BucketMeters {
  readonly puts: Readonly<Record<CopyReason, Counter>>;
  readonly failures: Counter;
  readonly bytes: Counter;
  readonly seconds: Histogram;

  constructor(metrics: Metrics) {
    const puts = (reason: CopyReason): Counter =>
      metrics.counter("weir_wal_bucket_puts_total", "PUT requests for objects of the WAL. weir_store_requests_total includes them.", {
        attempt: reason,
      });
    this.puts = { first: puts("first"), hedge: puts("hedge"), retry: puts("retry") };
    this.failures = metrics.counter("weir_wal_bucket_put_failures_total", "PUT requests for objects of the WAL that failed.");
    this.bytes = metrics.counter("weir_wal_bucket_bytes_total", "Bytes of the objects that the WAL has stored in a bucket.");
    this.seconds = metrics.histogram(
      "weir_wal_bucket_put_seconds",
      "Time from the first PUT of an object of the WAL until it is durable, with hedges and retries.",
      LATENCY_BUCKETS_SECONDS,
    );
  }
}

export class FailureReport {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #side: string;
  /** Tracks consecutive failed PUTs of WAL data: the time of the first failure, and the number of failures. A successful PUT clears it. */
  #failing: { readonly sinceMs: number; count: number } | undefined;
  #reportedMs = Number.NEGATIVE_INFINITY;
  #isReported = false;

  constructor(side: string, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#side = side;
    this.#clock = clock;
    this.#logger = logger;
  }

  noteFailure({ code, message, remedy, retryable }: Pick<Trouble, "code" | "message" | "remedy" | "retryable">): void {
    const nowMs = this.#clock.monotonicMs();
    this.#failing ??= { sinceMs: nowMs, count: 0 };
    this.#failing.count += 1;
    const failingMs = Math.round(nowMs - this.#failing.sinceMs);
    if ((retryable && failingMs < REPORT_AFTER_MS) || nowMs - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = nowMs;
    this.#isReported = true;
    const text = `the WAL cannot be written to ${this.#side}, and the writes are retried: ${message}`;
    const fields = { code, failingMs, failedRequests: this.#failing.count, remedy };
    if (retryable) this.#logger.warn("wal.bucket-failing", text, fields);
    else this.#logger.error("wal.bucket-failing", text, fields);
  }

  noteSuccess(): void {
    if (this.#failing !== undefined && this.#isReported) {
      const failingMs = Math.round(this.#clock.monotonicMs() - this.#failing.sinceMs);
      this.#logger.info("wal.bucket-recovered", `the WAL is written to ${this.#side} again`, { failingMs });
    }
    this.#failing = undefined;
    this.#isReported = false;
  }
}
