/**
 * The part of log compaction that filters record batches and builds a new segment object from the rest. It runs off the event loop. A
 * subclass of `RewriteJob` decides which records of each batch are kept.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { DataBlock, IsBatchCompressed } from "../segment/data-block.ts";
import { moveBlock, type RepackedBatch, type RepackedBlock, type RepackOptions, repackBlock } from "../segment/repack-block.ts";
import { BLOCK_TARGET_BYTES, CODEC_ZSTD } from "../segment/segment-format.ts";
import { SegmentWriter, segmentBytes } from "../segment/segment-writer.ts";
import type { StreamId } from "../types.ts";
import { isYieldedKey } from "../upload/object-keys.ts";
import type { RangeBlock } from "./block-scanner.ts";
import { ScanJob, type ScanTools } from "./scan-job.ts";

export interface RewriteTools extends ScanTools {
  readonly crc32c: Crc32c;
  readonly isBatchCompressed: IsBatchCompressed;
}

export interface RewriteInput {
  readonly stream: StreamId;
  readonly zstdLevel: number;
}

export interface NewBatch {
  readonly bytes: Uint8Array;
  readonly maxTimestampMs: number;
}

export interface BatchRules {
  /**
   * Returns the batch without the records that compaction removes, or undefined if no record is left. `batch` is valid only during the
   * call, and the result only until the next call.
   */
  readonly compact: (batch: Uint8Array) => NewBatch | undefined;
  /**
   * Returns a batch without records that spans the same offsets as `batch`, in newly allocated memory. It is written in place of a batch
   * that compaction has removed, where the log must not have a gap in its offsets.
   */
  readonly empty: (batch: Uint8Array) => NewBatch;
}

/** The state of the new segment object that log compaction is building. */
export interface RewriteProgress {
  /** The stored size of the blocks that are already complete in the new object. */
  readonly storedBytes: number;
  readonly payloadBytes: number;
  /**
   * True if compaction has changed or removed a batch, so that the new object differs from the old data. Removing an empty batch does not
   * count. An earlier compaction may have left one at the end of every offset range, and if it counted, each run would rewrite all ranges.
   */
  readonly isChanged: boolean;
}

export interface RewrittenObject {
  readonly bytes: Uint8Array;
  /** The total size of the record batches in the new object, before Weir's own compression. */
  readonly sizeBytes: number;
  readonly maxTimestampMs: number | undefined;
}

type ObjectOptions = RewriteTools & RepackOptions & RewriteInput;

export abstract class RewriteJob extends ScanJob {
  readonly #options: ObjectOptions;
  #object: NewObject;

  constructor({ stream, zstdLevel }: RewriteInput, tools: RewriteTools) {
    super(stream, tools);
    this.#options = { ...tools, stream, zstdLevel };
    this.#object = new NewObject(this.#options);
  }

  /** Returns the functions with which `add` compacts each batch. */
  protected abstract getRules(): BatchRules;

  /**
   * Compacts the batches of one stored block, and adds the remaining ones to the new object. Rejects with the error "segment-damaged" if
   * the block is damaged.
   */
  async add(stored: RangeBlock): Promise<RewriteProgress> {
    await this.withBlock(stored, (block, batchCount) => this.#object.add(stored, block, batchCount, this.getRules()));
    return this.#object.progress;
  }

  /** Completes the new object, after which no block may be added. Returns how many bytes of memory `write` needs for it. */
  seal(): Promise<number> {
    return this.#object.seal();
  }

  /** Writes the completed segment object to the start of `memory`, and begins a new, empty object. */
  async write(memory: Uint8Array): Promise<RewrittenObject> {
    const written = await this.#object.write(memory);
    this.discard();
    return written;
  }

  /** Drops the segment object that is being built, and begins a new, empty one. */
  discard(): void {
    this.#object.free();
    this.#object = new NewObject(this.#options);
  }

  override close(): void {
    this.#object.free();
  }
}

class NewObject {
  readonly #options: ObjectOptions;
  readonly #blocks: RepackedBlock[] = [];
  #pending: RepackedBatch[] = [];
  /**
   * A pooled buffer with copies of the batches that wait to be packed into the next block. They are copied because the memory of the blocks
   * that they came from is reused.
   */
  #staging: Uint8Array | undefined;
  #pendingBytes = 0;
  /**
   * An empty batch that stands in for the most recently added batch, if compaction has removed all of its records. It spans the same
   * offsets. If no further batch is added, it is written as the last one, so that the new object ends at the same offset as the old data.
   */
  #removed: RepackedBatch | undefined;
  #leaderEpoch = 0;
  #isCompressed = false;
  #isChanged = false;
  #storedBytes = 0;
  #payloadBytes = 0;
  #maxTimestampMs: number | undefined;

  constructor(options: ObjectOptions) {
    this.#options = options;
  }

  get progress(): RewriteProgress {
    return { storedBytes: this.#storedBytes, payloadBytes: this.#payloadBytes + this.#pendingBytes, isChanged: this.#isChanged };
  }

  async add({ objectKey, entry }: RangeBlock, block: DataBlock, batchCount: number, rules: BatchRules): Promise<void> {
    const { leaderEpoch } = entry;
    const hasYielded = isYieldedKey(objectKey) && this.#options.zstdLevel > 0;
    const slices = new TimeSlices(this.#options.clock, "log compaction");
    if (leaderEpoch !== this.#leaderEpoch) await this.#closeBlock();
    this.#leaderEpoch = leaderEpoch;
    for (let batch = 0; batch < batchCount; batch += 1) {
      const old = block.bytes.subarray(block.batchStart(batch), block.batchStart(batch + 1));
      const kept = rules.compact(old);
      this.#isChanged ||= kept?.bytes !== old && Buffer.compare(rules.empty(old).bytes, old) !== 0;
      const offsets = { baseOffset: block.baseOffset(batch), lastOffset: block.lastOffset(batch) };
      this.#removed = kept === undefined && batch === batchCount - 1 ? { ...rules.empty(old), ...offsets } : undefined;
      if (slices.isOver) await slices.next();
      if (kept === undefined) continue;
      if (this.#pending.length > 0 && this.#pendingBytes + kept.bytes.length > BLOCK_TARGET_BYTES) await this.#closeBlock();
      const isLarge = kept.bytes.length > BLOCK_TARGET_BYTES;
      this.#pending.push({ ...kept, ...offsets, bytes: isLarge ? kept.bytes : this.#stage(kept.bytes) });
      this.#pendingBytes += kept.bytes.length;
      this.#isCompressed ||= entry.codec === CODEC_ZSTD || (hasYielded && !this.#options.isBatchCompressed(old, 0));
      if (isLarge) await this.#closeBlock();
    }
  }

  async seal(): Promise<number> {
    if (this.#removed !== undefined) {
      this.#pending.push(this.#removed);
      this.#pendingBytes += this.#removed.bytes.length;
    }
    await this.#closeBlock();
    return segmentBytes(1, this.#blocks.length, this.#storedBytes, 0);
  }

  async write(memory: Uint8Array): Promise<RewrittenObject> {
    const { stream, crc32c, buffers, clock } = this.#options;
    const slices = new TimeSlices(clock, "log compaction");
    const writer = new SegmentWriter(memory, crc32c);
    writer.beginStream(stream, undefined);
    for (const block of this.#blocks.splice(0)) {
      moveBlock(block, writer, buffers);
      if (slices.isOver) await slices.next();
    }
    return { bytes: writer.finish(), sizeBytes: this.#payloadBytes, maxTimestampMs: this.#maxTimestampMs };
  }

  /** Returns the memory of this unfinished segment object to the pool. The object must not be used afterwards. */
  free(): void {
    const memories = [this.#staging, ...this.#blocks.map(({ memory }) => memory)];
    for (const memory of memories) if (memory !== undefined) this.#options.buffers.give(memory);
  }

  #stage(batch: Uint8Array): Uint8Array {
    this.#staging ??= this.#options.buffers.take(BLOCK_TARGET_BYTES);
    this.#staging.set(batch, this.#pendingBytes);
    return this.#staging.subarray(this.#pendingBytes, this.#pendingBytes + batch.length);
  }

  async #closeBlock(): Promise<void> {
    if (this.#pending.length === 0) return;
    const block = await repackBlock(this.#pending, this.#leaderEpoch, this.#isCompressed, this.#options);
    if (this.#staging !== undefined) this.#options.buffers.give(this.#staging);
    this.#staging = undefined;
    this.#blocks.push(block);
    if (block.maxTimestampMs >= 0) this.#maxTimestampMs = Math.max(this.#maxTimestampMs ?? 0, block.maxTimestampMs);
    this.#storedBytes += block.stored.length;
    this.#payloadBytes += this.#pendingBytes;
    this.#pending = [];
    this.#pendingBytes = 0;
    this.#isCompressed = false;
  }
}
