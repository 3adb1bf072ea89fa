/**
 * Decides whether a cluster is *crowded*, which means that it has very many active partitions.
 *
 * Each upload adds one offset range for each of its partitions to the metadata, and every broker keeps all those ranges in memory. So the
 * brokers of a crowded cluster create fewer ranges and keep fewer in memory
 * (`docs/decisions/0029-a-crowded-cluster-makes-fewer-ranges.md`).
 */
import type { ClusterImage } from "./image.ts";

/**
 * A cluster that exceeds both of these limits takes steps to keep its metadata small. A high number of offset ranges is not enough by
 * itself. With few partitions it only means a long history, and the metadata of old ranges moves from memory to the bucket anyway.
 */
const CROWDED_ABOVE = { partitions: 10_000, ranges: 1_000_000 };

/**
 * The settings that keep the metadata small in a crowded cluster, which has over 10,000 partitions and over a million stored offset ranges.
 */
export const CROWDED = {
  /**
   * Each upload adds one offset range to the metadata for each partition in it. In a cluster with very many partitions, all brokers
   * together should add at most this many per second. Each broker has an equal share.
   */
  rangesPerSecond: 10_000,
  /** In a cluster with very many partitions, the job that merges uploaded objects runs this many times in each `merge.interval.ms`. */
  mergesPerInterval: 12,
  /**
   * In a cluster with very many partitions, one page lists at most this many objects. Brokers write pages to the
   * bucket so that they need not keep the metadata of older data in memory.
   */
  pageWidth: 8,
  /**
   * In a cluster with very many partitions, most metadata about a partition's old offset ranges is moved from memory to the bucket. This
   * many of the oldest ranges stay in memory, because retention deletes them next.
   */
  keptCount: 2,
};

export function isCrowded(image: ClusterImage): boolean {
  if (image.countRanges() <= CROWDED_ABOVE.ranges) return false;
  return image.parts.partitionCounts.values().reduce((sum, count) => sum + count, 0) > CROWDED_ABOVE.partitions;
}

/**
 * In a very large cluster, a broker delays the uploads that the size of its buffered records would trigger. This returns the delay in
 * milliseconds for each partition with new records. For example, with 10 brokers the result is 1, so a broker with 5,000 such partitions
 * waits 5 s. The result is 0 unless the cluster has over 10,000 partitions and over a million stored offset ranges.
 */
export function getCutMsPerRange(image: ClusterImage): number {
  return isCrowded(image) ? (1000 * image.parts.partitionCounts.size) / CROWDED.rangesPerSecond : 0;
}
