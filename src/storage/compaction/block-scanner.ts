/**
 * Reads a partition's uploaded records from the bucket in offset order, for log compaction. It bypasses the consumers' caches.
 *
 * Reads are started ahead of what is looked at. A partition of many has a small range in each object, and one request after the other would
 * take longer than its records took to arrive.
 */
import type { BufferPool } from "../../base/buffer-pool.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { GetOptions } from "../../objectstore/object-store.ts";
import type { CommittedRange } from "../ports.ts";
import type { StoredBlock } from "../segment/open-block.ts";
import { type IndexSource, readIndex } from "../segment/read-index.ts";
import { SEGMENT_TAIL_BYTES, segmentDamaged, segmentMissing } from "../segment/segment-format.ts";
import type { BlockEntry, SegmentIndex } from "../segment/segment-index.ts";
import { type StreamId, streamKey } from "../types.ts";

export interface BlockScannerOptions extends IndexSource {
  readonly buffers: BufferPool;
}

export interface RangeBlock extends StoredBlock {
  /** The end of its range. The block may have batches behind it. */
  readonly endOffset: number;
}

export interface ScannedBlock {
  readonly range: CommittedRange;
  readonly block: RangeBlock;
  /** The range ends with it. */
  readonly isLast: boolean;
}

/** Blocks that one request asks for. */
interface BlockRead {
  readonly range: CommittedRange;
  readonly index: SegmentIndex;
  readonly entries: readonly BlockEntry[];
  readonly sizeBytes: number;
  readonly isLast: boolean;
  readonly stored: Promise<Uint8Array>;
  /** Pooled memory. The store may read into it. */
  readonly memory: Uint8Array;
}

/** Stored bytes that one GET asks for at most, unless a block alone is larger. */
const READ_BYTES = 4 * 1024 * 1024;
const READS_AHEAD = 16;
/** Memory of a scan, about: the request that is looked at and what is read ahead. */
export const SCAN_BYTES = 2 * READ_BYTES;
/** Indexes are small, and each serves all partitions that have records in the object. */
const INDEX_CACHE_BYTES = 4 * 1024 * 1024;

export class BlockScanner {
  readonly #options: BlockScannerOptions;
  readonly #indexes = new LruCache<SegmentIndex>(INDEX_CACHE_BYTES);

  constructor(options: BlockScannerOptions) {
    this.#options = options;
  }

  /** A block is valid until the next one is asked for. Rejects with a Trouble: the store's, "segment-missing" or "segment-damaged". */
  async *scan(stream: StreamId, ranges: readonly CommittedRange[], signal: AbortSignal): AsyncGenerator<ScannedBlock> {
    const { buffers } = this.#options;
    for await (const { range, index, entries, isLast, stored, memory } of this.#readAhead(stream, ranges, signal)) {
      const bytes = await stored;
      const start = entries[0]!.position;
      for (const entry of entries) {
        const own = bytes.subarray(entry.position - start, entry.position - start + entry.storedBytes);
        const block = { objectKey: index.objectKey, entry, stored: own, endOffset: range.endOffset };
        yield { range, block, isLast: isLast && entry === entries.at(-1) };
      }
      buffers.give(memory);
    }
  }

  async *#readAhead(stream: StreamId, ranges: readonly CommittedRange[], signal: AbortSignal): AsyncGenerator<BlockRead> {
    const begun = this.#beginReads(stream, ranges, signal);
    const ahead: BlockRead[] = [];
    let aheadBytes = 0;
    for (let isEnd = false; ; ) {
      // One more than the one that is looked at next, however large they are.
      while (!isEnd && (ahead.length < 2 || (aheadBytes < READ_BYTES && ahead.length < READS_AHEAD))) {
        const { value, done } = await begun.next();
        isEnd = done === true;
        if (value === undefined) break;
        ahead.push(value);
        aheadBytes += value.sizeBytes;
      }
      const next = ahead.shift();
      if (next === undefined) return;
      aheadBytes -= next.sizeBytes;
      yield next;
    }
  }

  async *#beginReads(stream: StreamId, ranges: readonly CommittedRange[], signal: AbortSignal): AsyncGenerator<BlockRead, undefined> {
    for (const range of ranges) {
      const index = await this.#readIndex(stream, range.objectKey, signal);
      const blocks = index.listBlocks(range.storedAs ?? stream, range.baseOffset, range.endOffset);
      if (blocks === undefined || blocks.length === 0)
        throw segmentDamaged(range.objectKey, "index", `it lacks ${streamKey(stream)} at offset ${range.baseOffset}`);
      while (blocks.length > 0) {
        const entries = takeSome(blocks);
        const start = entries[0]!.position;
        const end = entries.at(-1)!.position + entries.at(-1)!.storedBytes;
        const memory = this.#options.buffers.take(end - start);
        const stored = this.#read(stream, range.objectKey, { start, end }, { signal, into: memory.subarray(0, end - start) });
        // A caller that gets there receives the failure. Nobody does when the scan has ended before.
        stored.catch(() => undefined);
        yield { range, index, entries, sizeBytes: end - start, isLast: blocks.length === 0, stored, memory };
      }
    }
    return undefined;
  }

  async #readIndex(stream: StreamId, objectKey: string, signal: AbortSignal): Promise<SegmentIndex> {
    const known = this.#indexes.get(objectKey);
    if (known !== undefined) return known;
    const index = await readIndex(this.#options, objectKey, SEGMENT_TAIL_BYTES, signal);
    if (index === undefined) throw segmentMissing(objectKey, streamKey(stream));
    this.#indexes.set(objectKey, index, index.sizeBytes);
    return index;
  }

  async #read(stream: StreamId, objectKey: string, place: { start: number; end: number }, options: GetOptions): Promise<Uint8Array> {
    const bytes = await this.#options.store.get(objectKey, place, { ...options, priority: "background" });
    if (bytes === undefined) throw segmentMissing(objectKey, streamKey(stream));
    return bytes;
  }
}

function takeSome(entries: BlockEntry[]): BlockEntry[] {
  let count = 1;
  let bytes = entries[0]!.storedBytes;
  while (count < entries.length && bytes + entries[count]!.storedBytes <= READ_BYTES) bytes += entries[count++]!.storedBytes;
  return entries.splice(0, count);
}
