/** Constructs what measures the lag of groups, what finds the open transactions that cause it, and kafka_exporter's metrics. */
import { declareExporterMetrics } from "../api/exporter/exporter-metrics.ts";
import type { LagSources } from "../api/services.ts";
import type { FetcherSource } from "../group/lag/fetch-probes.ts";
import { declareLagMetrics } from "../group/lag/lag-metrics.ts";
import { LagSampler } from "../group/lag/lag-sampler.ts";
import { OpenTransactions } from "../transaction/open-transactions.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";
import type { Cluster } from "./wire-cluster.ts";
import type { Coordinators } from "./wire-coordinators.ts";

/**
 * Returns undefined if there is no HTTP server, as in the simulator. The lag sampler's timers and calls would change the run of each
 * simulator seed.
 */
export function wireLag(
  parts: ServingParts,
  { groups, transactions, shareState, shareOwners }: Coordinators,
  { admin }: Cluster,
  fetchers: FetcherSource,
): LagSources | undefined {
  if (parts.world.startHttpServer === undefined) return undefined;
  const common = { ...toCommonOptions(parts), peers: parts.peers };
  const listShards = () => groups.listShards();
  const sampler = new LagSampler({ ...common, shareState, shareOwners, listShards, fetchers, history: groups.history });
  declareLagMetrics(common.metrics, sampler);
  if (parts.config.getBoolean("exporter.metrics.enable")) declareExporterMetrics(common.metrics, { ...common, admin, listShards, sampler });
  groups.getSampled = (topicId, partition) => sampler.getPartition(topicId, partition);
  return { sampler, transactions: new OpenTransactions({ ...common, transactions }) };
}
