/** Constructs the sources of the console's live statistics. */

import type { LagSources } from "../api/services.ts";
import { LagHistory } from "../api/stats/lag-history.ts";
import { OwnershipLog } from "../api/stats/ownership-log.ts";
import { RejectedWrites } from "../api/stats/rejected-writes.ts";
import { StatsSampler } from "../api/stats/stats-sampler.ts";
import type { StatsSources } from "../api/stats/stats-sources.ts";
import type { GroupCoordinator } from "../group/group-coordinator.ts";
import type { RecoveredOpening } from "../partition/opening/recovered-opening.ts";
import { PartitionFaults } from "../partition/partition-faults.ts";
import { toText } from "../protocol/causes/conditions.ts";
import { produceApi } from "../protocol/messages/produce.ts";
import type { VitalFields } from "../protocol/stats-report.ts";
import { LATENCY_BUCKETS_SECONDS } from "../server/dispatcher.ts";
import { WAL_BLOCK_BYTES } from "../storage/wal/wal-device.ts";
import type { ServingParts } from "./parts.ts";
import type { Cluster } from "./wire-cluster.ts";
import type { HttpStatus } from "./wire-http.ts";

/**
 * Constructs the console's live statistics. Returns undefined if there is no HTTP server, as in the simulator. Nobody could read them
 * there, and the sampler's timers would change the sequence of events that each random seed produces.
 */
export function wireStats(
  { world, metadata, owned, server, recovered, clientState }: ServingParts & { readonly recovered: Pick<RecoveredOpening, "left"> },
  cluster: Cluster,
  status: HttpStatus,
  groups: GroupCoordinator,
  lag: LagSources | undefined,
): StatsSources | undefined {
  if (world.startHttpServer === undefined) return undefined;
  const { wal, storage, ownership, partitions, handOver } = owned;
  const lagHistory = new LagHistory({ clock: world.clock, hasTopic: (topicId) => metadata.image.getTopicById(topicId) !== undefined });
  lag?.sampler.onSample((lags, atMs) => lagHistory.record(lags, atMs));
  if (lag !== undefined) lag.sampler.onSkipped = (groupId) => lagHistory.drop(groupId);
  groups.onGroupDeleted = (groupId) => lagHistory.forget(groupId);
  return {
    lagHistory,
    faults: new PartitionFaults({ ...world, partitions }),
    rejectedWrites: new RejectedWrites(world.clock, (name) => metadata.image.getTopic(name)?.topicId),
    sampler: new StatsSampler({
      clock: world.clock,
      onBug: world.onBug,
      flows: partitions.flows,
      getTopic: (topicId) => metadata.image.getTopicById(topicId),
      latencyBuckets: LATENCY_BUCKETS_SECONDS.length + 1,
      countLatencies: () => server.countLatencies(produceApi.key),
    }),
    ownershipLog: new OwnershipLog({ clock: world.clock, metadata, ownership }),
    getVitals: () => ({
      version: world.version,
      commit: world.commit,
      ...describeStatus(status),
      recovered: { unopened: recovered.left.count, held: storage.heldStreamCount },
      connections: server.countClients(),
      clientState: clientState.report(),
      walUsedBytes: wal.usedBlocks * WAL_BLOCK_BYTES,
      walCapacityBytes: wal.capacityBlocks * WAL_BLOCK_BYTES,
      latencyBoundsMs: LATENCY_BUCKETS_SECONDS.map((seconds) => seconds * 1000),
    }),
    getTailBytes: (id) => storage.getWaitingBytes([id]),
    listHandOvers: () => handOver.notes,
    listRequestedMoves: () => cluster.moves.list(),
  };
}

function describeStatus(status: HttpStatus): Pick<VitalFields, "problems" | "isReady" | "warnings" | "conditions"> {
  const reasons = status.getReadinessProblems();
  const [problems, warnings] = [[...reasons, ...status.getImpairments()], status.getWarnings()];
  return {
    problems: problems.map(toText),
    isReady: reasons.length === 0,
    warnings: warnings.map(toText),
    conditions: { problems, warnings },
  };
}
