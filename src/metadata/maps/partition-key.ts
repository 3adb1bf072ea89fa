/**
 * The key of a metadata map that has an entry for each partition. Entries are stored in config resources, and changing one entry copies its
 * whole resource in memory. So each resource holds only 16 partitions. For example, partition 35 is stored under the name `35` in the
 * resource `TOPIC_ID:2`.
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
