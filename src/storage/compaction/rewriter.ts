/**
 * Rewrites a stream's committed ranges, with other batches in them: the part of log compaction that knows no Kafka. What becomes of a batch
 * is the caller's rule.
 *
 * Ranges are replaced from the first to the last, each object when it is full. The first one that the metadata log refuses ends the run.
 * Later ranges were compacted on the assumption that this one is replaced. The last batch of a new range stays, if need be without content,
 * so that no range ends with a gap.
 */

import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Pacer } from "../../base/rates/pacer.ts";
import { Turns } from "../../base/turns.ts";
import type { MemoryBudget } from "../cache/memory-budget.ts";
import { type RangeLimits, RangeSpan } from "../merge/merge-plan.ts";
import type { CommittedRange, ObjectReplacementPort, RangeCompaction } from "../ports.ts";
import { DataBlock, type IsBatchCompressed } from "../segment/data-block.ts";
import { repackBlock } from "../segment/repack-block.ts";
import { BLOCK_TARGET_BYTES, CODEC_ZSTD } from "../segment/segment-format.ts";
import { type FinishedBlock, SegmentWriter, segmentBytes } from "../segment/segment-writer.ts";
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
  /** What is left of a batch; undefined: nothing. */
  readonly compact: (batch: Uint8Array) => NewBatch | undefined;
  /** What stands for a batch whose offsets must stay covered. */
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

interface PendingBatch extends NewBatch {
  readonly baseOffset: number;
  readonly lastOffset: number;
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
      for await (const { block, batchCount, entry, isLast } of this.#scanner.scan(stream, ranges, signal, true)) {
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
    const { budget, objectBytes } = this.#options;
    // Small partitions leave the memory to uploads.
    const logBytes = ranges.reduce((sum, range) => sum + range.sizeBytes, 0);
    const bufferBytes = SCAN_BYTES + COPIES * Math.min(objectBytes, logBytes);
    const lease = await budget.acquire(bufferBytes, signal);
    const total = { readBytes: 0, writtenBytes: 0, objectCount: 0, bufferBytes };
    try {
      let output = new Output(this.#options);
      let at = 0;
      for await (const scanned of this.#scanner.scan(stream, ranges, signal, false)) {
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
        const { bytes, sizeBytes, maxTimestampMs } = await output.finish(stream, rules);
        const objectKey = await this.#options.writer.write(bytes, signal);
        total.writtenBytes += bytes.length;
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
        const request = { objectKey, objectSizeBytes: bytes.length, replacements: [replacement], compaction: told };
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
  readonly #blocks: FinishedBlock[] = [];
  #pending: PendingBatch[] = [];
  #pendingBytes = 0;
  /** The last batch that was added, if nothing is left of it. */
  #removed: { readonly bytes: Uint8Array; readonly baseOffset: number; readonly lastOffset: number } | undefined;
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
      this.#removed = kept === undefined ? { bytes: old, ...offsets } : undefined;
      if (this.#turns.isOver) await this.#turns.next();
      if (kept === undefined) continue;
      if (this.#pending.length > 0 && this.#pendingBytes + kept.bytes.length > BLOCK_TARGET_BYTES) await this.#closeBlock();
      this.#pending.push({ ...kept, ...offsets });
      this.#pendingBytes += kept.bytes.length;
      this.#isCompressed ||= entry.codec === CODEC_ZSTD || (hasYielded && !this.#options.isBatchCompressed(old, 0));
    }
  }

  async #closeBlock(): Promise<void> {
    const batches = this.#pending;
    if (batches.length === 0) return;
    const raw = DataBlock.create(batches.length, this.#pendingBytes);
    for (const [at, { bytes, baseOffset, lastOffset, maxTimestampMs }] of batches.entries()) {
      raw.bytes.set(bytes, raw.addBatch(at, baseOffset, lastOffset, maxTimestampMs, bytes.length));
    }
    const { jobs, zstdLevel } = this.#options;
    const packed = await repackBlock(raw, this.#isCompressed, jobs, zstdLevel);
    const newest = batches.reduce((found, batch) => (batch.maxTimestampMs > found.maxTimestampMs ? batch : found));
    this.#blocks.push({
      ...packed,
      term: this.#term,
      baseOffset: batches[0]!.baseOffset,
      endOffset: batches.at(-1)!.lastOffset + 1,
      maxTimestampMs: newest.maxTimestampMs,
      maxTimestampBaseOffset: newest.baseOffset,
    });
    if (newest.maxTimestampMs >= 0) this.#maxTimestampMs = Math.max(this.#maxTimestampMs ?? 0, newest.maxTimestampMs);
    this.storedBytes += packed.stored.length;
    this.#payloadBytes += this.#pendingBytes;
    this.#pending = [];
    this.#pendingBytes = 0;
    this.#isCompressed = false;
  }

  async finish(stream: StreamId, rules: RewriteRules) {
    if (this.#removed !== undefined) {
      const empty = rules.empty(this.#removed.bytes);
      this.#pending.push({ ...this.#removed, ...empty });
      this.#pendingBytes += empty.bytes.length;
    }
    await this.#closeBlock();
    const { crc32c } = this.#options;
    const writer = new SegmentWriter(allocateUnfilled(segmentBytes(1, this.#blocks.length, this.storedBytes, 0)), crc32c);
    writer.beginStream(stream, undefined);
    for (const block of this.#blocks) {
      writer.addBlock(block);
      if (this.#turns.isOver) await this.#turns.next();
    }
    return { bytes: writer.finish(), sizeBytes: this.#payloadBytes, maxTimestampMs: this.#maxTimestampMs };
  }
}
