/** A partition's metadata after merging or log compaction has replaced offset ranges and its checkpoint by a new object. Pure. */
import { assert } from "../../base/assert.ts";
import type { PartitionState } from "../entities.ts";
import type { RangeEntry, SegmentObject } from "../range-run.ts";
import type { ReplacementRecord } from "../record-parts.ts";

export interface ReplacedPartition {
  readonly partition: PartitionState;
  readonly removed: readonly RangeEntry[];
  /** undefined: the checkpoint moved alone. */
  readonly added: RangeEntry | undefined;
  /** Where the checkpoint was, when it has moved. */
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
