/** The metrics of the group coordinator. They are declared once, whatever the number of groups. */

import { GROUPS_TOPIC } from "../config/topics/topic-names.ts";
import { countUnreadable } from "../coordinator/unreadable-records.ts";
import type { Counter, Metrics, Series } from "../telemetry/telemetry.ts";
import type { GroupType } from "./group-types.ts";
import type { GroupLag } from "./offsets/group-lag.ts";

export interface GroupMetrics {
  readonly commits: Counter;
  readonly expiredOffsets: Counter;
  readonly rebalances: Counter;
  readonly completedRebalances: Counter;
  readonly zoneRebalances: Counter;
  readonly expiredMembers: Counter;
  readonly unreadableRecords: Counter;
}

export interface GroupCounts {
  countGroups(type: GroupType, state: string): number;
  countMembers(): number;
  countCrossing(): number;
  countOffsets(): number;
  countPending(): number;
  countLoading(): number;
  /** Yields the lag of each group in each partition. A metrics scrape reads at most LAG_SERIES_MAX of them. */
  readLags(): Iterable<GroupLag>;
}

/**
 * The maximum number of time series of a lag metric. A limit is needed because clients choose the label values, and each series adds some
 * microseconds to a scrape.
 */
export const LAG_SERIES_MAX = 5_000;

/** The message of the event `group.rebalanced`. */
export const REBALANCED = "the group has rebalanced, and all members have their assignments";

/** The gauges that count groups by state. There is one gauge for each type of group. */
const GROUP_GAUGES: readonly (readonly [type: GroupType, name: string, what: string, states: readonly string[]])[] = [
  ["classic", "weir_groups", "Classic groups", ["Empty", "PreparingRebalance", "CompletingRebalance", "Stable"]],
  ["consumer", "weir_consumer_groups", "Groups of the consumer protocol", ["Empty", "Assigning", "Reconciling", "Stable"]],
  ["share", "weir_share_groups", "Share groups", ["Empty", "Stable"]],
  ["streams", "weir_streams_groups", "Streams groups", ["Empty", "NotReady", "Assigning", "Reconciling", "Stable"]],
];

/** Declares the coordinator's metrics. If `hasLags` is false, the lag of each partition is left out, because `api/exporter/` exposes it. */
export function declareGroupMetrics(metrics: Metrics, counts: GroupCounts, hasLags = true): GroupMetrics {
  for (const [type, name, what, states] of GROUP_GAUGES) {
    for (const state of states)
      metrics.observedGauge(name, `${what} coordinated here, by state.`, () => counts.countGroups(type, state), { state });
  }
  metrics.observedGauge("weir_group_members", "Members of the groups coordinated here.", () => counts.countMembers());
  metrics.observedGauge(
    "weir_group_cross_zone_partitions",
    "Partitions that are assigned to a member in another zone than their leader, in the consumer, share and streams groups coordinated here.",
    () => counts.countCrossing(),
  );
  metrics.observedGauge("weir_group_offsets", "Committed offsets kept for the groups coordinated here.", () => counts.countOffsets());
  metrics.observedGauge("weir_group_offsets_pending", "Partitions whose committed offset waits for a transaction to end.", () =>
    counts.countPending(),
  );
  metrics.observedGauge("weir_group_partitions_loading", `Partitions of ${GROUPS_TOPIC} that are being read.`, () => counts.countLoading());
  if (hasLags) declareLags(metrics, counts);
  return {
    unreadableRecords: countUnreadable(metrics, GROUPS_TOPIC),
    commits: metrics.counter("weir_group_offset_commits_total", "Offsets committed by clients, also in transactions."),
    expiredOffsets: metrics.counter("weir_group_offsets_expired_total", "Committed offsets removed because their retention ended."),
    rebalances: metrics.counter("weir_group_rebalances_total", "Rebalances started, in groups of all types."),
    completedRebalances: metrics.counter(
      "weir_group_rebalances_completed_total",
      "Rebalances that ended with an assignment for each member, in groups of all types. Overlapping rebalances count once, and one that leaves its group empty does not count.",
    ),
    zoneRebalances: metrics.counter(
      "weir_group_zone_rebalances_total",
      "Rebalances started only to give members the partitions of their zone.",
    ),
    expiredMembers: metrics.counter(
      "weir_group_members_expired_total",
      "Members removed because they sent no heartbeat, JoinGroup or SyncGroup in time.",
    ),
  };
}

function declareLags(metrics: Metrics, counts: GroupCounts): void {
  metrics.observedSeries(
    "kafka_consumergroup_lag",
    "Records that a group can still read, from its committed offset to the partition's end. Deleted records do not count.",
    ["consumergroup", "topic", "partition"],
    () => lagSeries(counts.readLags()),
  );
  metrics.observedGauge("weir_group_lags_omitted", "Committed offsets whose lag is not exposed because there are too many.", () =>
    Math.max(0, counts.countOffsets() - LAG_SERIES_MAX),
  );
}

function* lagSeries(lags: Iterable<GroupLag>): Generator<Series> {
  let count = 0;
  for (const { groupId, topic, partition, lag } of lags) {
    if (++count > LAG_SERIES_MAX) return;
    yield { labels: { consumergroup: groupId, topic, partition: String(partition) }, value: lag };
  }
}
