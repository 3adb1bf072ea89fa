/**
 * Lists the parts of segment objects that the cluster's metadata still refers to. A part is one partition's offset range or producer state
 * checkpoint.
 */
import type { UsedPart } from "../storage/segment/live-bytes.ts";
import type { StreamId } from "../storage/types.ts";
import { findCheckpointEnd, findSourceId } from "./edits/topic-fork.ts";
import type { TopicState } from "./entities.ts";
import type { RangeEntry, SegmentObject } from "./range-run.ts";

/**
 * Describes the part of a data object in the bucket that one partition uses. `fromOffset` is the part's first offset or the partition's log
 * start offset, whichever is higher. It can exceed `endOffset`: a part with the offsets [0, 100) has a `fromOffset` of 150 if the log start
 * offset is 150.
 */
export interface ObjectUse extends UsedPart {
  readonly object: SegmentObject;
  /** The partition whose data is in the object. */
  readonly stream: StreamId;
  /**
   * If true, these are records from before a log compaction, which are kept only so that the compaction can be undone. Such records are
   * never copied to another object.
   */
  readonly isUncleaned: boolean;
  readonly baseOffset: number;
  /**
   * The first offset in this range of records that must be kept. It can be below the log start offset, because the broker may need older
   * records to rebuild the state of idempotent and transactional producers.
   */
  readonly neededFrom: number;
  readonly maxTimestampMs: number;
}

/** Calls `visit` for each part of a bucket object that a partition uses: its ranges of records, and its checkpoint of producer state. */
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
