/**
 * Assembles a segment object in memory from blocks of record batches and producer state checkpoints. It does no I/O. `segment-format.ts`
 * describes the format.
 */

import { AssertionFailure, assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { checksumInSteps, copyInSteps, PIECE_BYTES } from "../../base/pieced-bytes.ts";
import { BASE64URL_DIGITS } from "../../base/uuid-bytes.ts";
import { finishSteps, type Steps } from "../../base/work/steps.ts";
import { type CheckpointBytes, type StreamId, streamKey } from "../types.ts";
import { setInt64, setUint64 } from "./integers.ts";
import * as format from "./segment-format.ts";

export interface FinishedBlock {
  readonly stored: Uint8Array;
  readonly codec: format.BlockCodec;
  readonly rawBytes: number;
  readonly leaderEpoch: number;
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly maxTimestampMs: number;
  /** The base offset of the first record batch in the block whose newest timestamp equals `maxTimestampMs`. */
  readonly maxTimestampBaseOffset: number;
  readonly batchCount: number;
}

export interface StreamSection {
  readonly stream: StreamId;
  readonly blocks: readonly FinishedBlock[];
  readonly checkpoint: { readonly bytes: CheckpointBytes; readonly endOffset: number } | undefined;
}

/**
 * Returns the size in bytes of the index of a segment object with `streamCount` partitions and `blockCount` blocks. The caller must split
 * an object whose index would exceed INDEX_MAX_BYTES.
 */
export function indexBytes(streamCount: number, blockCount: number): number {
  return format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * streamCount + format.BLOCK_ENTRY_BYTES * blockCount;
}

/** Returns an upper bound for the size of a segment object. `storedBytes` is the total size of its blocks as they are stored. */
export function segmentBytes(streamCount: number, blockCount: number, storedBytes: number, checkpointBytes: number): number {
  return format.HEADER_BYTES + storedBytes + checkpointBytes + indexBytes(streamCount, blockCount) + format.FOOTER_BYTES;
}

/**
 * Compares two partitions by the order in which a segment object stores them: by the bytes of the topic id, and then by partition number.
 */
export function compareStreams(a: StreamId, b: StreamId): number {
  if (a.topicId === b.topicId) return a.partition - b.partition;
  // The topic ids are compared by their first differing base64url digit. That gives the order of their bytes without decoding them.
  let at = 0;
  while (a.topicId.charCodeAt(at) === b.topicId.charCodeAt(at)) at += 1;
  return BASE64URL_DIGITS.indexOf(a.topicId.charAt(at)) - BASE64URL_DIGITS.indexOf(b.topicId.charAt(at));
}

export function writeSegment(sections: readonly StreamSection[], crc32c: Crc32c): Uint8Array {
  const ordered = [...sections].sort((a, b) => compareStreams(a.stream, b.stream));
  const blocks = ordered.flatMap((section) => section.blocks);
  const storedBytes = blocks.reduce((sum, block) => sum + block.stored.length, 0);
  const checkpointBytes = ordered.reduce((sum, section) => sum + (section.checkpoint?.bytes.length ?? 0), 0);
  const target = new Uint8Array(segmentBytes(ordered.length, blocks.length, storedBytes, checkpointBytes));
  const writer = new SegmentWriter(target, crc32c);
  for (const section of ordered) {
    writer.beginStream(section.stream, section.checkpoint);
    for (const block of section.blocks) writer.addBlock(block);
  }
  return writer.finish();
}

type BlockFacts = Omit<FinishedBlock, "stored">;

/** A block whose bytes have been written into the new segment object. */
interface PlacedBlock {
  readonly facts: BlockFacts;
  readonly position: number;
  readonly storedBytes: number;
  readonly checksum: number;
}

interface WrittenStream extends Omit<StreamSection, "blocks"> {
  readonly topicId: Buffer;
  readonly blocks: PlacedBlock[];
}

/**
 * Writes a segment object into a buffer, block by block, so that the caller need not keep the blocks until the end. The buffer must have at
 * least the size that `segmentBytes` returns.
 */
export class SegmentWriter {
  readonly #object: Uint8Array;
  readonly #view: DataView;
  readonly #crc32c: Crc32c;
  readonly #streams: WrittenStream[] = [];
  #position: number;

  constructor(target: Uint8Array, crc32c: Crc32c) {
    this.#object = target;
    this.#view = new DataView(target.buffer, target.byteOffset, target.byteLength);
    this.#crc32c = crc32c;
    target.fill(0, 0, format.HEADER_BYTES);
    writeHeader(target, this.#view, crc32c);
    this.#position = format.HEADER_BYTES;
  }

  /** The byte position in the object at which the next block will be written. */
  get position(): number {
    return this.#position;
  }

  /** Begins the section of a partition in the new object. Partitions must be added in the order of `compareStreams`. */
  beginStream(stream: StreamId, checkpoint: StreamSection["checkpoint"]): void {
    const last = this.#streams.at(-1);
    if (last !== undefined && compareStreams(last.stream, stream) >= 0)
      throw new AssertionFailure(`stream ${streamKey(stream)} has one section, in order`);
    const topicId = last?.stream.topicId === stream.topicId ? last.topicId : format.topicIdBytes(stream.topicId);
    if (topicId.length !== 16) throw new AssertionFailure(`topic id ${stream.topicId} is 16 bytes of base64url`);
    this.#streams.push({ stream, checkpoint, topicId, blocks: [] });
  }

  /** Copies a block into the object, for the partition that was begun last. A partition's blocks must be added in offset order. */
  addBlock({ stored, ...facts }: FinishedBlock): void {
    this.#object.set(stored, this.#position);
    this.takeBlock(stored.length, this.#crc32c(this.#object, this.#position, this.#position + stored.length), facts);
  }

  /**
   * Adds a block whose bytes the caller has already written into the object, at `position`. It belongs to the partition that was begun
   * last.
   */
  takeBlock(storedBytes: number, checksum: number, facts: BlockFacts): void {
    const blocks = this.#streams.at(-1)?.blocks;
    assert(blocks !== undefined, "a block belongs to a stream");
    const next = blocks.at(-1)?.facts.endOffset ?? -1;
    assert(facts.baseOffset >= next && facts.endOffset > facts.baseOffset && facts.batchCount > 0, "blocks of a stream ascend");
    const position = this.#position;
    this.#position += storedBytes;
    assert(this.#position <= this.#object.length, "a block lies in the object's memory");
    blocks.push({ facts, position, storedBytes, checksum });
  }

  /**
   * Writes the checkpoints, the index and the footer. Returns the finished object, as a view of the buffer that was passed to the
   * constructor.
   */
  finish(): Uint8Array {
    return finishSteps(this.finishInSteps());
  }

  /** Like `finish`, but large checkpoints do not block the event loop. */
  *finishInSteps(): Steps<Uint8Array> {
    const blockCount = this.#streams.reduce((sum, stream) => sum + stream.blocks.length, 0);
    const indexLength = indexBytes(this.#streams.length, blockCount);
    assert(indexLength <= format.INDEX_MAX_BYTES, "the index fits the tail read");
    const checkpointPosition = this.#position;
    const checkpointBytes = this.#streams.reduce((sum, stream) => sum + (stream.checkpoint?.bytes.length ?? 0), 0);
    const indexPosition = checkpointPosition + checkpointBytes;
    const sizeBytes = indexPosition + indexLength + format.FOOTER_BYTES;
    assert(sizeBytes <= this.#object.length, "the object fits its memory");
    this.#object.fill(0, indexPosition, sizeBytes);
    writeBlockEntries(this.#view, this.#streams, indexPosition);
    yield* writeStreams(this.#object, this.#view, this.#streams, blockCount, { indexPosition, checkpointPosition }, this.#crc32c);
    const object = this.#object.subarray(0, sizeBytes);
    writeFooter(object, this.#view, indexPosition, indexLength, this.#crc32c);
    return object;
  }
}

function writeHeader(object: Uint8Array, view: DataView, crc32c: Crc32c): void {
  object.set(format.HEADER_MAGIC, 0);
  view.setUint16(8, format.SEGMENT_VERSION);
  view.setUint32(12, crc32c(object, 0, 12));
}

function writeBlockEntries(view: DataView, streams: readonly WrittenStream[], indexPosition: number): void {
  let entry = indexPosition + format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * streams.length;
  for (const { blocks } of streams) {
    for (const { facts: block, position, storedBytes, checksum } of blocks) {
      setUint64(view, entry, position);
      view.setUint32(entry + 8, storedBytes);
      view.setUint32(entry + 12, block.rawBytes);
      view.setUint32(entry + 16, checksum);
      view.setInt32(entry + 20, block.leaderEpoch);
      setUint64(view, entry + 24, block.baseOffset);
      setUint64(view, entry + 32, block.endOffset);
      setInt64(view, entry + 40, block.maxTimestampMs);
      setUint64(view, entry + 48, block.maxTimestampBaseOffset);
      view.setUint32(entry + 56, block.batchCount);
      view.setUint8(entry + 60, block.codec);
      entry += format.BLOCK_ENTRY_BYTES;
    }
  }
}

/** Writes the producer state checkpoints of a segment object, the header of its index, and the index entry of each partition. */
function* writeStreams(
  object: Uint8Array,
  view: DataView,
  streams: readonly WrittenStream[],
  blockCount: number,
  places: { readonly indexPosition: number; readonly checkpointPosition: number },
  crc32c: Crc32c,
): Steps<void> {
  object.set(format.INDEX_MAGIC, places.indexPosition);
  view.setUint16(places.indexPosition + 4, format.SEGMENT_VERSION);
  view.setUint32(places.indexPosition + 8, streams.length);
  view.setUint32(places.indexPosition + 12, blockCount);
  let entry = places.indexPosition + format.INDEX_HEADER_BYTES;
  let position = places.checkpointPosition;
  let pausedAt = position;
  let firstBlock = 0;
  for (const { stream, checkpoint, topicId, blocks } of streams) {
    object.set(topicId, entry);
    view.setInt32(entry + 16, stream.partition);
    view.setUint32(entry + 20, firstBlock);
    view.setUint32(entry + 24, blocks.length);
    if (checkpoint !== undefined) {
      yield* copyInSteps(checkpoint.bytes, object, position);
      view.setUint32(entry + 28, 1);
      setUint64(view, entry + 32, position);
      view.setUint32(entry + 40, checkpoint.bytes.length);
      view.setUint32(entry + 44, yield* checksumInSteps(crc32c, object, position, position + checkpoint.bytes.length));
      setUint64(view, entry + 48, checkpoint.endOffset);
      position += checkpoint.bytes.length;
      if (position - pausedAt >= PIECE_BYTES) {
        pausedAt = position;
        yield;
      }
    }
    firstBlock += blocks.length;
    entry += format.STREAM_ENTRY_BYTES;
  }
  assert(position === places.indexPosition, "checkpoints end where the index begins");
}

function writeFooter(object: Uint8Array, view: DataView, indexPosition: number, indexLength: number, crc32c: Crc32c): void {
  const footer = object.length - format.FOOTER_BYTES;
  setUint64(view, footer, indexPosition);
  view.setUint32(footer + 8, indexLength);
  view.setUint32(footer + 12, crc32c(object, indexPosition, indexPosition + indexLength));
  setUint64(view, footer + 16, object.length);
  view.setUint16(footer + 24, format.SEGMENT_VERSION);
  object.set(format.FOOTER_MAGIC, footer + 28);
  view.setUint32(footer + 36, crc32c(object, footer, footer + 36));
}
