/**
 * Reads the batches of a share-partition synchronously: from the WAL's memory buffer, or from batches that were loaded before. So records
 * are read and acquired in one step. If a read from the bucket fails, nothing has been acquired, and no delivery count has risen.
 *
 * Loaded batches are copied, and the storage layer's buffer is released at once. Records may have to wait because the limit of in-flight
 * records is reached, and they must not hold that buffer meanwhile.
 */
import { assert } from "../base/assert.ts";
import type { ByteSource } from "../base/byte-source.ts";
import { readStoredBatch, type StoredBatch } from "../partition/batch/batch-layout.ts";
import { copySlice, forEachBatch } from "../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES, CONTROL_BIT, TRANSACTIONAL_BIT } from "../protocol/record-batch.ts";
import type { LoadedMemory, LoadedRun } from "./loaded-memory.ts";
import { findRangeIndex } from "./sorted-ranges.ts";

export interface Batch {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly maxTimestampMs: number;
  /**
   * The caller that receives the batch must release these bytes. They are undefined for a transaction marker, an aborted batch, or offsets
   * that a read has proved to be empty.
   */
  readonly bytes: ByteSource | undefined;
}

interface Run extends LoadedRun {
  /**
   * The consecutive batches that one read has loaded. They cover all offsets from `baseOffset` to `lastOffset`, with placeholders for
   * offsets that have no records.
   */
  readonly batches: readonly Batch[];
  readonly baseOffset: number;
  readonly lastOffset: number;
}

const header = new Uint8Array(BATCH_HEADER_BYTES);
const headerView = viewOf(header);

const nothingAt = (baseOffset: number, lastOffset: number): Batch => ({ baseOffset, lastOffset, maxTimestampMs: -1, bytes: undefined });

export class BatchReader {
  readonly #log: PartitionLog;
  readonly #memory: LoadedMemory;
  /** The loaded runs of batches. They are disjoint, and in ascending order. */
  readonly #runs: Run[] = [];
  #isReadCommitted = false;

  constructor(log: PartitionLog, memory: LoadedMemory) {
    this.#log = log;
    this.#memory = memory;
  }

  get endOffset(): number {
    return this.#log.getVisibleEnd(this.#isReadCommitted);
  }

  setIsolation(isReadCommitted: boolean): void {
    if (isReadCommitted === this.#isReadCommitted) return;
    this.#isReadCommitted = isReadCommitted;
    this.dropBelow(Number.POSITIVE_INFINITY);
  }

  /** Returns the batch with this offset, which must be below `endOffset`. Returns undefined if the batch must be loaded first. */
  tryGet(offset: number): Batch | undefined {
    const run = this.#runs[findRangeIndex(this.#runs, offset)];
    if (run !== undefined && run.baseOffset <= offset) {
      this.#memory.touch(run);
      return run.batches[findRangeIndex(run.batches, offset)];
    }
    const slice = this.#log.tryRead(offset, { endOffset: this.endOffset, maxBytes: 0, atLeastOneBatch: true });
    if (slice === undefined) return undefined;
    let batch: Batch | undefined;
    if (slice.sizeBytes > 0 && slice.tryCopy(0, BATCH_HEADER_BYTES, header, 0)) {
      const stored = readStoredBatch(headerView, 0);
      batch = stored.baseOffset > offset ? nothingAt(offset, stored.baseOffset - 1) : this.#describe(stored, slice);
    }
    if (batch?.bytes === undefined) slice.release();
    return batch;
  }

  /** Returns the number of bytes that are available from `offset` on. It stops counting when it knows that there are at least `bytes`. */
  countBytes(offset: number, bytes: number): number {
    const { endOffset } = this;
    const slice = this.#log.tryRead(offset, { endOffset, maxBytes: bytes, atLeastOneBatch: true });
    if (slice === undefined) return bytes;
    slice.release();
    return slice.nextOffset < endOffset ? bytes : slice.sizeBytes;
  }

  /**
   * Loads batches from `offset` on into memory, and returns their size in bytes. If the log changes meanwhile, they are discarded, so
   * `tryGet` may still not find them. Rejects if the batch at `offset` cannot be read.
   */
  async load(offset: number, maxBytes: number, signal: AbortSignal): Promise<number> {
    const log = this.#log;
    const { purgedEndOffset } = log;
    const isReadCommitted = this.#isReadCommitted;
    const limits = { endOffset: this.endOffset, maxBytes, atLeastOneBatch: true, emptyBatchBytes: BATCH_HEADER_BYTES };
    const slice = await log.read(offset, limits, signal);
    const bytes = await copySlice(slice).finally(() => slice.release());
    // Discard the loaded batches if the log may no longer know which of them were aborted. The log forgets an aborted transaction when its
    // start offset passes it, or when log compaction purges it. Either may have happened during the read. A closed log is not told of such
    // changes, so its batches are discarded too.
    const isPurged = log.purgedEndOffset !== purgedEndOffset && offset < log.purgedEndOffset;
    if (signal.aborted || !log.isServing || offset < log.logStartOffset || isPurged || isReadCommitted !== this.#isReadCommitted) return 0;
    // A read that returns nothing is treated as an error. It does not prove that these offsets have no records, so they must not be
    // skipped.
    if (slice.nextOffset <= offset) throw new Error(`nothing can be read at offset ${offset}, below the end ${limits.endOffset}`);
    const batches: Batch[] = [];
    let next = offset;
    forEachBatch(bytes, viewOf(bytes), (stored) => {
      if (stored.baseOffset > next) batches.push(nothingAt(next, stored.baseOffset - 1));
      batches.push(this.#describe(stored, new LoadedBytes(bytes, stored.start, stored.end - stored.start)));
      next = stored.lastOffset + 1;
    });
    if (slice.nextOffset > next) batches.push(nothingAt(next, slice.nextOffset - 1));
    this.#keep(batches, bytes.length);
    return bytes.length;
  }

  dropBelow(offset: number): void {
    while (this.#runs.length > 0 && this.#runs[0]!.lastOffset < offset) this.#memory.remove(this.#runs.shift()!);
  }

  #keep(batches: readonly Batch[], sizeBytes: number): void {
    const runs = this.#runs;
    const { baseOffset } = batches[0]!;
    const { lastOffset } = batches.at(-1)!;
    const run: Run = {
      batches,
      baseOffset,
      lastOffset,
      sizeBytes,
      isUsed: true,
      evict: () => runs.splice(findRangeIndex(runs, baseOffset), 1),
    };
    const index = findRangeIndex(runs, baseOffset);
    while (index < runs.length && runs[index]!.baseOffset <= lastOffset) this.#memory.remove(runs.splice(index, 1)[0]!);
    runs.splice(index, 0, run);
    this.#memory.add(run);
  }

  #describe({ baseOffset, lastOffset, maxTimestampMs, attributes, recordCount, producerId }: StoredBatch, bytes: ByteSource): Batch {
    const isAborted =
      this.#isReadCommitted &&
      (attributes & TRANSACTIONAL_BIT) !== 0 &&
      this.#log.listAborted(baseOffset, lastOffset + 1).some((aborted) => aborted.producerId === producerId);
    const hasRecords = recordCount > 0 && (attributes & CONTROL_BIT) === 0 && !isAborted;
    return { baseOffset, lastOffset, maxTimestampMs, bytes: hasRecords ? bytes : undefined };
  }
}

/** The bytes of a loaded batch. The garbage collector frees them, so any number of responses can share them. */
class LoadedBytes implements ByteSource {
  readonly sizeBytes: number;
  readonly #bytes: Uint8Array;
  readonly #start: number;

  constructor(bytes: Uint8Array, start: number, sizeBytes: number) {
    this.#bytes = bytes;
    this.#start = start;
    this.sizeBytes = sizeBytes;
  }

  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean {
    assert(from >= 0 && from + length <= this.sizeBytes, "a copy stays within the batch");
    target.set(this.#bytes.subarray(this.#start + from, this.#start + from + length), targetOffset);
    return true;
  }

  load(): Promise<void> {
    return Promise.resolve();
  }

  release(): void {}
}
