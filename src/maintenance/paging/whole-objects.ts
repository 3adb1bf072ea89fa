/**
 * Rule P3: whether an object holds nothing but the records of one range. Nothing inside a page is surveyed, so other records would stay for ever.
 * An index is read at most once for this. What the survey has read is not read again.
 */
import { findSourceId } from "../../metadata/edits/topic-fork.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { RangeEntry, SegmentObject } from "../../metadata/range-run.ts";
import type { SegmentIndex } from "../../storage/segment/segment-index.ts";
import type { StreamId } from "../../storage/types.ts";

/** The offsets from an object's first block to its last one. */
interface Extent extends StreamId {
  readonly baseOffset: number;
  readonly endOffset: number;
}

export class WholeObjects {
  /** Null: not exactly one stream has blocks. An entry goes when its object leaves the image. */
  readonly #extents = new WeakMap<SegmentObject, Extent | null>();

  note(object: SegmentObject, index: SegmentIndex): void {
    this.#extents.set(object, findExtent(index));
  }

  /** Undefined: the index was not noted. */
  isWhole(topic: TopicState, partition: number, { object, baseOffset, endOffset }: RangeEntry): boolean | undefined {
    const extent = this.#extents.get(object);
    if (extent === undefined) return undefined;
    if (extent?.topicId !== (findSourceId(topic, object) ?? topic.topicId) || extent.partition !== partition) return false;
    return extent.baseOffset >= baseOffset && extent.endOffset <= endOffset;
  }
}

/** Checkpoints do not count. They hold no record, and one that is in use has a reference of its own. */
function findExtent(index: SegmentIndex): Extent | null {
  let extent: Extent | null = null;
  for (let at = 0; at < index.streamCount; at += 1) {
    const { stream, firstBlock, blockCount } = index.getStream(at);
    if (blockCount === 0) continue;
    if (extent !== null) return null;
    const { baseOffset } = index.getBlock(firstBlock);
    extent = { ...stream, baseOffset, endOffset: index.getBlock(firstBlock + blockCount - 1).endOffset };
  }
  return extent;
}
