/**
 * Checks that a segment object holds only the records of one offset range, before its metadata moves to a page (rule P3). Nothing inside a
 * page is surveyed, so other records would stay for ever. An index is read at most once for this, and not at all if this process has
 * written or surveyed the object.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { findSourceId } from "../../metadata/edits/topic-fork.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { RangeEntry, SegmentObject } from "../../metadata/range-run.ts";
import { SHORT_TAIL_BYTES } from "../../storage/segment/read-index.ts";
import { FOOTER_BYTES } from "../../storage/segment/segment-format.ts";
import { SegmentIndex } from "../../storage/segment/segment-index.ts";
import type { StreamId } from "../../storage/types.ts";

/** The offsets from an object's first block to its last one. */
interface Extent extends StreamId {
  readonly baseOffset: number;
  readonly endOffset: number;
}

/** The number of written objects that are remembered. It covers the unfinished pages of 1,000 partitions. */
const WRITTEN_OBJECTS = 32_000;

export class WholeObjects {
  readonly #crc32c: Crc32c;
  /** These extents are kept by object key, because the objects are not in the metadata image yet when they are written. */
  readonly #written = new BoundedMap<string, Extent>(WRITTEN_OBJECTS);
  /** The value is null unless exactly one stream has blocks. An entry is removed when its object leaves the image. */
  readonly #extents = new WeakMap<SegmentObject, Extent | null>();

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  /** A large index usually belongs to a shared object, and is not worth parsing during an upload. */
  noteWritten(key: string, bytes: Uint8Array): void {
    const indexBytes = new DataView(bytes.buffer, bytes.byteOffset).getUint32(bytes.length - FOOTER_BYTES + 8);
    if (indexBytes > SHORT_TAIL_BYTES) return;
    const extent = findExtent(SegmentIndex.open(key, bytes, bytes.length, this.#crc32c));
    if (extent !== null) this.#written.set(key, extent);
  }

  note(object: SegmentObject, index: SegmentIndex): void {
    this.#extents.set(object, findExtent(index));
  }

  /** Returns whether the object holds only this range, or undefined if its index is not known. */
  isWhole(topic: TopicState, partition: number, { object, baseOffset, endOffset }: RangeEntry): boolean | undefined {
    const extent = this.#written.get(object.key) ?? this.#extents.get(object);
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
