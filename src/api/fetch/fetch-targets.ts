/** The partitions that a Fetch request names. */
import type { FetchRequest } from "../../protocol/messages/fetch.ts";
import { toOffset } from "../answers.ts";
import type { FetchTarget } from "./fetch-read.ts";

export function listTargets(request: FetchRequest): FetchTarget[] {
  const targets: FetchTarget[] = [];
  for (const topic of request.topics) {
    for (const partition of topic.partitions) {
      targets.push({
        topicName: topic.topic,
        topicId: topic.topicId,
        partition: partition.partition,
        fetchOffset: toOffset(partition.fetchOffset),
        maxBytes: partition.partitionMaxBytes,
        // As in Kafka, every negative epoch in a Fetch means that no epoch is given.
        currentLeaderEpoch: Math.max(-1, partition.currentLeaderEpoch),
        lastFetchedEpoch: partition.lastFetchedEpoch,
      });
    }
  }
  return targets;
}

export function listForgotten(request: FetchRequest): { topicName: string; topicId: string; partition: number }[] {
  if (request.forgottenTopicsData.length === 0) return [];
  return request.forgottenTopicsData.flatMap((topic) =>
    topic.partitions.map((partition) => ({ topicName: topic.topic, topicId: topic.topicId, partition })),
  );
}

export function countTargets({ topics }: FetchRequest): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}
