/**
 * Appends batches to partitions without a broker, for backup and restore. It writes segment objects, and returns the metadata records that
 * add them to the partitions.
 */
import { assert } from "../base/assert.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { CommittedRangeRecord } from "../metadata/record-parts.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { patchOffsetAndEpoch } from "../partition/batch/batch-layout.ts";
import { DataBlock } from "../storage/segment/data-block.ts";
import type { RepackedBatch } from "../storage/segment/repack-block.ts";
import { BLOCK_TARGET_BYTES, CODEC_NONE, INDEX_MAX_BYTES } from "../storage/segment/segment-format.ts";
import { type FinishedBlock, indexBytes, writeSegment } from "../storage/segment/segment-writer.ts";
import { type StreamId, streamKey } from "../storage/types.ts";
import { keyPrefixAt, yieldedKey } from "../storage/upload/object-keys.ts";

export interface SegmentBuilderOptions {
  readonly store: ObjectStore;
  readonly crc32c: Crc32c;
  /**
   * The name that identifies this writer in the keys of the new segment objects. It takes the place of a broker's WAL id. The keys also
   * have broker epoch 0, which no real broker has.
   */
  readonly writer: string;
  /** The 16 hex digits that are part of each object's key, to make it unique. */
  readonly nonce: string;
}

interface Section {
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  readonly blocks: RepackedBatch[][];
  lastBlockBytes: number;
}

const OBJECT_BYTES = 16 * 1024 * 1024;

export class SegmentBuilder {
  readonly #options: SegmentBuilderOptions;
  readonly #records: MetadataRecord[] = [];
  readonly #sections = new Map<string, Section>();
  #sizeBytes = 0;
  #blockCount = 0;

  constructor(options: SegmentBuilderOptions) {
    this.#options = options;
  }

  /**
   * Appends one batch. A partition's batches must continue from its end offset in the metadata without a gap. `leaderEpoch` is the
   * partition's. The builder keeps the batch's bytes, and writes offset and leader epoch into them.
   */
  async add({ topicId, partition }: StreamId, leaderEpoch: number, batch: RepackedBatch): Promise<void> {
    const stream = { topicId, partition };
    const section = this.#sections.getOrInsertComputed(streamKey(stream), () => ({
      stream,
      leaderEpoch,
      blocks: [],
      lastBlockBytes: BLOCK_TARGET_BYTES,
    }));
    assert(section.leaderEpoch === leaderEpoch, "a partition has one leader epoch here");
    if (section.lastBlockBytes >= BLOCK_TARGET_BYTES) {
      section.blocks.push([]);
      section.lastBlockBytes = 0;
      this.#blockCount += 1;
    }
    patchOffsetAndEpoch(batch.bytes, batch.baseOffset, leaderEpoch);
    section.blocks.at(-1)!.push(batch);
    section.lastBlockBytes += batch.bytes.length;
    this.#sizeBytes += batch.bytes.length;
    if (this.#sizeBytes >= OBJECT_BYTES || indexBytes(this.#sections.size + 1, this.#blockCount + 1) > INDEX_MAX_BYTES) await this.#flush();
  }

  /**
   * Writes the remaining batches. Resolves, once all segment objects are stored, with the metadata records that add them to the partitions.
   */
  async finish(): Promise<readonly MetadataRecord[]> {
    if (this.#sections.size > 0) await this.#flush();
    return this.#records;
  }

  async #flush(): Promise<void> {
    const { store, crc32c, writer, nonce } = this.#options;
    const built = Array.from(this.#sections.values(), (section) => ({
      range: toRange(section),
      section: {
        stream: section.stream,
        blocks: section.blocks.map((batches) => toBlock(batches, section.leaderEpoch)),
        checkpoint: undefined,
      },
    }));
    this.#sections.clear();
    [this.#sizeBytes, this.#blockCount] = [0, 0];
    const bytes = writeSegment(
      built.map(({ section }) => section),
      crc32c,
    );
    // The object is written uncompressed. `yieldedKey` adds a suffix to its key that makes a broker compress it later.
    const objectKey = yieldedKey(`${keyPrefixAt(0, writer, this.#records.length + 1)}-${nonce}`);
    await store.put(objectKey, bytes);
    const ranges = built.map(({ range }) => range);
    this.#records.push({
      type: "object-committed",
      objectKey,
      sizeBytes: bytes.length,
      nodeId: 0,
      walId: writer,
      walCommitted: undefined,
      ranges,
    });
  }
}

function measure(batches: readonly RepackedBatch[]) {
  return {
    baseOffset: batches[0]!.baseOffset,
    endOffset: batches.at(-1)!.lastOffset + 1,
    maxTimestampMs: batches.reduce((most, { maxTimestampMs }) => Math.max(most, maxTimestampMs), Number.NEGATIVE_INFINITY),
    sizeBytes: batches.reduce((sum, { bytes }) => sum + bytes.length, 0),
  };
}

function toRange({ stream, leaderEpoch, blocks }: Section): CommittedRangeRecord {
  return { ...stream, leaderEpoch, ...measure(blocks.flat()), hasCheckpoint: false };
}

function toBlock(batches: readonly RepackedBatch[], leaderEpoch: number): FinishedBlock {
  const { sizeBytes, ...span } = measure(batches);
  const block = DataBlock.create(batches.length, sizeBytes);
  for (const [index, { bytes, baseOffset, lastOffset, maxTimestampMs }] of batches.entries()) {
    block.bytes.set(bytes, block.addBatch(index, baseOffset, lastOffset, maxTimestampMs, bytes.length));
  }
  const maxTimestampBaseOffset = batches.find(({ maxTimestampMs }) => maxTimestampMs === span.maxTimestampMs)!.baseOffset;
  return {
    ...span,
    stored: block.bytes,
    codec: CODEC_NONE,
    rawBytes: block.bytes.length,
    leaderEpoch,
    maxTimestampBaseOffset,
    batchCount: batches.length,
  };
}
