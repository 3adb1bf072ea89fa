/**
 * The metrics of the schema decoder, the child process that parses schemas. They are registered when the decoder is first used. The process
 * that validates produced records adds to the same counters.
 */
import type { Metrics } from "../../telemetry/telemetry.ts";

export type DecoderMetrics = ReturnType<typeof declareDecoderMetrics>;

export function declareDecoderMetrics(
  metrics: Pick<Metrics, "counter" | "histogram" | "observedGauge">,
  queue: { readonly length: number; readonly bytes: number } | undefined,
) {
  if (queue !== undefined) {
    metrics.observedGauge(
      "weir_decoder_waiting_jobs",
      "Jobs that wait for the process that parses schemas and records",
      () => queue.length,
    );
    metrics.observedGauge("weir_decoder_waiting_bytes", "Bytes of the jobs that wait for the schema decoder", () => queue.bytes);
  }
  return {
    jobSeconds: metrics.histogram(
      "weir_decoder_job_seconds",
      "Time from a call of the schema decoder to its result, including the wait in its queue",
      [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60],
    ),
    starts: metrics.counter("weir_decoder_starts_total", "Starts of the child processes that parse schemas and check produced values"),
    tooCostly: metrics.counter("weir_decoder_limits_exceeded_total", "Schemas and records over the decoder's time or memory limit"),
    unavailable: metrics.counter("weir_decoder_unavailable_total", "Jobs that failed because the schema decoder was overloaded or down"),
  };
}
