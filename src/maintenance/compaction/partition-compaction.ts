/**
 * One run of log compaction over one partition (`cleanup.policy=compact`). Of the records with the same key, the newest stays. The first
 * pass notes the newest offset of each key in the part that no run has seen yet, until the key map is full. The second pass rewrites the
 * log from its start to there, without the superseded records.
 *
 * Only this removes records. It skips records that are not uploaded yet, are younger than `min.compaction.lag.ms`, or lie at or above a
 * transaction whose marker is not uploaded.
 *
 * Aborted records are removed. A commit marker is removed with the last record of its transaction. An abort marker is removed in a later
 * run, when Fetch responses no longer list the transaction. Without the marker, consumers would skip all that its producer has committed
 * since.
 *
 * The next leader rebuilds producers, transactions and leader epochs from the batch headers above the newest checkpoint. In that part,
 * markers stay, and so do the headers of batches that have a producer or begin an epoch.
 */
import type { Jobs } from "../../base/jobs.ts";
import type { Random } from "../../base/random.ts";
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
  /** The ranges from the log's start, with each metadata page replaced by the ranges that it lists. */
  readonly ranges: readonly CommittedRange[];
  readonly policy: string | undefined;
  /** The limits for one output range, which retention keeps or deletes as a whole. */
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

/** Copies only the fields that can be sent to a job. */
function toBatchPlan(plan: BatchPlan): BatchPlan {
  const { compactedEnd, endOffset, keptOffset, stateEnd, decidedEnd, aborted, purgedEnd, deleteRetentionMs, nowMs, latestMs, mapBytes } =
    plan;
  return { compactedEnd, endOffset, keptOffset, stateEnd, decidedEnd, aborted, purgedEnd, deleteRetentionMs, nowMs, latestMs, mapBytes };
}

/** The earliest delete horizon of the tombstones in the ranges. It is Infinity if there is none. Rejects with a Trouble. */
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
