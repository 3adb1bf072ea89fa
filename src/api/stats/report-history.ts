/** Reports this broker's part of the topics' traffic history, for the web console's charts. */

import { forEachInSlices } from "../../base/collections/in-slices.ts";
import { HISTORY_STEPS, type HistoryFields, type HistorySpan, STEP_MS } from "../../protocol/stats-report.ts";
import { startReport } from "../own/own-service.ts";
import type { ApiServices } from "../services.ts";
import { FINE_STEPS } from "./stats-sampler.ts";
import type { StatsSources } from "./stats-sources.ts";

/**
 * Reports the summed traffic history of the given topics. `isTotal` means that they are all topics of the cluster. The history then also
 * includes deleted topics and the produce latencies.
 */
export async function reportTopicHistory(
  { metadata: { image }, clock, config }: Pick<ApiServices, "clock" | "config" | "metadata">,
  { sampler, ownershipLog }: StatsSources,
  topicIds: readonly string[],
  isTotal: boolean,
  asked: HistorySpan | undefined,
): Promise<HistoryFields> {
  // A client of an earlier release sends no time span, and assumes that each row covers 10 s. So it gets only the recent history, which is
  // kept at that resolution.
  const span = asked ?? { endStep: Math.floor(clock.wallMs() / STEP_MS), steps: isTotal ? HISTORY_STEPS : FINE_STEPS };
  const { borders, rows } = isTotal ? sampler.readTotals(span) : sampler.readTopics(topicIds, span);
  // Read the list of gained and lost partitions before the first await, so that it matches the metadata snapshot `image`.
  const changes = ownershipLog.list(new Set(topicIds));
  let [partitions, owned] = [0, 0];
  await forEachInSlices(startReport({ clock }), topicIds, (topicId) => {
    const count = image.getTopicById(topicId)?.partitionCount ?? 0;
    partitions += count;
    for (let partition = 0; partition < count; partition++) {
      if (image.getPartition(topicId, partition)?.ownerNodeId === config.nodeId) owned++;
    }
  });
  return {
    firstStep: asked ? ownershipLog.firstStep : Math.max(ownershipLog.firstStep, borders[0]!),
    rows,
    borders,
    ownership: { partitions, owned, changes },
  };
}
