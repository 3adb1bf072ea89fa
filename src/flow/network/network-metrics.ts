/** Prometheus metrics of how this process divides its network bandwidth among object store requests, by priority. */

import type { Metrics } from "../../telemetry/telemetry.ts";
import { type Bandwidth, QUEUES } from "./bandwidth.ts";

export function declareNetworkMetrics(metrics: Metrics, bandwidth: Bandwidth): void {
  const fullHelp =
    "1 while the bytes of producers queue in the network. Merging, log compaction, tables and backfills are then slowed down.";
  metrics.observedGauge("weir_network_full", fullHelp, () => Number(bandwidth.isFull));
  const windowHelp = "Bytes of object store requests that may be in flight. The limit adapts to recent throughput.";
  metrics.observedGauge("weir_network_window_bytes", windowHelp, () => Math.round(bandwidth.wal.bytes), { priority: "wal" });
  for (const priority of QUEUES) {
    const queue = bandwidth[priority];
    metrics.observedGauge("weir_network_window_bytes", windowHelp, () => Math.round(queue.window.bytes), { priority });
    metrics.observedGauge(
      "weir_network_waiting_requests",
      "Object store requests that are queued for network bandwidth.",
      () => queue.waitingCount,
      {
        priority,
      },
    );
  }
}
