/** Segment objects of 64 MiB that have a real index and checkpoint, and no records. */
import type { Crc32c } from "../../../src/base/crc32c.ts";
import { DataBlock, rawBlockBytes } from "../../../src/storage/segment/data-block.ts";
import { CODEC_NONE } from "../../../src/storage/segment/segment-format.ts";
import { SegmentWriter, type StreamSection, segmentBytes } from "../../../src/storage/segment/segment-writer.ts";
import type { StreamId } from "../../../src/storage/types.ts";

export const OBJECT_BYTES = 64 * 1024 * 1024;
/** A block stands for one batch of about 1 MB. */
const BLOCK_COUNT = 60;
const RECORDS_PER_BLOCK = 1_100;
export const RECORDS_PER_OBJECT = BLOCK_COUNT * RECORDS_PER_BLOCK;

/** The only range of an object. */
export interface HollowRange extends StreamId {
  readonly leaderEpoch: number;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
}

export class HollowObjects {
  readonly #memory = new Uint8Array(OBJECT_BYTES);
  readonly #crc32c: Crc32c;
  /** By the length of a block, which is all zeros. */
  readonly #checksums = new Map<number, number>();

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  /** True: each block has a directory, so that the object passes `checkSegment`. Its batch is zeros. Set it before the first call. */
  hasDirectories = false;

  /** The next call overwrites it. */
  make(range: HollowRange, checkpoint: StreamSection["checkpoint"]): Uint8Array {
    const { topicId, partition, leaderEpoch, maxTimestampMs } = range;
    const writer = new SegmentWriter(this.#memory, this.#crc32c);
    writer.beginStream({ topicId, partition }, checkpoint);
    let leftBytes = OBJECT_BYTES - segmentBytes(1, BLOCK_COUNT, 0, checkpoint?.bytes.length ?? 0);
    for (let block = 0; block < BLOCK_COUNT; block++) {
      const rawBytes = Math.floor(leftBytes / (BLOCK_COUNT - block));
      const baseOffset = range.baseOffset + block * RECORDS_PER_BLOCK;
      const offsets = { baseOffset, endOffset: baseOffset + RECORDS_PER_BLOCK, maxTimestampBaseOffset: baseOffset };
      const checksum = this.hasDirectories
        ? this.#addDirectory(this.#memory.subarray(writer.position, writer.position + rawBytes), baseOffset, maxTimestampMs)
        : this.#checksums.getOrInsertComputed(rawBytes, () => this.#crc32c(new Uint8Array(rawBytes), 0, rawBytes));
      writer.takeBlock(rawBytes, checksum, { ...offsets, codec: CODEC_NONE, rawBytes, leaderEpoch, maxTimestampMs, batchCount: 1 });
      leftBytes -= rawBytes;
    }
    return writer.finish();
  }

  /** Gives the block's checksum. */
  #addDirectory(block: Uint8Array, baseOffset: number, maxTimestampMs: number): number {
    const batchBytes = block.length - rawBlockBytes(1, 0);
    DataBlock.create(1, batchBytes, block).addBatch(0, baseOffset, baseOffset + RECORDS_PER_BLOCK - 1, maxTimestampMs, batchBytes);
    return this.#crc32c(block, 0, block.length);
  }
}
