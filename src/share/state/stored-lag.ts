/**
 * Exposes the lag of share groups as a metric. It is computed from the stored state, so it is known even if no member fetches. If a
 * partition's log is not open on this broker, its lag is measured to the end of its records in the bucket, as for consumer groups.
 */
import { subtractGaps } from "../../base/collections/offset-gaps.ts";
import { NO_START } from "../../coordinator/share-state-port.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { findGaps } from "../../partition/offset-gap.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { Metrics, Series } from "../../telemetry/telemetry.ts";
import type { StoredState } from "./stored-state.ts";

const MAX_SERIES = 5_000;
/** A metrics scrape computes the lag of at most this many share-partitions, because it does not yield to the event loop. */
const MAX_MEASURED = 50_000;
const HOUR_MS = 3_600_000;

export interface StoredLagOptions {
  readonly metrics: Metrics;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly partitions: Pick<PartitionRegistry, "find">;
}

export function exposeLag(options: StoredLagOptions, listStates: () => readonly StoredState[]): void {
  const help = `Records that a share group has not finished, at the broker that stores its state. At most ${MAX_SERIES} series, first those of the groups that were active last.`;
  options.metrics.observedSeries("weir_share_lag", help, ["group", "topic", "partition"], () => {
    const found = pickLatest(listStates()).flatMap((state) => {
      const series = measure(options, state);
      return series === undefined ? [] : [{ series, hour: Math.floor(state.writtenMs / HOUR_MS) }];
    });
    // Sort the groups by the hour of their last activity, newest first, and within an hour by lag. Sorting by lag alone would let abandoned
    // groups crowd out the running ones.
    found.sort((a, b) => b.hour - a.hour || b.series.value - a.series.value);
    return found.slice(0, MAX_SERIES).map(({ series }) => series);
  });
}

function pickLatest(states: readonly StoredState[]): readonly StoredState[] {
  if (states.length <= MAX_MEASURED) return states;
  const written = states.filter(({ writtenMs }) => writtenMs > 0).sort((a, b) => b.writtenMs - a.writtenMs);
  const unwritten = states.values().filter(({ writtenMs }) => writtenMs === 0);
  return [...written.slice(0, MAX_MEASURED), ...unwritten.take(Math.max(0, MAX_MEASURED - written.length))];
}

function measure({ metadata: { image }, partitions }: StoredLagOptions, { key, ranges }: StoredState): Series | undefined {
  const topic = image.getTopicById(key.topicId);
  const view = image.getPartition(key.topicId, key.partition);
  if (topic === undefined || view === undefined || ranges.startOffset === NO_START) return undefined;
  const log = partitions.find(key.topicId, key.partition);
  const endOffset = typeof log === "object" ? log.highWatermark : view.committedEndOffset;
  const lag = Math.max(0, Math.min(endOffset - ranges.startOffset - ranges.finishedCount, endOffset - view.logStartOffset));
  const value = subtractGaps(lag, Math.max(ranges.startOffset, view.logStartOffset), findGaps(log, view));
  return { labels: { group: key.groupId, topic: topic.name, partition: String(key.partition) }, value };
}
