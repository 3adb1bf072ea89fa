/**
 * Deleted topics are kept for undeletion, and a broker that runs with `--memory` keeps their data in RAM. This file chooses the ones that
 * such a broker removes early, so that a test suite does not fill its memory. The code has no side effects.
 */
import type { HiddenFork } from "../../metadata/entities.ts";
import { forEachUse } from "../../metadata/object-uses.ts";

export interface HiddenLimits {
  readonly topics: number;
  readonly partitions: number;
  readonly bytes: number;
}

/**
 * Returns the oldest deleted topics that must be removed so that the remaining ones are within `limits`. The most recently deleted topic
 * always stays.
 *
 * The byte limit counts the full size of each object that a topic uses, and counts a shared object once. That is because a topic with 1 kB
 * in an object of 30 MB keeps all 30 MB in memory.
 */
export function listOldestSurplus(topics: readonly HiddenFork[], limits: HiddenLimits): readonly HiddenFork[] {
  const newestFirst = topics.toSorted((left, right) => left.hidden.slot - right.hidden.slot).reverse();
  const counted = new Set<string>();
  let [partitions, bytes] = [0, 0];
  for (const [index, topic] of newestFirst.entries()) {
    partitions += topic.partitionCount;
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      forEachUse(topic, partition, ({ object: { key, sizeBytes, page } }) => {
        if (!counted.has(key)) bytes += sizeBytes + (page?.storedBytes ?? 0);
        counted.add(key);
      });
    }
    const fits = index < limits.topics && partitions <= limits.partitions && bytes <= limits.bytes;
    if (!fits) return newestFirst.slice(Math.max(index, 1)).reverse();
  }
  return [];
}
