/** Lists the parts of segment objects that the metadata image refers to. Pure. */
import type { UsedPart } from "../storage/segment/live-bytes.ts";
import type { StreamId } from "../storage/types.ts";
import { findCheckpointEnd, findSourceId } from "./edits/topic-fork.ts";
import type { TopicState } from "./entities.ts";
import type { RangeEntry, SegmentObject } from "./range-run.ts";

/** One reference. `fromOffset` is at least the log start, and above `endOffset` when the whole range is deleted. */
export interface ObjectUse extends UsedPart {
  readonly object: SegmentObject;
  /** The partition that has the reference. */
  readonly stream: StreamId;
  /** Log compaction has replaced the range. It is kept for a restore, and cannot be moved. */
  readonly isUncleaned: boolean;
  readonly baseOffset: number;
  /** As `fromOffset`, but with the deleted records that the partition's producer state is still rebuilt from. */
  readonly neededFrom: number;
  readonly maxTimestampMs: number;
}

/** Visits the references of one partition. */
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
