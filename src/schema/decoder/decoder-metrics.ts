/** The metrics of the decoder. They appear at its first use. The checker shares the counters. */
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
    metrics.observedGauge("weir_decoder_waiting_bytes", "Schemas and records of the jobs that wait for the decoder", () => queue.bytes);
  }
  return {
    jobSeconds: metrics.histogram(
      "weir_decoder_job_seconds",
      "Time from a call of the decoder to its result, with the wait",
      [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60],
    ),
    starts: metrics.counter("weir_decoder_starts_total", "Starts of the decoder process and of the checker process"),
    tooCostly: metrics.counter("weir_decoder_limits_exceeded_total", "Schemas and records that have exceeded the decoder's time or memory"),
    unavailable: metrics.counter("weir_decoder_unavailable_total", "Jobs that failed because the decoder was overloaded or did not run"),
  };
}
