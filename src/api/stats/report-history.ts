/** Reports this broker's part of the topics' traffic history, for the web console's charts. */

import { forEachInSlices } from "../../base/collections/in-slices.ts";
import type { HistoryFields, HistorySpan } from "../../protocol/stats-report.ts";
import { startReport } from "../own/own-service.ts";
import type { ApiServices } from "../services.ts";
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
  span: HistorySpan,
): Promise<HistoryFields> {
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
  return { firstStep: ownershipLog.firstStep, rows, borders, ownership: { partitions, owned, changes } };
}
