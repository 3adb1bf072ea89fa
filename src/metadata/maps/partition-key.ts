/**
 * The key of a metadata map with an entry for each partition. The resource is `TOPIC_ID:CHUNK`, for 16 partitions each, because a change
 * copies the whole resource. The name is the partition.
 */

export type PartitionKey = readonly [topicId: string, partition: number];

const CHUNK_PARTITIONS = 16;

export const BY_PARTITION = {
  resource: ([topicId, partition]: PartitionKey) => `${topicId}:${Math.floor(partition / CHUNK_PARTITIONS)}`,
  name: ([, partition]: PartitionKey) => String(partition),
};

export function topicIdOf(resource: string): string {
  return resource.slice(0, resource.indexOf(":"));
}
