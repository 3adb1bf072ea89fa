/**
 * One run of log compaction over one partition (`cleanup.policy=compact`): of the records with the same key, the newest stays. Two passes.
 * The first notes the newest offset of each key in the part that no run has seen yet, as far as the key map reaches. The second rewrites
 * the log from its start to there, without what is superseded.
 *
 * Only this removes records. It leaves alone what is not in objects, younger than `min.compaction.lag.ms`, or at or above a transaction
 * whose marker is not in objects.
 * Aborted records go. The marker that commits a transaction goes with the last of its records. The marker of an aborted one goes in a later
 * run, when the transaction is no longer reported to consumers. Without the marker they would skip all that its producer has committed
 * since.
 *
 * The next owner rebuilds producers, transactions and leader epochs from the headers above the newest checkpoint. There, markers stay, and
 * so do the headers of batches that have a producer or begin an epoch.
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

/** What is to be compacted, as planned. */
export interface CompactionPlan extends BatchPlan, Pick<RewriteRules, "keepsUnchanged" | "uncover"> {
  readonly stream: StreamId;
  /** The ranges from the log's start, with each metadata page replaced by the ranges that it lists. */
  readonly ranges: readonly CommittedRange[];
  readonly policy: string | undefined;
  /** The limits for one output range, which retention keeps or deletes as a whole. */
  readonly limits: RangeLimits;
  /** The topic is still compacted. */
  readonly isWanted: () => boolean;
  /** Objects are about to hold fewer records below `endOffset`. */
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
