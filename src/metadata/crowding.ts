/**
 * Decides whether a cluster is *crowded*, which means that it has very many active partitions.
 *
 * Each upload adds one offset range for each of its partitions to the metadata, and every broker keeps all those ranges in memory. So the
 * brokers of a crowded cluster create fewer ranges and keep fewer in memory
 * (`docs/decisions/0029-a-crowded-cluster-makes-fewer-ranges.md`).
 */
import type { ClusterImage } from "./image.ts";

/**
 * A cluster counts as crowded, and creates fewer offset ranges, when it exceeds both limits. With fewer partitions, a million ranges only
 * mean a long history, and old ranges move out of memory anyway.
 */
const CROWDED_ABOVE = { partitions: 10_000, ranges: 1_000_000 };

/** The limits that apply to a crowded cluster, which has over 10,000 partitions and over a million stored offset ranges. */
export const CROWDED = {
  /** The uploads of all brokers together should create at most this many offset ranges per second. Each broker has an equal share. */
  rangesPerSecond: 10_000,
  /** Uploaded objects are merged this many times in each `merge.interval.ms`. */
  mergesPerInterval: 12,
  /** When the metadata of old objects moves from memory to lists in the bucket (pages), a full list has this many objects. */
  pageWidth: 8,
  /** The metadata of this many of a partition's oldest offset ranges stays in memory, because retention deletes those ranges next. */
  keptCount: 2,
};

export function isCrowded(image: ClusterImage): boolean {
  if (image.countRanges() <= CROWDED_ABOVE.ranges) return false;
  return image.parts.partitionCounts.values().reduce((sum, count) => sum + count, 0) > CROWDED_ABOVE.partitions;
}

/**
 * Returns the time that a broker must wait, for each partition with new records, before the size of its buffered records may trigger an
 * upload. With 10 brokers the result is 1 ms, so a broker with 5,000 active partitions waits 5 s. The result is 0 unless the cluster has
 * over 10,000 partitions and over a million stored offset ranges.
 */
export function getCutMsPerRange(image: ClusterImage): number {
  return isCrowded(image) ? (1000 * image.parts.partitionCounts.size) / CROWDED.rangesPerSecond : 0;
}
