/**
 * Checks that a segment object holds only the records of one offset range, before its metadata moves to a page (rule P3 in
 * `metadata/pages/README.md`). Objects in a page are never checked for deleted records, so other records would stay in them for ever. An
 * object's index is read at most once for this, and not at all if this process has written the object or has read the index before.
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
  /**
   * The offsets that each object holds. The value is null unless it has records of exactly one partition. An entry is removed when its
   * object leaves the metadata in memory.
   */
  readonly #extents = new WeakMap<SegmentObject, Extent | null>();

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  /**
   * Remembers which offsets a newly written object holds. An object with a large index is skipped, because it usually has several
   * partitions, and is not worth parsing during an upload.
   */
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

/**
 * Returns the partition and offsets that an object holds, or null unless it has records of exactly one partition. Checkpoints do not count.
 * They hold no record, and the metadata refers to one that is in use separately.
 */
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
