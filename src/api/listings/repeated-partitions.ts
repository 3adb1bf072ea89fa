/** Finds the partitions that a ListOffsets request names more than once. */
import { ELEMENTS_IN_STEP, type Steps, visitInSteps } from "../../base/work/steps.ts";
import type { ListOffsetsTopic } from "../../protocol/messages/list-offsets.ts";

/**
 * The number of partitions that are checked for duplicates before the loop may yield to the event loop. It is larger than the usual step,
 * because this check costs much less than building a response entry.
 */
const PARTITIONS_IN_STEP = 8 * ELEMENTS_IN_STEP;

/** Returns the partitions that are listed more than once, by topic name. A topic without such partitions is absent. */
export function* findRepeatedPartitions(topics: readonly ListOffsetsTopic[]): Steps<ReadonlyMap<string, ReadonlySet<number>>> {
  const byName = new Map<string, ListOffsetsTopic[]>();
  yield* visitInSteps(topics, (topic) => byName.getOrInsert(topic.name, []).push(topic));
  const repeated = new Map<string, Set<number>>();
  /**
   * Maps each partition number to the name of the last topic in which it was seen. Seeing it again with the same name means a duplicate.
   */
  const lastNames = new Map<number, string>();
  let count = 0;
  for (const same of byName.values()) {
    for (const { name, partitions } of same) {
      if (++count % PARTITIONS_IN_STEP === 0) yield;
      for (const { partitionIndex } of partitions) {
        if (lastNames.get(partitionIndex) === name) repeated.getOrInsert(name, new Set()).add(partitionIndex);
        else lastNames.set(partitionIndex, name);
        if (++count % PARTITIONS_IN_STEP === 0) yield;
      }
    }
  }
  return repeated;
}
