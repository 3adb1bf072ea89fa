/**
 * One run of log compaction over one partition (`cleanup.policy=compact`). Of the records with the same key, the newest stays. The first
 * pass reads the part of the log that is not compacted yet, and notes the newest offset of each key until the key map is full. The second
 * pass rewrites the log from its start up to where the first pass ended, without the superseded records.
 *
 * No other rewrite removes superseded records. A run does not touch records that are not uploaded yet, or are younger than
 * `min.compaction.lag.ms`. It also stops at the first transaction whose marker is not uploaded.
 *
 * Aborted records are removed. A commit marker is removed with the last record of its transaction. An abort marker is removed in a later
 * run, when Fetch responses no longer list the transaction. If they listed it without its marker, consumers would skip everything that its
 * producer has committed since.
 *
 * A new leader rebuilds producers, transactions and leader epochs from the batch headers above the newest checkpoint of producer state. So
 * in that part, transaction markers stay. So do the headers of batches that have a producer id or begin a leader epoch.
 */
import type { Jobs } from "../../base/jobs.ts";
import type { Random } from "../../base/random.ts";
import { encodeAborted } from "../../partition/checkpoint-format.ts";
import type { ReadonlyAborted } from "../../partition/producers/aborted-transactions.ts";
import type { RewriteResult, RewriteRules, Rewriter } from "../../storage/compaction/rewriter.ts";
import type { RangeLimits } from "../../storage/merge/merge-plan.ts";
import type { CommittedRange } from "../../storage/ports.ts";
import type { StreamId } from "../../storage/types.ts";
import { type BatchPlan, COMPACTION_JOB, type CompactionCounts } from "./compaction-job.ts";
import { HORIZON_JOB } from "./horizon-job.ts";
import { SECRET_BYTES } from "./key-map.ts";

export interface PartitionCompactionOptions {
  readonly rewriter: Rewriter;
  readonly jobs: Jobs;
  readonly random: Random;
}

/** The offset ranges and settings for one run of log compaction over a partition. */
export interface CompactionPlan extends BatchPlan, Pick<RewriteRules, "keepsUnchanged" | "uncover"> {
  readonly stream: StreamId;
  /**
   * The partition's offset ranges, from the start of its log. Each points directly to a segment object. Old ranges are normally listed only
   * in pages, and those have already been read.
   */
  readonly ranges: readonly CommittedRange[];
  /** The partition's aborted transactions. The list does not change during the run. */
  readonly aborted: ReadonlyAborted;
  readonly policy: string | undefined;
  /** The limits on the size and time span of each new offset range. They are needed because retention deletes a range only as a whole. */
  readonly limits: RangeLimits;
  /** Returns false if the run must be abandoned, for example because the topic is no longer compacted. */
  readonly isWanted: () => boolean;
  /** Called just before the objects with the records below `endOffset` are replaced by compacted ones. */
  readonly onReplacing: (endOffset: number) => void;
}

export interface CompactionResult extends RewriteResult, CompactionCounts {
  readonly endOffset: number;
}

export async function compactPartition(
  plan: CompactionPlan,
  { rewriter, jobs, random }: PartitionCompactionOptions,
  signal: AbortSignal,
): Promise<CompactionResult> {
  const { stream, compactedEnd, policy } = plan;
  const secret = random.fillBytes(new Uint8Array(SECRET_BYTES));
  const job = jobs.start(COMPACTION_JOB, { ...toBatchPlan(plan), stream, zstdLevel: rewriter.zstdLevel, secret });
  try {
    await job.step("prepare", undefined);
    for (const piece of encodeAborted(plan.aborted)) await job.step("addAborted", piece, signal);
    const dirty = plan.ranges.filter(({ endOffset }) => endOffset > compactedEnd);
    if (plan.endOffset > compactedEnd) await rewriter.scan(stream, dirty, job, signal);
    const { endOffset, forkLimit } = await job.step("endFirstPass", undefined);
    const ranges = plan.ranges.filter(({ baseOffset }) => baseOffset < endOffset);
    const rules = { ...plan, onReplacing: () => plan.onReplacing(endOffset) };
    const result = await rewriter.rewrite(stream, ranges, job, rules, { policy, endOffset, forkLimit }, signal);
    return { ...result, ...(await job.step("count", undefined)), endOffset };
  } finally {
    job.close();
  }
}

/**
 * Copies only the plain data fields of a compaction plan. The full plan also has functions, which cannot be sent to a job on another
 * thread.
 */
function toBatchPlan(plan: BatchPlan): BatchPlan {
  const { compactedEnd, endOffset, keptOffset, stateEnd, decidedEnd, purgedEnd, deleteRetentionMs, nowMs, latestMs, mapBytes } = plan;
  return { compactedEnd, endOffset, keptOffset, stateEnd, decidedEnd, purgedEnd, deleteRetentionMs, nowMs, latestMs, mapBytes };
}

/**
 * Reads the given offset ranges of a compacted log, and returns the earliest time at which one of their tombstones may be removed. Returns
 * Infinity if they have no such tombstone. Rejects with a `Trouble` error.
 */
export async function scanHorizons(
  { stream, ranges, keptOffset }: Pick<CompactionPlan, "stream" | "ranges" | "keptOffset">,
  { rewriter, jobs }: PartitionCompactionOptions,
  signal: AbortSignal,
): Promise<number> {
  const job = jobs.start(HORIZON_JOB, { stream, keptOffset });
  try {
    await rewriter.scan(stream, ranges, job, signal);
    return await job.step("getHorizonMs", undefined);
  } finally {
    job.close();
  }
}
