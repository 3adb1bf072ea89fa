/** Lists the parts of segment objects that the metadata image still refers to. */
import type { UsedPart } from "../storage/segment/live-bytes.ts";
import type { StreamId } from "../storage/types.ts";
import { findCheckpointEnd, findSourceId } from "./edits/topic-fork.ts";
import type { TopicState } from "./entities.ts";
import type { RangeEntry, SegmentObject } from "./range-run.ts";

/**
 * One partition's reference to a part of a segment object. `fromOffset` is never below the log start offset. So it is above `endOffset` if
 * the log start has passed the whole range.
 */
export interface ObjectUse extends UsedPart {
  readonly object: SegmentObject;
  /** The partition that refers to the object. */
  readonly stream: StreamId;
  /** If true, log compaction has replaced the range. It is kept only to undo that compaction, and cannot move to another object. */
  readonly isUncleaned: boolean;
  readonly baseOffset: number;
  /**
   * The first offset of this part of the object that must be kept. It can be below the log start offset, because producer state may have to
   * be rebuilt from deleted records.
   */
  readonly neededFrom: number;
  readonly maxTimestampMs: number;
}

/** Calls `visit` for each offset range of one partition, and for its checkpoint. */
export function forEachUse(topic: TopicState, partition: number, visit: (use: ObjectUse) => void): void {
  const { ranges, checkpoint, uncleaned = [], logStartOffset } = topic.partitions[partition]!;
  const stream = { topicId: topic.topicId, partition };
  const neededStart = Math.min(logStartOffset, findCheckpointEnd(topic, partition));
  const use = ({ object, baseOffset, endOffset, maxTimestampMs }: RangeEntry, isUncleaned: boolean, isCheckpoint: boolean): void => {
    const sourceId = findSourceId(topic, object);
    const storedAs = sourceId === undefined ? stream : { topicId: sourceId, partition };
    const fromOffset = isCheckpoint ? 0 : Math.max(baseOffset, logStartOffset);
    const neededFrom = isCheckpoint ? 0 : Math.max(baseOffset, neededStart);
    visit({ object, stream, storedAs, isCheckpoint, isUncleaned, baseOffset, fromOffset, neededFrom, endOffset, maxTimestampMs });
  };
  ranges.forEach((range) => {
    use(range, false, false);
  });
  for (const step of uncleaned) for (const range of step.ranges) use(range, true, false);
  if (checkpoint !== undefined) use({ ...checkpoint, baseOffset: 0, maxTimestampMs: -1, sizeBytes: 0 }, false, true);
}
