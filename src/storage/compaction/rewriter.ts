/**
 * The I/O of log compaction. It reads a partition's uploaded records, writes new objects with the remaining batches, and records those
 * objects in the metadata log. The caller's job decides which records are kept (`rewrite-job.ts`).
 *
 * Each new object replaces its input ranges as soon as it is full, in offset order. If the controller rejects an object, the run ends,
 * because the later ranges were compacted on the assumption that this replacement succeeds.
 *
 * The last batch of a new range is always kept, if necessary as an empty batch, so that no range ends with a gap in its offsets.
 */

import type { RunningJob } from "../../base/jobs.ts";
import type { RateLimiter } from "../../base/rates/rate-limiter.ts";
import type { MemoryBudget } from "../cache/memory-budget.ts";
import { type RangeLimits, RangeSpan } from "../merge/merge-plan.ts";
import type { CommittedRange, ObjectReplacementPort, RangeCompaction } from "../ports.ts";
import type { StreamId } from "../types.ts";
import { findLargeBytes } from "../upload/large-ranges.ts";
import type { ObjectWriter } from "../upload/object-writer.ts";
import { BlockScanner, type BlockScannerOptions, SCAN_BYTES } from "./block-scanner.ts";
import type { RewriteJob, RewriteProgress } from "./rewrite-job.ts";
import type { ScanJob } from "./scan-job.ts";

/**
 * Log compaction may save up unused bandwidth in the rate limiter, for up to this many milliseconds at the full rate. It needs that because
 * blocks are prefetched, and so arrive in bursts.
 */
const CREDIT_MS = 1_000;

export interface RewriterOptions extends BlockScannerOptions {
  readonly replacements: ObjectReplacementPort;
  readonly writer: ObjectWriter;
  readonly zstdLevel: number;
  readonly objectBytes: number;
  /** The memory budget, which log compaction shares with uploads. */
  readonly budget: MemoryBudget;
  /** Limits the rate of the bytes that are read and written. Shared with merging. */
  readonly limiter: RateLimiter;
}

export interface RewriteRules {
  /** The limits on the size and the time span of each new offset range. */
  readonly limits: RangeLimits;
  /**
   * If true, an offset range in which compaction removes nothing is not rewritten, and stays in its old segment object. The last range of a
   * compaction run is always rewritten. By default, all ranges are rewritten.
   */
  readonly keepsUnchanged?: boolean;
  /**
   * Prepares the offsets [baseOffset, endOffset) for being replaced. The list of their segment objects may have been moved from memory to
   * a page. Offset ranges in a page cannot be replaced, so this moves them back into the in-memory
   * metadata. Rejects with a Trouble.
   */
  readonly uncover?: (baseOffset: number, endOffset: number) => Promise<void>;
  /** Returns whether this compaction run should continue. Once it returns false, no more offset ranges are replaced. */
  readonly isWanted: () => boolean;
  /** Is called just before a new object is submitted to the controller to replace old offset ranges. */
  readonly onReplacing: () => void;
}

export interface RewriteResult {
  /** False if the compaction run has ended early, because the controller rejected a new object or because `isWanted` returned false. */
  readonly isComplete: boolean;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly objectCount: number;
  /** The memory that this compaction run reserved for reading the old objects and building the new ones. */
  readonly bufferBytes: number;
}

/**
 * How many copies of a new segment object's data log compaction holds in memory. The first copy is the compressed blocks. The second is the
 * finished object, into which the blocks are copied.
 */
const COPIES = 2;

/** The memory of a scan. A small log needs less, so many of them can be compacted at once. Twice its size allows for blocks that it shares. */
const measureScan = (ranges: readonly CommittedRange[]): number =>
  Math.min(SCAN_BYTES, 2 * ranges.reduce((sum, { sizeBytes }) => sum + sizeBytes, 64 * 1024));

export class Rewriter {
  readonly #options: RewriterOptions;
  readonly #scanner: BlockScanner;

  constructor(options: RewriterOptions) {
    this.#options = options;
    this.#scanner = new BlockScanner(options);
  }

  /** The zstd level with which a compaction job should compress its new blocks. */
  get zstdLevel(): number {
    return this.#options.zstdLevel;
  }

  /**
   * Passes every record batch of `ranges` to the job, in offset order, until the job ends the scan. Returns how many of the ranges were
   * read completely.
   */
  async scan(stream: StreamId, ranges: readonly CommittedRange[], job: RunningJob<ScanJob>, signal: AbortSignal): Promise<number> {
    const lease = await this.#options.budget.acquire(measureScan(ranges), signal);
    let whole = 0;
    try {
      for await (const { block, isLast } of this.#scanner.scan(stream, ranges, signal)) {
        if (!(await job.step("scan", block))) return whole;
        whole += Number(isLast);
        await this.#throttle(block.entry.storedBytes, signal);
      }
      return whole;
    } finally {
      lease.release();
    }
  }

  /**
   * Compacts a partition's offset ranges into new segment objects, and records each object in the metadata log. `compaction` is recorded
   * with the last object, and has the offset up to which the partition is then compacted. Rejects with a Trouble, or with `signal.reason`.
   */
  async rewrite(
    stream: StreamId,
    ranges: readonly CommittedRange[],
    job: RunningJob<RewriteJob>,
    rules: RewriteRules,
    compaction: RangeCompaction,
    signal: AbortSignal,
  ): Promise<RewriteResult> {
    const { budget, objectBytes, buffers } = this.#options;
    // A small partition reserves only as much memory as its size requires, which leaves the rest of the shared budget to uploads.
    const logBytes = ranges.reduce((sum, range) => sum + range.sizeBytes, 0);
    const bufferBytes = measureScan(ranges) + COPIES * Math.min(objectBytes, logBytes);
    const lease = await budget.acquire(bufferBytes, signal);
    const total = { readBytes: 0, writtenBytes: 0, objectCount: 0, bufferBytes };
    try {
      let output = new Output();
      let at = 0;
      for await (const { range, block, isLast: isRangeEnd } of this.#scanner.scan(stream, ranges, signal)) {
        const storedBefore = output.progress.storedBytes;
        output.progress = await job.step("add", block);
        total.readBytes += block.entry.storedBytes;
        await this.#throttle(block.entry.storedBytes + output.progress.storedBytes - storedBefore, signal);
        if (!isRangeEnd) continue;
        output.take(range);
        at += 1;
        const next = ranges[at];
        const isKept = next !== undefined && rules.keepsUnchanged === true && !output.progress.isChanged;
        if (!isKept && next !== undefined && output.hasRoom(next, rules, objectBytes)) continue;
        if (!rules.isWanted()) return { ...total, isComplete: false };
        if (isKept) {
          await job.step("discard", undefined);
          output = new Output();
          continue;
        }
        await rules.uncover?.(output.ranges[0]!.baseOffset, range.endOffset);
        const memory = buffers.take(await job.step("seal", undefined));
        const { bytes, sizeBytes, maxTimestampMs } = await job.step("write", memory);
        const objectKey = await this.#options.writer.write(bytes, "background", signal);
        const objectSizeBytes = bytes.length;
        buffers.give(memory);
        total.writtenBytes += objectSizeBytes;
        total.objectCount += 1;
        // The upload of the new object may have taken long, and the topic may have been deleted meanwhile. If the compaction is no longer
        // wanted, the object is marked for deletion.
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
        // Progress is saved with every new object, by advancing the offset up to which the partition counts as compacted. If only the last
        // object did that, a long run could lose all its progress through a restart, or through a merge that replaces the run's last input
        // ranges.
        const told = next === undefined ? compaction : { ...compaction, endOffset: range.endOffset };
        const request = { objectKey, objectSizeBytes, replacements: [replacement], compaction: told };
        rules.onReplacing();
        const [isAccepted] = await this.#options.replacements.replaceRanges(request);
        if (isAccepted !== true) return { ...total, isComplete: false };
        output = new Output();
      }
      return { ...total, isComplete: true };
    } finally {
      lease.release();
    }
  }

  #throttle(movedBytes: number, signal: AbortSignal): Promise<void> {
    return this.#options.limiter.spend(movedBytes, CREDIT_MS, signal);
  }
}

/** Tracks the old offset ranges that go into the new object which the compaction job is building. */
class Output {
  readonly ranges: CommittedRange[] = [];
  readonly span = new RangeSpan();
  progress: RewriteProgress = { storedBytes: 0, payloadBytes: 0, isChanged: false };
  #readBytes = 0;

  /** Notes that all blocks of `range` have been added to the new object. */
  take(range: CommittedRange): void {
    this.ranges.push(range);
    this.span.add(range);
    this.#readBytes += range.sizeBytes;
  }

  /**
   * Returns whether the offset range `next` still fits into the segment object that compaction is building. The estimate assumes that
   * compaction shrinks `next` by the same factor as the ranges that are already in the object.
   */
  hasRoom(next: CommittedRange, { limits, keepsUnchanged }: RewriteRules, objectBytes: number): boolean {
    const { storedBytes, payloadBytes } = this.progress;
    // Once the new object is so large that it will not be merged later, add nothing more to it. That gives `next` the chance to stay in its
    // old object, if compaction removes nothing from it.
    if (keepsUnchanged === true && payloadBytes >= findLargeBytes(objectBytes)) return false;
    const leftShare = storedBytes / Math.max(this.#readBytes, 1);
    return storedBytes + leftShare * next.sizeBytes <= objectBytes && this.span.hasRoom(next, limits);
  }
}
