/**
 * Applies log compaction's metadata records to the cluster metadata, and updates its checksum and the objects' reference counts. For each
 * partition, these records say:
 * - how far it is compacted,
 * - the lowest offset at which a clone of it may end,
 * - which old offset ranges are kept so that compaction can be undone.
 */
import { assert } from "../../base/assert.ts";
import { ENTITY, type PartitionState } from "../entities.ts";
import type { ImageHash } from "../image-hash.ts";
import type { RecordBodies } from "../records.ts";
import { withSteps } from "../uncleaned.ts";
import type { ObjectEdits } from "./object-edits.ts";

export class CompactionEdits {
  readonly #hash: ImageHash;
  readonly #objects: ObjectEdits;

  constructor(hash: ImageHash, objects: ObjectEdits) {
    this.#hash = hash;
    this.#objects = objects;
  }

  noteCompacted(before: PartitionState, { topicId, partition: index, endOffset }: RecordBodies["partition-cleaned"]): PartitionState {
    assert(endOffset <= before.committedEndOffset, `${topicId}-${index} is compacted up to ${endOffset}, above its committed end`);
    const after = { ...before, compactedEndOffset: endOffset };
    this.#rehash(topicId, index, before, after);
    return after;
  }

  /**
   * Records that a clone of this partition, which is a copy up to some offset, must not end below `offset`. Log compaction has removed
   * records in favor of newer ones, so a shorter clone could lack a key entirely. The limit only rises, and may be above the end of the
   * partition's uploaded records.
   */
  limitForks(before: PartitionState, { topicId, partition: index, offset }: RecordBodies["fork-limit"]): PartitionState {
    const { forkLimitOffset = 0 } = before;
    assert(offset > forkLimitOffset, `forks of ${topicId}-${index} end above ${forkLimitOffset}, and now above ${offset}`);
    const after = { ...before, forkLimitOffset: offset };
    this.#rehash(topicId, index, before, after);
    return after;
  }

  keepRanges(before: PartitionState, record: RecordBodies["uncleaned-kept"], slot: number): PartitionState {
    const { topicId, partition: index, baseOffset, endOffset, replacedAtMs } = record;
    const { compactedEndOffset = 0, forkLimitOffset = 0, uncleaned = [] } = before;
    const ranges = before.ranges.findExactly(baseOffset, endOffset);
    assert(ranges !== undefined, `no ranges of ${topicId}-${index} make up [${baseOffset}, ${endOffset})`);
    const step = { slot, replacedAtMs, compactedEndOffset, forkLimitOffset, ranges };
    this.#hash.replace(ENTITY.uncleaned, undefined, { topicId, index, value: step });
    for (const { object } of ranges) this.#objects.refer(object, 1);
    return withSteps(before, [...uncleaned, step]);
  }

  releaseSteps(before: PartitionState, { topicId, partition: index, lastSlot }: RecordBodies["uncleaned-released"]): PartitionState {
    const { uncleaned = [] } = before;
    const released = uncleaned.filter(({ slot }) => slot <= lastSlot);
    for (const step of released) {
      this.#hash.replace(ENTITY.uncleaned, { topicId, index, value: step }, undefined);
      for (const { object } of step.ranges) this.#objects.refer(object, -1);
    }
    return withSteps(before, uncleaned.slice(released.length));
  }

  /**
   * Updates the checksum of the cluster's metadata for a partition that was just cloned from another one. The clone inherits how far its
   * source was compacted, so that value is added to the checksum. It does not inherit the data that its source keeps for undoing
   * compaction.
   */
  addForked(topicId: string, index: number, partition: PartitionState): void {
    assert(partition.uncleaned === undefined, `${topicId}-${index} begins with steps`);
    this.#rehash(topicId, index, undefined, partition);
  }

  /**
   * Removes a partition's log compaction state when its topic is deleted. That includes the references to its data from before compaction,
   * which were kept so that compaction could be undone.
   */
  remove(topicId: string, index: number, partition: PartitionState): void {
    this.releaseSteps(partition, { topicId, partition: index, lastSlot: Number.POSITIVE_INFINITY });
    this.#rehash(topicId, index, partition, undefined);
  }

  #rehash(topicId: string, index: number, before: PartitionState | undefined, after: PartitionState | undefined): void {
    const bodyOf = (value: number | undefined) => (value === undefined ? undefined : { topicId, index, value });
    this.#hash.replace(ENTITY.compacted, bodyOf(before?.compactedEndOffset), bodyOf(after?.compactedEndOffset));
    this.#hash.replace(ENTITY.forkLimit, bodyOf(before?.forkLimitOffset), bodyOf(after?.forkLimitOffset));
  }
}
