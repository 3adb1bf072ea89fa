/**
 * Adds the kinds without a memory budget to the broker's report of the state that it keeps for clients. The tracked applications and the
 * time series of consumer lag are limited by count. So are fetch sessions, but the Fetch handler reports those. The state that partitions
 * need for correct responses is never rejected or dropped, and is only reported.
 */
import { MAX_APPLICATIONS } from "../api/applications/applications.ts";
import type { LagSources } from "../api/services.ts";
import type { Config } from "../config/config.ts";
import { deriveAbortedLimit } from "../config/limits.ts";
import { LAG_SERIES_MAX } from "../group/group-metrics.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { ServingParts } from "./parts.ts";

export function observeClientState(parts: ServingParts, lag: LagSources | undefined): void {
  const { clientState, server } = parts;
  observePartitionState(parts, parts.owned.partitions);
  clientState.observe("applications", {
    read: () => ({ items: server.applications.size, limitItems: MAX_APPLICATIONS }),
    listOwners: () =>
      server.applications.list().map(({ principal, clientId, addresses }) => {
        const host = addresses.length === 1 ? addresses[0]! : "*";
        return [{ principal: principal ?? "", clientId: clientId ?? "", host }, 1];
      }),
  });
  if (lag === undefined) return;
  const { sampler } = lag;
  clientState.observe("lag_series", { read: () => ({ items: sampler.lags.length + sampler.skippedCount, limitItems: LAG_SERIES_MAX }) });
}

interface ReportParts extends Pick<ServingParts, "clientState"> {
  readonly config: Pick<Config, "memoryBytes">;
  readonly metadata: Pick<ClusterMetadata, "image">;
}

export function observePartitionState({ clientState, config, metadata }: ReportParts, partitions: PartitionRegistry): void {
  const { abortedTransactions, leaderEpochs, verifications } = partitions.tallies;
  clientState.observe("aborted_transactions", {
    read: () => ({ ...abortedTransactions, limitItems: deriveAbortedLimit(config.memoryBytes) }),
    findTopic: () => {
      const counts = new Map<string, number>();
      for (const { topicId, aborted } of partitions.listOpen()) counts.set(topicId, (counts.get(topicId) ?? 0) + aborted.size);
      const [topicId, items] = counts.entries().reduce((most, each) => (each[1] > most[1] ? each : most), ["", 0]);
      const name = metadata.image.getTopicById(topicId)?.name;
      return name === undefined ? undefined : { name, items };
    },
  });
  clientState.observe("leader_epochs", { read: () => ({ ...leaderEpochs }) });
  clientState.observe("transaction_verifications", { read: () => ({ ...verifications }) });
}
