/**
 * Adds the failed connectors to the cluster's health. The page requests them separately, so that a slow Connect worker does not delay the
 * other stats.
 */

import type { Attention } from "../../../client/admin/result-schemas.ts";
import type { ClusterOverview } from "../../api/cluster/cluster-schemas.ts";
import type { ConnectorList, ConnectorRow } from "../../api/connect/connect-schemas.ts";
import { formatCount, useApi } from "../kit/kit.ts";
import { Health } from "./health.tsx";

const REFRESH_MS = 15_000;

function toAttention({ name, state, failedTasks }: ConnectorRow): Attention[] {
  if (state !== "FAILED" && failedTasks === 0) return [];
  const fault = state === "FAILED" ? "has failed" : `has ${formatCount(failedTasks, "failed task")}`;
  const remedy = "Kafka Connect does not restart it. Fix the cause of its error, and restart it.";
  return [{ severity: "warning", code: "connector-failed", message: `Connector ${name} ${fault}.`, remedy, broker: null }];
}

export function HealthWithConnectors({ cluster }: { cluster: ClusterOverview }) {
  // The API lists failed connectors first, so one page is enough.
  const { data } = useApi<ConnectorList>("/connectors", { refreshMs: REFRESH_MS });
  const failed = data?.items.flatMap(toAttention) ?? [];
  const notes = cluster.attention.filter(({ severity }) => severity === "info");
  const problems = cluster.attention.filter(({ severity }) => severity !== "info");
  const health: ClusterOverview["health"] =
    failed.length > 0 && cluster.health.status === "healthy"
      ? { ...cluster.health, headline: "The brokers are healthy, but a connector needs attention" }
      : cluster.health;
  return <Health cluster={{ ...cluster, health, attention: [...problems, ...failed, ...notes] }} />;
}
