/**
 * Computes each topic's number of records and its cleanup policy, for lists of topics. That takes one request to each broker, and no broker
 * has to open a partition for it.
 */

import { groupInSlices } from "../../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../../base/time-slices.ts";
import type { StatsReport } from "../../../protocol/stats-report.ts";

export interface TopicSummary {
  /**
   * The topic's number of records. It is computed from offsets, so it includes transaction markers and records that compaction has removed.
   * It is null if a leader has not reported.
   */
  readonly records: bigint | null;
  /** The topic's `cleanup.policy`. It is null if the user lacks DESCRIBE_CONFIGS, or if no broker has reported it. */
  readonly cleanupPolicy: string | null;
}

/**
 * Adds up the brokers' statistics by topic, and returns a function that looks up a topic's summary. `reports` must have one report for each
 * broker, requested with `hasSummaries`.
 */
export async function sumTopics(
  slices: TimeSlices,
  reports: Iterable<StatsReport>,
): Promise<(name: string, partitions: number) => TopicSummary> {
  const all = Iterator.from(reports).flatMap(({ summaries = [] }) => summaries);
  const byName = await groupInSlices(slices, all, ({ name }) => name);
  return (name, partitions) => {
    const shares = byName.get(name) ?? [];
    // The record count is used only if the reports cover exactly the topic's number of partitions. A partition that is moving between
    // brokers can be reported twice, or not at all.
    const isComplete = shares.reduce((sum, share) => sum + share.partitions, 0) === partitions;
    return {
      records: isComplete ? shares.reduce((sum, share) => sum + BigInt(share.records), 0n) : null,
      cleanupPolicy: shares[0]?.cleanupPolicy ?? null,
    };
  };
}
