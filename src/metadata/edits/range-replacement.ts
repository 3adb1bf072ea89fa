/** Computes a partition's metadata after merging or log compaction has moved offset ranges, or its checkpoint, to a new object. */
import { assert } from "../../base/assert.ts";
import type { PartitionState } from "../entities.ts";
import type { RangeEntry, SegmentObject } from "../range-run.ts";
import type { ReplacementRecord } from "../record-parts.ts";

export interface ReplacedPartition {
  readonly partition: PartitionState;
  readonly removed: readonly RangeEntry[];
  /**
   * The partition's offset range in the object that merging or log compaction has written. It is undefined if that object has none of the
   * partition's records, but only its checkpoint of producer state.
   */
  readonly added: RangeEntry | undefined;
  /**
   * The object that had the partition's checkpoint of producer state until merging or log compaction copied it to a new object. It is
   * undefined if the checkpoint was not copied.
   */
  readonly movedFrom: SegmentObject | undefined;
}

export function replaceRange(partition: PartitionState, replacement: ReplacementRecord, object: SegmentObject): ReplacedPartition {
  const { topicId, partition: index, baseOffset, endOffset, maxTimestampMs, sizeBytes, hasCheckpoint } = replacement;
  const { ranges, checkpoint } = partition;
  const added = endOffset > baseOffset ? { baseOffset, endOffset, maxTimestampMs, sizeBytes, object } : undefined;
  assert(!hasCheckpoint || checkpoint !== undefined, `the checkpoint of ${topicId}-${index} moves, and there is none`);
  return {
    partition: {
      ...partition,
      ranges: added === undefined ? ranges : ranges.replace(added),
      checkpoint: hasCheckpoint && checkpoint !== undefined ? { object, endOffset: checkpoint.endOffset } : checkpoint,
    },
    removed: added === undefined ? [] : (ranges.findExactly(baseOffset, endOffset) ?? []),
    added,
    movedFrom: hasCheckpoint ? checkpoint?.object : undefined,
  };
}
