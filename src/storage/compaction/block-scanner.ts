/**
 * Reads a partition's uploaded records from the bucket in offset order, for log compaction. It shares the consumers' indexes and spans, which
 * serve many partitions. It bypasses their cache of blocks.
 *
 * Several GET requests run ahead of the block that is being processed. If a broker has many partitions, each has only a small range in each
 * object. Reading those ranges one request at a time would be slower than the producers write.
 */
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";
import type { SegmentCache } from "../cache/segment-cache.ts";
import type { BytePlace } from "../cache/shared-spans.ts";
import type { CommittedRange } from "../ports.ts";
import type { StoredBlock } from "../segment/open-block.ts";
import { POOLED_FROM_BYTES } from "../segment/repack-block.ts";
import { segmentDamaged, segmentMissing } from "../segment/segment-format.ts";
import type { BlockEntry, SegmentIndex } from "../segment/segment-index.ts";
import { type StreamId, streamKey } from "../types.ts";

export interface BlockScannerOptions {
  readonly store: ObjectStore;
  readonly cache: SegmentCache;
  readonly crc32c: Crc32c;
  readonly metrics: Metrics;
  readonly buffers: BufferPool;
}

export interface RangeBlock extends StoredBlock {
  /**
   * The end of the partition's offset range for which this block is read. The block may also contain batches beyond this offset, which must
   * be ignored.
   */
  readonly endOffset: number;
}

export interface ScannedBlock {
  readonly range: CommittedRange;
  readonly block: RangeBlock;
  /** True if this is the last block of the offset range `range`. */
  readonly isLast: boolean;
}

/** One GET request, for consecutive blocks of a segment object. */
interface BlockRead {
  readonly range: CommittedRange;
  readonly index: SegmentIndex;
  readonly entries: readonly BlockEntry[];
  readonly sizeBytes: number;
  readonly isLast: boolean;
  readonly stored: Promise<Uint8Array>;
  /** A buffer from the pool, into which the object store client may write the response. A small read has none. */
  readonly memory: Uint8Array | undefined;
}

/** The most bytes that one GET requests. A single block that is larger is still fetched with one GET. */
const READ_BYTES = 4 * 1024 * 1024;
const READS_AHEAD = 16;
/** The approximate memory that one scan of a partition needs, for the response that is being processed and for the read-ahead. */
export const SCAN_BYTES = 2 * READ_BYTES;

export class BlockScanner {
  readonly #options: BlockScannerOptions;
  readonly #readBytes: Counter;

  constructor(options: BlockScannerOptions) {
    this.#options = options;
    this.#readBytes = options.metrics.counter(
      "weir_compaction_read_bytes_total",
      "Bytes that log compaction has read from the object store, in both passes and with indexes.",
    );
  }

  /**
   * Yields the blocks of a partition's offset ranges in order. A block's bytes are valid only until the next block is requested. Rejects
   * with an error of the object store, or with the Trouble "segment-missing" or "segment-damaged".
   */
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
      if (memory !== undefined) buffers.give(memory);
    }
  }

  async *#readAhead(stream: StreamId, ranges: readonly CommittedRange[], signal: AbortSignal): AsyncGenerator<BlockRead> {
    const begun = this.#beginReads(stream, ranges, signal);
    const ahead: BlockRead[] = [];
    let aheadBytes = 0;
    for (let isEnd = false; ;) {
      // At least two GET requests are started, however large they are. So one is always in flight while the other's response is processed.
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
      const index = await this.#readIndex(stream, range, signal);
      const blocks = index.listBlocks(range.storedAs ?? stream, range.baseOffset, range.endOffset);
      if (blocks === undefined || blocks.length === 0)
        throw segmentDamaged(range.objectKey, "index", `it lacks ${streamKey(stream)} at offset ${range.baseOffset}`);
      while (blocks.length > 0) {
        const entries = takeSome(blocks);
        const start = entries[0]!.position;
        const end = entries.at(-1)!.position + entries.at(-1)!.storedBytes;
        const memory = end - start < POOLED_FROM_BYTES ? undefined : this.#options.buffers.take(end - start);
        const stored = this.#read(stream, index, entries, { start, end }, signal, memory?.subarray(0, end - start));
        // The scan may end before it awaits this prefetch, so a failure must not become an unhandled rejection. If the scan does await it,
        // the error is thrown there.
        stored.catch(() => undefined);
        yield { range, index, entries, sizeBytes: end - start, isLast: blocks.length === 0, stored, memory };
      }
    }
    return undefined;
  }

  readonly #countRead = (bytes: number): void => this.#readBytes.add(bytes);

  async #readIndex(stream: StreamId, { objectKey, storedAs, objectBytes }: CommittedRange, signal: AbortSignal): Promise<SegmentIndex> {
    const index = await waitForShared(this.#options.cache.getIndex(objectKey, storedAs ?? stream, objectBytes, this.#countRead), signal);
    if (index === undefined) throw segmentMissing(objectKey, streamKey(stream));
    return index;
  }

  async #read(
    stream: StreamId,
    index: SegmentIndex,
    entries: readonly BlockEntry[],
    place: BytePlace,
    signal: AbortSignal,
    into: Uint8Array | undefined,
  ): Promise<Uint8Array> {
    const { store, cache, crc32c } = this.#options;
    const shared = cache.spans.tryRead(index, stream, place, this.#countRead);
    const view = shared && (await waitForShared(shared, signal));
    if (view !== undefined) {
      // A span that was damaged in transit would otherwise stay cached, and fail every later run.
      const isWhole = ({ position, storedBytes, crc }: BlockEntry): boolean =>
        crc32c(view, position - place.start, position - place.start + storedBytes) === crc;
      if (view.length === place.end - place.start && entries.every(isWhole)) return view;
      cache.spans.forget(index, place);
    }
    this.#countRead(place.end - place.start);
    const bytes = await store.get(index.objectKey, place, { signal, priority: "background", ...(into && { into }) });
    if (bytes === undefined) throw segmentMissing(index.objectKey, streamKey(stream));
    return bytes;
  }
}

/** An abort ends only the wait, because consumers may share the request. */
function waitForShared<Value>(request: Promise<Value>, signal: AbortSignal): Promise<Value> {
  request.catch(() => undefined);
  return abortableWait(signal, (resolve, reject) => {
    request.then(resolve, reject);
    return () => {};
  });
}

function takeSome(entries: BlockEntry[]): BlockEntry[] {
  let count = 1;
  let bytes = entries[0]!.storedBytes;
  while (count < entries.length && bytes + entries[count]!.storedBytes <= READ_BYTES) bytes += entries[count++]!.storedBytes;
  return entries.splice(0, count);
}
