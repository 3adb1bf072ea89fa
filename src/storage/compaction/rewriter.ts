/**
 * Rewrites a stream's committed ranges, with other batches in them: the part of log compaction that knows no Kafka. What becomes of a batch
 * is the caller's rule.
 *
 * Ranges are replaced from the first to the last, each object when it is full. The first one that the metadata log refuses ends the run.
 * Later ranges were compacted on the assumption that this one is replaced. The last batch of a new range stays, if need be without content,
 * so that no range ends with a gap.
 */

import type { Clock } from "../../base/clock.ts";
import type { Pacer } from "../../base/rates/pacer.ts";
import { Turns } from "../../base/turns.ts";
import type { MemoryBudget } from "../cache/memory-budget.ts";
import { type RangeLimits, RangeSpan } from "../merge/merge-plan.ts";
import type { CommittedRange, ObjectReplacementPort, RangeCompaction } from "../ports.ts";
import type { IsBatchCompressed } from "../segment/data-block.ts";
import { moveBlock, type RepackedBatch, type RepackedBlock, repackBlock } from "../segment/repack-block.ts";
import { BLOCK_TARGET_BYTES, CODEC_ZSTD } from "../segment/segment-format.ts";
import { SegmentWriter, segmentBytes } from "../segment/segment-writer.ts";
import type { StreamId } from "../types.ts";
import { findLargeBytes } from "../upload/large-ranges.ts";
import { isYieldedKey } from "../upload/object-keys.ts";
import type { ObjectWriter } from "../upload/object-writer.ts";
import { BlockScanner, type BlockScannerOptions, SCAN_BYTES, type ScannedBlock } from "./block-scanner.ts";

/** Blocks are read ahead, so they arrive in bursts. */
const CREDIT_MS = 1_000;

export interface RewriterOptions extends BlockScannerOptions {
  readonly replacements: ObjectReplacementPort;
  readonly writer: ObjectWriter;
  readonly clock: Clock;
  readonly zstdLevel: number;
  readonly isBatchCompressed: IsBatchCompressed;
  readonly objectBytes: number;
  /** Shared with uploads. */
  readonly budget: MemoryBudget;
  /** Of the bytes that are read and written. Shared with merging. */
  readonly pacer: Pacer;
}

export interface NewBatch {
  readonly bytes: Uint8Array;
  readonly maxTimestampMs: number;
}

export interface RewriteRules {
  /** What is left of a batch; undefined: nothing. The batch is valid during the call, and the result until the next one. */
  readonly compact: (batch: Uint8Array) => NewBatch | undefined;
  /** What stands for a batch whose offsets must stay covered, in memory of its own. */
  readonly empty: (batch: Uint8Array) => NewBatch;
  /** What becomes one range. */
  readonly limits: RangeLimits;
  /** A range that would stay the same is left where it is, except the last one. Default: all ranges are rewritten. */
  readonly keepsUnchanged?: boolean;
  /** Ranges inside a page cannot be replaced. This pages in [baseOffset, endOffset), and rejects with a Trouble. */
  readonly uncover?: (baseOffset: number, endOffset: number) => Promise<void>;
  /** False: nothing more is replaced. */
  readonly isWanted: () => boolean;
  /** The metadata log is about to receive a new object. */
  readonly onReplacing: () => void;
}

export interface RewriteResult {
  /** False: something has changed meanwhile, so that the metadata log has refused an object or no more are wanted. */
  readonly isComplete: boolean;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly objectCount: number;
  /** Memory that was held for the new objects. */
  readonly bufferBytes: number;
}

/** Memory of an output: its blocks, and the object that they are copied into. */
const COPIES = 2;

export class Rewriter {
  readonly #options: RewriterOptions;
  readonly #scanner: BlockScanner;

  constructor(options: RewriterOptions) {
    this.#options = options;
    this.#scanner = new BlockScanner(options);
  }

  /**
   * Shows every batch of the ranges, in order, until `visit` answers false. The bytes are valid during the visit. Answers how many ranges
   * were shown whole.
   */
  async scan(
    stream: StreamId,
    ranges: readonly CommittedRange[],
    visit: (batch: Uint8Array) => boolean,
    signal: AbortSignal,
  ): Promise<number> {
    const turns = new Turns(this.#options.clock);
    const lease = await this.#options.budget.acquire(SCAN_BYTES, signal);
    let whole = 0;
    try {
      for await (const { block, batchCount, entry, isLast } of this.#scanner.scan(stream, ranges, signal)) {
        for (let batch = 0; batch < batchCount; batch += 1) {
          if (!visit(block.bytes.subarray(block.batchStart(batch), block.batchStart(batch + 1)))) return whole;
          if (turns.isOver) await turns.next();
        }
        whole += Number(isLast);
        await this.#pace(entry.storedBytes, signal);
      }
      return whole;
    } finally {
      lease.release();
    }
  }

  /** `compaction` is committed with the last object. Rejects with a Trouble, or with `signal.reason`. */
  async rewrite(
    stream: StreamId,
    ranges: readonly CommittedRange[],
    rules: RewriteRules,
    compaction: RangeCompaction,
    signal: AbortSignal,
  ): Promise<RewriteResult> {
    const { budget, objectBytes, store, buffers } = this.#options;
    // Small partitions leave the memory to uploads.
    const logBytes = ranges.reduce((sum, range) => sum + range.sizeBytes, 0);
    const bufferBytes = SCAN_BYTES + COPIES * Math.min(objectBytes, logBytes);
    const lease = await budget.acquire(bufferBytes, signal);
    const total = { readBytes: 0, writtenBytes: 0, objectCount: 0, bufferBytes };
    try {
      let output = new Output(this.#options);
      let at = 0;
      for await (const scanned of this.#scanner.scan(stream, ranges, signal)) {
        const { range, entry, isLast: isRangeEnd } = scanned;
        const storedBefore = output.storedBytes;
        await output.add(scanned, rules);
        total.readBytes += entry.storedBytes;
        await this.#pace(entry.storedBytes + output.storedBytes - storedBefore, signal);
        if (!isRangeEnd) continue;
        output.take(range);
        at += 1;
        const next = ranges[at];
        const isKept = next !== undefined && rules.keepsUnchanged === true && !output.isChanged;
        if (!isKept && next !== undefined && output.hasRoom(next, rules)) continue;
        if (!rules.isWanted()) return { ...total, isComplete: false };
        if (isKept) {
          output = new Output(this.#options);
          continue;
        }
        await rules.uncover?.(output.ranges[0]!.baseOffset, range.endOffset);
        const { bytes, memory, sizeBytes, maxTimestampMs } = await output.finish(stream);
        const objectKey = await this.#options.writer.write(bytes, signal);
        const objectSizeBytes = bytes.length;
        if (store.keepsNoBytes === true) buffers.give(memory);
        total.writtenBytes += objectSizeBytes;
        total.objectCount += 1;
        // Writing may have waited for the store for long. The object may hold the records of a topic that was deleted meanwhile.
        if (!rules.isWanted()) {
          await this.#options.replacements.writeOffObject(objectKey);
          return { ...total, isComplete: false };
        }
        const replacement = {
          stream,
          baseOffset: output.ranges[0]!.baseOffset,
          endOffset: range.endOffset,
          maxTimestampMs: maxTimestampMs ?? output.span.newestMs,
          sizeBytes,
          objectKeys: output.ranges.map((old) => old.objectKey),
          checkpointKey: undefined,
        };
        // Each object counts: a long run may never reach its end, because merges replace its last ranges or its broker restarts.
        const told = next === undefined ? compaction : { ...compaction, endOffset: range.endOffset };
        const request = { objectKey, objectSizeBytes, replacements: [replacement], compaction: told };
        rules.onReplacing();
        const [isAccepted] = await this.#options.replacements.replaceRanges(request);
        if (isAccepted !== true) return { ...total, isComplete: false };
        output = new Output(this.#options);
      }
      return { ...total, isComplete: true };
    } finally {
      lease.release();
    }
  }

  #pace(movedBytes: number, signal: AbortSignal): Promise<void> {
    return this.#options.pacer.spend(movedBytes, CREDIT_MS, signal);
  }
}

/** The object that is being made. */
class Output {
  readonly ranges: CommittedRange[] = [];
  readonly span = new RangeSpan();
  storedBytes = 0;
  /** It differs from its ranges by more than batches without content, which each run would find again at the end of a range. */
  isChanged = false;
  readonly #options: RewriterOptions;
  readonly #turns: Turns;
  readonly #blocks: RepackedBlock[] = [];
  #pending: RepackedBatch[] = [];
  /** Of the pool. It has copies of the pending batches, because their blocks do not stay. */
  #staging: Uint8Array | undefined;
  #pendingBytes = 0;
  /** What stands for the last batch that was added, if nothing is left of it. */
  #removed: RepackedBatch | undefined;
  #term = 0;
  #isCompressed = false;
  #payloadBytes = 0;
  #readBytes = 0;
  #maxTimestampMs: number | undefined;

  constructor(options: RewriterOptions) {
    this.#options = options;
    this.#turns = new Turns(options.clock);
  }

  /** All of the range is in it. */
  take(range: CommittedRange): void {
    this.ranges.push(range);
    this.span.add(range);
    this.#readBytes += range.sizeBytes;
  }

  /** Whether `next` may go into the same object, when about as much is left of it as of those before it. */
  hasRoom(next: CommittedRange, { limits, keepsUnchanged }: RewriteRules): boolean {
    // The next range may need no rewrite.
    if (keepsUnchanged === true && this.#payloadBytes + this.#pendingBytes >= findLargeBytes(this.#options.objectBytes)) return false;
    const leftShare = this.storedBytes / Math.max(this.#readBytes, 1);
    return this.storedBytes + leftShare * next.sizeBytes <= this.#options.objectBytes && this.span.hasRoom(next, limits);
  }

  async add({ block, batchCount, entry, range }: ScannedBlock, rules: RewriteRules): Promise<void> {
    const { term } = entry;
    const hasYielded = isYieldedKey(range.objectKey) && this.#options.zstdLevel > 0;
    if (term !== this.#term) await this.#closeBlock();
    this.#term = term;
    for (let batch = 0; batch < batchCount; batch += 1) {
      const old = block.bytes.subarray(block.batchStart(batch), block.batchStart(batch + 1));
      const kept = rules.compact(old);
      this.isChanged ||= kept?.bytes !== old && Buffer.compare(rules.empty(old).bytes, old) !== 0;
      const offsets = { baseOffset: block.baseOffset(batch), lastOffset: block.lastOffset(batch) };
      this.#removed = kept === undefined && batch === batchCount - 1 ? { ...rules.empty(old), ...offsets } : undefined;
      if (this.#turns.isOver) await this.#turns.next();
      if (kept === undefined) continue;
      if (this.#pending.length > 0 && this.#pendingBytes + kept.bytes.length > BLOCK_TARGET_BYTES) await this.#closeBlock();
      const isLarge = kept.bytes.length > BLOCK_TARGET_BYTES;
      this.#pending.push({ ...kept, ...offsets, bytes: isLarge ? kept.bytes : this.#stage(kept.bytes) });
      this.#pendingBytes += kept.bytes.length;
      this.#isCompressed ||= entry.codec === CODEC_ZSTD || (hasYielded && !this.#options.isBatchCompressed(old, 0));
      if (isLarge) await this.#closeBlock();
    }
  }

  #stage(batch: Uint8Array): Uint8Array {
    this.#staging ??= this.#options.buffers.take(BLOCK_TARGET_BYTES);
    this.#staging.set(batch, this.#pendingBytes);
    return this.#staging.subarray(this.#pendingBytes, this.#pendingBytes + batch.length);
  }

  async #closeBlock(): Promise<void> {
    if (this.#pending.length === 0) return;
    const block = await repackBlock(this.#pending, this.#term, this.#isCompressed, this.#options);
    if (this.#staging !== undefined) this.#options.buffers.give(this.#staging);
    this.#staging = undefined;
    this.#blocks.push(block);
    if (block.maxTimestampMs >= 0) this.#maxTimestampMs = Math.max(this.#maxTimestampMs ?? 0, block.maxTimestampMs);
    this.storedBytes += block.stored.length;
    this.#payloadBytes += this.#pendingBytes;
    this.#pending = [];
    this.#pendingBytes = 0;
    this.#isCompressed = false;
  }

  async finish(stream: StreamId) {
    if (this.#removed !== undefined) {
      this.#pending.push(this.#removed);
      this.#pendingBytes += this.#removed.bytes.length;
    }
    await this.#closeBlock();
    const { crc32c, buffers } = this.#options;
    const memory = buffers.take(segmentBytes(1, this.#blocks.length, this.storedBytes, 0));
    const writer = new SegmentWriter(memory, crc32c);
    writer.beginStream(stream, undefined);
    for (const block of this.#blocks) {
      moveBlock(block, writer, buffers);
      if (this.#turns.isOver) await this.#turns.next();
    }
    return { bytes: writer.finish(), memory, sizeBytes: this.#payloadBytes, maxTimestampMs: this.#maxTimestampMs };
  }
}
