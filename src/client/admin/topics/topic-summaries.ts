/** The number of records and the cleanup policy of topics, for their lists. It takes one request to each broker, and opens no partition. */

import { groupInSlices } from "../../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../../base/time-slices.ts";
import type { StatsReport } from "../../../protocol/stats-report.ts";

export interface TopicSummary {
  /** Counted by offsets, so compacted records and the markers of transactions count. Null: a leader has not reported. */
  readonly records: bigint | null;
  /** Null if the user lacks DESCRIBE_CONFIGS, or no broker has reported it. */
  readonly cleanupPolicy: string | null;
}

/** `reports` has one report for each broker, requested with `hasSummaries`. */
export async function sumTopics(
  slices: TimeSlices,
  reports: Iterable<StatsReport>,
): Promise<(name: string, partitions: number) => TopicSummary> {
  const all = Iterator.from(reports).flatMap(({ summaries = [] }) => summaries);
  const byName = await groupInSlices(slices, all, ({ name }) => name);
  return (name, partitions) => {
    const shares = byName.get(name) ?? [];
    // A partition that moves can be reported twice, or not at all.
    const isComplete = shares.reduce((sum, share) => sum + share.partitions, 0) === partitions;
    return {
      records: isComplete ? shares.reduce((sum, share) => sum + BigInt(share.records), 0n) : null,
      cleanupPolicy: shares[0]?.cleanupPolicy ?? null,
    };
  };
}
