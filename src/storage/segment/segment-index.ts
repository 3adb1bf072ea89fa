/**
 * The index of one segment object, which is stored at the object's end. The class keeps the index's bytes and decodes entries on demand, so
 * a cached index takes only its stored size. `open` verifies the checksums of the footer and the index, and every bound that a later read
 * relies on.
 */
import { assert } from "../../base/assert.ts";
import { findFirstIndex } from "../../base/collections/lists.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { type StreamId, streamKey } from "../types.ts";
import { getInt64, getUint64 } from "./integers.ts";
import * as format from "./segment-format.ts";
import type { FinishedBlock } from "./segment-writer.ts";

export interface BlockEntry extends Omit<FinishedBlock, "stored" | "codec"> {
  /** The position of the block among all blocks of its object, from 0. Together with the object's key, it identifies the block. */
  readonly number: number;
  readonly position: number;
  readonly storedBytes: number;
  readonly crc: number;
  readonly codec: number;
}

export interface StreamEntry {
  readonly stream: StreamId;
  readonly firstBlock: number;
  readonly blockCount: number;
  readonly checkpoint:
    | { readonly position: number; readonly sizeBytes: number; readonly crc: number; readonly endOffset: number }
    | undefined;
}

export class SegmentIndex {
  readonly objectKey: string;
  readonly streamCount: number;
  readonly blockCount: number;
  readonly objectSizeBytes: number;
  /** The byte position in the object at which the index begins. All blocks and checkpoints come before it. */
  readonly position: number;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;

  private constructor(objectKey: string, bytes: Uint8Array, position: number, objectSizeBytes: number) {
    this.objectKey = objectKey;
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.position = position;
    this.objectSizeBytes = objectSizeBytes;
    this.streamCount = this.#view.getUint32(8);
    this.blockCount = this.#view.getUint32(12);
  }

  /** Bytes of memory that the index holds. */
  get sizeBytes(): number {
    return this.#bytes.length;
  }

  /**
   * Parses and verifies the index of a segment object. `tail` is the end of the object, and must contain the whole index. Throws the
   * Trouble "segment-damaged" or "segment-version-unknown".
   */
  static open(objectKey: string, tail: Uint8Array, objectSizeBytes: number, crc32c: Crc32c): SegmentIndex {
    const damaged = (part: string, detail: string) => format.segmentDamaged(objectKey, part, detail);
    if (tail.length < format.FOOTER_BYTES + format.INDEX_HEADER_BYTES)
      throw damaged("footer", `the object has only ${objectSizeBytes} bytes`);
    const view = new DataView(tail.buffer, tail.byteOffset, tail.byteLength);
    const footer = tail.length - format.FOOTER_BYTES;
    if (!format.hasMagic(tail, footer + 28, format.FOOTER_MAGIC)) throw damaged("footer", "wrong magic");
    if (crc32c(tail, footer, footer + 36) !== view.getUint32(footer + 36)) throw damaged("footer", "wrong CRC32C");
    const version = view.getUint16(footer + 24);
    if (version !== format.SEGMENT_VERSION) throw format.segmentVersionUnknown(objectKey, version);
    const position = getUint64(view, footer);
    const length = view.getUint32(footer + 8);
    if (getUint64(view, footer + 16) !== objectSizeBytes)
      throw damaged("footer", `the object has ${objectSizeBytes} bytes, not those it states`);
    if (position + length + format.FOOTER_BYTES !== objectSizeBytes || length > footer || length < format.INDEX_HEADER_BYTES) {
      throw damaged("footer", "the index's place is impossible");
    }
    const start = footer - length;
    if (crc32c(tail, start, footer) !== view.getUint32(footer + 12)) throw damaged("index", "wrong CRC32C");
    const index = new SegmentIndex(objectKey, tail.slice(start, footer), position, objectSizeBytes);
    index.#check();
    return index;
  }

  #check(): void {
    const damaged = (detail: string) => format.segmentDamaged(this.objectKey, "index", detail);
    if (!format.hasMagic(this.#bytes, 0, format.INDEX_MAGIC)) throw damaged("wrong magic");
    if (this.#view.getUint16(4) !== format.SEGMENT_VERSION) throw format.segmentVersionUnknown(this.objectKey, this.#view.getUint16(4));
    const expected = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * this.streamCount + format.BLOCK_ENTRY_BYTES * this.blockCount;
    if (expected !== this.#bytes.length) throw damaged("its counts and length disagree");
    let block = 0;
    for (let i = 0; i < this.streamCount; i += 1) {
      const stream = this.#readStream(format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * i, "");
      if (stream.firstBlock !== block) throw damaged(`stream entry ${i} is out of place`);
      block += stream.blockCount;
      if (block > this.blockCount) throw damaged(`stream entry ${i} names blocks that are not there`);
      let next = 0;
      for (let number = stream.firstBlock; number < block; number += 1) {
        const entry = this.getBlock(number);
        const inPlace = entry.position >= format.HEADER_BYTES && entry.position + entry.storedBytes <= this.position;
        if (!inPlace || !(entry.baseOffset >= next && entry.endOffset > entry.baseOffset))
          throw damaged(`block entry ${number} is out of place`);
        next = entry.endOffset;
      }
      const checkpoint = stream.checkpoint;
      if (checkpoint !== undefined && !(checkpoint.position + checkpoint.sizeBytes <= this.position))
        throw damaged(`checkpoint ${i} is out of place`);
    }
    if (block !== this.blockCount) throw damaged("it has blocks of no stream");
  }

  getStream(i: number): StreamEntry {
    assert(i >= 0 && i < this.streamCount, "a stream entry's number is in range");
    const at = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * i;
    return this.#readStream(at, Buffer.from(this.#bytes.buffer, this.#bytes.byteOffset + at, 16).toString("base64url"));
  }

  #readStream(at: number, topicId: string): StreamEntry {
    const view = this.#view;
    return {
      stream: { topicId, partition: view.getInt32(at + 16) },
      firstBlock: view.getUint32(at + 20),
      blockCount: view.getUint32(at + 24),
      checkpoint:
        view.getUint32(at + 28) === 0
          ? undefined
          : {
              position: getUint64(view, at + 32),
              sizeBytes: view.getUint32(at + 40),
              crc: view.getUint32(at + 44),
              endOffset: getUint64(view, at + 48),
            },
    };
  }

  /**
   * The byte position of the object's first producer state checkpoint. The other checkpoints follow it, up to the index. If there is none,
   * this is the position of the index.
   */
  get checkpointsPosition(): number {
    for (let i = 0; i < this.streamCount; i += 1) {
      const at = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * i;
      if (this.#view.getUint32(at + 28) !== 0) return getUint64(this.#view, at + 32);
    }
    return this.position;
  }

  /** Calls `visit` with the bytes [start, end) that each partition's blocks take, and then with those of each checkpoint. */
  forEachPart(visit: (start: number, end: number) => void): void {
    const view = this.#view;
    const blocksAt = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * this.streamCount;
    for (let at = format.INDEX_HEADER_BYTES; at < blocksAt; at += format.STREAM_ENTRY_BYTES) {
      const first = blocksAt + format.BLOCK_ENTRY_BYTES * view.getUint32(at + 20);
      const last = first + format.BLOCK_ENTRY_BYTES * (view.getUint32(at + 24) - 1);
      if (last >= first) visit(getUint64(view, first), getUint64(view, last) + view.getUint32(last + 8));
    }
    for (let at = format.INDEX_HEADER_BYTES; at < blocksAt; at += format.STREAM_ENTRY_BYTES) {
      if (view.getUint32(at + 28) !== 0) visit(getUint64(view, at + 32), getUint64(view, at + 32) + view.getUint32(at + 40));
    }
  }

  /**
   * Returns the index entry of a partition, or undefined if the object has none. The binary search allocates no typed arrays, because a
   * single Fetch request for old records of many partitions calls it hundreds of times.
   */
  findStream(id: StreamId): StreamEntry | undefined {
    const wanted = toWords(id.topicId);
    let low = 0;
    let high = this.streamCount;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const at = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * middle;
      let order = 0;
      for (let word = 0; word < wanted.length && order === 0; word += 1) order = this.#view.getUint32(at + 4 * word) - wanted[word]!;
      order ||= this.#view.getInt32(at + 16) - id.partition;
      if (order === 0) return this.#readStream(at, id.topicId);
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  getBlock(number: number): BlockEntry {
    assert(number >= 0 && number < this.blockCount, "a block's number is in range");
    const at = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * this.streamCount + format.BLOCK_ENTRY_BYTES * number;
    const view = this.#view;
    return {
      number,
      position: getUint64(view, at),
      storedBytes: view.getUint32(at + 8),
      rawBytes: view.getUint32(at + 12),
      crc: view.getUint32(at + 16),
      leaderEpoch: view.getInt32(at + 20),
      baseOffset: getUint64(view, at + 24),
      endOffset: getUint64(view, at + 32),
      maxTimestampMs: getInt64(view, at + 40),
      maxTimestampBaseOffset: getUint64(view, at + 48),
      batchCount: view.getUint32(at + 56),
      codec: view.getUint8(at + 60),
    };
  }

  /**
   * Returns the number of the partition's block that contains `offset`, or else of its first block above that offset. Returns undefined if
   * there is none.
   */
  findBlock(stream: StreamEntry, offset: number): number | undefined {
    const end = stream.firstBlock + stream.blockCount;
    const ends = format.INDEX_HEADER_BYTES + format.STREAM_ENTRY_BYTES * this.streamCount + 32;
    const first = findFirstIndex(
      stream.firstBlock,
      end,
      (block) => getUint64(this.#view, ends + format.BLOCK_ENTRY_BYTES * block) > offset,
    );
    return first < end ? first : undefined;
  }

  /**
   * Lists the partition's blocks that overlap the offsets [fromOffset, endOffset). Returns undefined if the object has no block of the
   * partition that ends above `fromOffset`.
   */
  listBlocks(id: StreamId, fromOffset: number, endOffset: number): BlockEntry[] | undefined {
    const stream = this.findStream(id);
    const first = stream && this.findBlock(stream, fromOffset);
    if (stream === undefined || first === undefined) return undefined;
    const entries: BlockEntry[] = [];
    for (let number = first; number < stream.firstBlock + stream.blockCount; number += 1) {
      const entry = this.getBlock(number);
      if (entry.baseOffset >= endOffset) break;
      entries.push(entry);
    }
    return entries;
  }
}

let lastTopic = { topicId: "", words: [0, 0, 0, 0] };

/** Converts a topic id to four big-endian 32-bit numbers, which can be compared with the ids in an index. The last result is cached. */
function toWords(topicId: string): readonly number[] {
  if (topicId !== lastTopic.topicId) {
    const bytes = format.topicIdBytes(topicId);
    assert(bytes.length === 16, "a topic id has 16 bytes", topicId);
    lastTopic = { topicId, words: [0, 4, 8, 12].map((at) => bytes.readUInt32BE(at)) };
  }
  return lastTopic.words;
}

/** Returns the name of a block for error messages, such as "block 3 of AAAA-0 [17, 42)". */
export function describeBlock(stream: StreamId, entry: BlockEntry): string {
  return `block ${entry.number} of ${streamKey(stream)} [${entry.baseOffset}, ${entry.endOffset})`;
}
