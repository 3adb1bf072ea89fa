/**
 * Summarizes the records of each topic's partitions on this broker, for the console. It reads the metadata image and the open logs, and
 * opens no partition.
 */

import { collectInSlices } from "../../base/collections/in-slices.ts";
import { countRecords } from "../../base/collections/offset-gaps.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { getEffectiveTopicSetting } from "../../config/topic-settings.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { findGaps } from "../../partition/offset-gap.ts";
import type { TopicSummaryFields } from "../../protocol/stats-report.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "metadata" | "partitions">;

/**
 * Returns each topic's number of records and cleanup policy, counting only the partitions that this broker leads. A topic without such a
 * partition is left out.
 */
export function summarizeTopics(
  services: Services,
  context: RequestContext,
  topics: readonly TopicView[],
  slices: TimeSlices,
): Promise<TopicSummaryFields[]> {
  const { config, metadata, partitions } = services;
  return collectInSlices(slices, topics, ({ name, topicId, partitionCount, configs }) => {
    let [owned, records] = [0, 0n];
    for (let partition = 0; partition < partitionCount; partition++) {
      const view = metadata.image.getPartition(topicId, partition);
      if (view?.ownerNodeId !== config.nodeId) continue;
      owned++;
      const log = partitions.getOpen(topicId, partition);
      records += BigInt(countRecords(view.logStartOffset, log?.highWatermark ?? view.committedEndOffset, findGaps(log, view)));
    }
    if (owned === 0) return undefined;
    const mayDescribe = isAllowed(services, context, PERMISSIONS[32].topic, name, true);
    const cleanupPolicy = mayDescribe ? getEffectiveTopicSetting(config, configs, "cleanup.policy") : null;
    return { name, partitions: owned, records: String(records), cleanupPolicy };
  });
}
