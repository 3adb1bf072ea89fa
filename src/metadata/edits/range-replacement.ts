/** Computes a partition's metadata after merging or log compaction has moved offset ranges, or its checkpoint, to a new object. */
import { assert } from "../../base/assert.ts";
import type { PartitionState } from "../entities.ts";
import type { RangeEntry, SegmentObject } from "../range-run.ts";
import type { ReplacementRecord } from "../record-parts.ts";

export interface ReplacedPartition {
  readonly partition: PartitionState;
  readonly removed: readonly RangeEntry[];
  /**
   * Merging or log compaction rewrites a partition's records into a new object. This is the partition's offset range in the new object. It
   * is undefined if the new object holds only the partition's saved producer state, and none of its records.
   */
  readonly added: RangeEntry | undefined;
  /**
   * A partition's producer state is saved as a checkpoint inside a data object. If merging or log compaction has copied the checkpoint to a
   * new object, this is the old object. Otherwise it is undefined.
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
