/**
 * The I/O of log compaction: reads a partition's uploaded records, writes new objects with the remaining batches, and commits them to the
 * metadata log. The caller's job decides what becomes of a batch (`rewrite-job.ts`).
 *
 * Ranges are replaced from the first to the last, each object when it is full. The first one that the metadata log rejects ends the run.
 * Later ranges were compacted on the assumption that this one is replaced. The last batch of a new range stays, if need be without content,
 * so that no range ends with a gap.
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

/** Blocks are read ahead, so they arrive in bursts. */
const CREDIT_MS = 1_000;

export interface RewriterOptions extends BlockScannerOptions {
  readonly replacements: ObjectReplacementPort;
  readonly writer: ObjectWriter;
  readonly zstdLevel: number;
  readonly objectBytes: number;
  /** Shared with uploads. */
  readonly budget: MemoryBudget;
  /** Limits the rate of the bytes that are read and written. Shared with merging. */
  readonly limiter: RateLimiter;
}

export interface RewriteRules {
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
  /** False: something has changed meanwhile, so that the metadata log has rejected an object or no more are wanted. */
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

  /** For the input of a job. */
  get zstdLevel(): number {
    return this.#options.zstdLevel;
  }

  /** Has the job visit every batch of the ranges, in order, until it wants no more. Returns how many ranges it has visited whole. */
  async scan(stream: StreamId, ranges: readonly CommittedRange[], job: RunningJob<ScanJob>, signal: AbortSignal): Promise<number> {
    const lease = await this.#options.budget.acquire(SCAN_BYTES, signal);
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

  /** `compaction` is committed with the last object. Rejects with a Trouble, or with `signal.reason`. */
  async rewrite(
    stream: StreamId,
    ranges: readonly CommittedRange[],
    job: RunningJob<RewriteJob>,
    rules: RewriteRules,
    compaction: RangeCompaction,
    signal: AbortSignal,
  ): Promise<RewriteResult> {
    const { budget, objectBytes, buffers } = this.#options;
    // Small partitions leave the memory to uploads.
    const logBytes = ranges.reduce((sum, range) => sum + range.sizeBytes, 0);
    const bufferBytes = SCAN_BYTES + COPIES * Math.min(objectBytes, logBytes);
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

/** The ranges of the object that the job is making. */
class Output {
  readonly ranges: CommittedRange[] = [];
  readonly span = new RangeSpan();
  progress: RewriteProgress = { storedBytes: 0, payloadBytes: 0, isChanged: false };
  #readBytes = 0;

  /** All of the range is in it. */
  take(range: CommittedRange): void {
    this.ranges.push(range);
    this.span.add(range);
    this.#readBytes += range.sizeBytes;
  }

  /** Whether `next` may go into the same object, when about as much is left of it as of those before it. */
  hasRoom(next: CommittedRange, { limits, keepsUnchanged }: RewriteRules, objectBytes: number): boolean {
    const { storedBytes, payloadBytes } = this.progress;
    // The next range may need no rewrite.
    if (keepsUnchanged === true && payloadBytes >= findLargeBytes(objectBytes)) return false;
    const leftShare = storedBytes / Math.max(this.#readBytes, 1);
    return storedBytes + leftShare * next.sizeBytes <= objectBytes && this.span.hasRoom(next, limits);
  }
}
