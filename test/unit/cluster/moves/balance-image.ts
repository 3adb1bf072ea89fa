/** What sharing reads of a metadata image: the owner of each partition by topic, and the brokers that serve. */
import type { ClusterImage } from "../../../../src/metadata/image.ts";

/** `assigned`: by topic, the replica list of each of its first partitions, as it is stored. */
export function makeBalanceImage(
  topics: Readonly<Record<string, readonly number[]>>,
  brokers: readonly number[],
  epoch = 1,
  assigned: Readonly<Record<string, readonly string[]>> = {},
): ClusterImage {
  const views = Object.entries(topics).map(([topicId, owners]) => ({
    topicId,
    name: topicId,
    partitionCount: owners.length,
    isInternal: topicId.startsWith("__"),
  }));
  const states = brokers.map((nodeId) => ({ nodeId, brokerEpoch: epoch, isFenced: false, listeners: [{}], lastSequence: 1 }));
  return {
    topics: () => views,
    getTopicById: (id: string) => views.find(({ topicId }) => topicId === id),
    getPartition: (topicId: string, partition: number) => ({ ownerNodeId: topics[topicId]?.[partition] }),
    getConfigs: (_type: number, resource: string) => new Map(Object.entries(assigned[resource.replace(/:0$/, "")] ?? [])),
    brokers: () => states,
  } as unknown as ClusterImage;
}
