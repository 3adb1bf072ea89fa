/**
 * Every broker keeps all ranges of the image in memory, and applies each new one. A cluster with very many active partitions is *crowded*.
 * Its brokers then make fewer ranges and keep fewer in the image (`docs/decisions/0029-a-crowded-cluster-makes-fewer-ranges.md`). Pure.
 */
import type { ClusterImage } from "./image.ts";

/** Fewer partitions with so many ranges have a long past, which paging deals with. */
const CROWDED_ABOVE = { partitions: 10_000, ranges: 1_000_000 };

/** What a crowded cluster does. */
export const CROWDED = {
  /** For the uploads of all brokers together. Each broker has an equal share. */
  rangesPerSecond: 10_000,
  /** Uploads are merged so many times in each `merge.interval.ms`. */
  mergesPerInterval: 12,
  /** Members of a full page. */
  pageWidth: 8,
  /** So many of a log's first ranges are not paged out. */
  keptCount: 2,
};

export function isCrowded(image: ClusterImage): boolean {
  if (image.countRanges() <= CROWDED_ABOVE.ranges) return false;
  return image.parts.partitionCounts.values().reduce((sum, count) => sum + count, 0) > CROWDED_ABOVE.partitions;
}

/** How long a broker gathers records for each partition that has some, before it cuts by size. */
export function getCutMsPerRange(image: ClusterImage): number {
  return isCrowded(image) ? (1000 * image.parts.partitionCounts.size) / CROWDED.rangesPerSecond : 0;
}
