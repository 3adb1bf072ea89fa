/**
 * Constructs the components that measure consumer lag, and that find open transactions which block consumers. It also declares two sets of
 * metrics that build on them: one for detected application problems (findings), and one that is compatible with kafka_exporter.
 */
import type { Applications } from "../api/applications/applications.ts";
import { declareExporterMetrics } from "../api/exporter/exporter-metrics.ts";
import { FindingMetrics } from "../api/findings/finding-metrics.ts";
import type { LagSources } from "../api/services.ts";
import { declareLagMetrics } from "../group/lag/lag-metrics.ts";
import { LagSampler } from "../group/lag/lag-sampler.ts";
import { OpenTransactions } from "../transaction/open-transactions.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";
import type { Cluster } from "./wire-cluster.ts";
import type { Coordinators } from "./wire-coordinators.ts";

/**
 * Constructs the measurement of consumer lag. Returns undefined if there is no HTTP server, as in the simulator. There, the sampler's
 * timers and requests would change the sequence of events that each random seed produces.
 */
export function wireLag(
  parts: ServingParts,
  { groups, transactions, shareState, shareOwners }: Coordinators,
  { admin }: Cluster,
  applications: Applications,
): (LagSources & { readonly findings: FindingMetrics }) | undefined {
  if (parts.world.startHttpServer === undefined) return undefined;
  const common = { ...toCommonOptions(parts), peers: parts.peers };
  const listShards = () => groups.listShards();
  const fetchers = applications.fetchPositions;
  const sampler = new LagSampler({ ...common, shareState, shareOwners, listShards, fetchers, history: groups.history });
  declareLagMetrics(common.metrics, sampler);
  if (parts.config.getBoolean("exporter.metrics.enable")) declareExporterMetrics(common.metrics, { ...common, admin, listShards, sampler });
  groups.getSampled = (topicId, partition) => sampler.getPartition(topicId, partition);
  const sources = { sampler, transactions: new OpenTransactions({ ...common, transactions }) };
  return { ...sources, findings: new FindingMetrics({ ...common, ...sources, applications, history: groups.history }) };
}
