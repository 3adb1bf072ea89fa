/**
 * Checks that a segment object holds only the records of one offset range. That is required before the object's metadata moves from memory
 * to a page in the bucket (rule P3 in `metadata/pages/README.md`). Objects that a page lists are never checked for
 * deleted records, so any other records would stay in them for ever.
 *
 * An object's index is read at most once for this. It is not read at all if this process has written the object, or has read the index
 * before.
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

/** The partition whose records a segment object holds, and the offsets from the start of its first block to the end of its last. */
interface Extent extends StreamId {
  readonly baseOffset: number;
  readonly endOffset: number;
}

/**
 * A broker remembers the offsets in this many of the segment objects that it has written. It then need not read their indexes when it moves
 * their metadata to the bucket. That metadata moves in groups (pages) of 32 objects of one partition, so the number is enough for 1,000
 * partitions.
 */
const WRITTEN_OBJECTS = 32_000;

export class WholeObjects {
  readonly #crc32c: Crc32c;
  /**
   * Maps the key of each segment object that this broker has written to the offsets that it holds. The key string is used because an object
   * is not in the cluster's metadata yet when it is written.
   */
  readonly #written = new BoundedMap<string, Extent>(WRITTEN_OBJECTS);
  /**
   * Maps each segment object whose index was read to the offsets that it holds. The value is null unless the object has records of exactly
   * one partition. An entry disappears when its object leaves the in-memory metadata.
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

  /**
   * Returns whether the segment object of an offset range holds no records outside that range. Returns undefined if that is unknown,
   * because the object's index has not been read.
   */
  isWhole(topic: TopicState, partition: number, { object, baseOffset, endOffset }: RangeEntry): boolean | undefined {
    const extent = this.#written.get(object.key) ?? this.#extents.get(object);
    if (extent === undefined) return undefined;
    if (extent?.topicId !== (findSourceId(topic, object) ?? topic.topicId) || extent.partition !== partition) return false;
    return extent.baseOffset >= baseOffset && extent.endOffset <= endOffset;
  }
}

/**
 * Returns the partition and offsets that a segment object holds, or null unless it has records of exactly one partition. Checkpoints of
 * producer state are ignored. They hold no records, and the metadata has a separate reference to each one that is in use.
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
