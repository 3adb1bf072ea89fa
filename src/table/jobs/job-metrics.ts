/** The metrics of the conversion and merge jobs that this broker runs for Iceberg tables. They are registered only once a table exists. */
import type { Metrics } from "../../telemetry/telemetry.ts";

export type JobMetrics = ReturnType<typeof declareJobMetrics>;

export function declareJobMetrics(metrics: Metrics, countWaiting: () => number, countWorkers: () => number) {
  metrics.observedGauge("weir_table_waiting_jobs", "Jobs of Iceberg tables that wait for a worker or for another broker.", countWaiting);
  metrics.observedGauge("weir_table_workers", "Worker processes for Iceberg tables, busy or idle.", countWorkers);
  const countJobs = (kind: string) => {
    const count = (outcome: string) =>
      metrics.counter("weir_table_jobs_total", "Conversions and merges for Iceberg tables that this broker has run.", { kind, outcome });
    return { done: count("done"), failed: count("failed"), cancelled: count("cancelled") };
  };
  return {
    jobs: { convert: countJobs("convert"), merge: countJobs("merge") },
    bytes: metrics.counter("weir_table_converted_bytes_total", "Stored bytes of the batches that were converted for Iceberg tables."),
    rows: metrics.counter("weir_table_converted_rows_total", "Records converted to Iceberg rows, including error rows."),
    errorRows: metrics.counter("weir_table_converted_error_rows_total", "Undecodable records converted to Iceberg error rows."),
    starts: metrics.counter("weir_table_worker_starts_total", "Starts of worker processes for Iceberg tables."),
    failures: metrics.counter(
      "weir_table_worker_failures_total",
      "Jobs for Iceberg tables whose worker process exceeded a limit, exited, or sent an invalid response.",
    ),
  };
}
