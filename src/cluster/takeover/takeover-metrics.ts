/** The metrics of the failovers (takeovers) of other brokers that this broker has run. */
import type { Counter, Histogram, Metrics } from "../../telemetry/telemetry.ts";

const DURATION_BUCKETS = [0.1, 0.25, 0.5, 1, 2, 5, 10, 30, 60];

export class TakeoverMetrics {
  readonly #takeovers: Counter;
  readonly #attempts: Readonly<Record<"done" | "overtaken" | "failed", Counter>>;
  readonly #seconds: Histogram;

  constructor(metrics: Metrics) {
    this.#takeovers = metrics.counter("weir_takeovers_total", "Failed brokers whose failover this broker has completed.");
    const count = (outcome: string): Counter =>
      metrics.counter(
        "weir_takeover_attempts_total",
        "Failovers (takeovers) that this broker has begun: done, failed, or overtaken because the broker is alive or another failover was first.",
        { outcome },
      );
    this.#attempts = { done: count("done"), overtaken: count("overtaken"), failed: count("failed") };
    this.#seconds = metrics.histogram(
      "weir_takeover_seconds",
      "Time from the start of a failover (takeover) to its successful end.",
      DURATION_BUCKETS,
    );
  }

  noteDone(tookMs: number): void {
    this.#takeovers.add(1);
    this.#attempts.done.add(1);
    this.#seconds.observe(tookMs / 1000);
  }

  noteOvertaken(): void {
    this.#attempts.overtaken.add(1);
  }

  noteFailed(): void {
    this.#attempts.failed.add(1);
  }
}
