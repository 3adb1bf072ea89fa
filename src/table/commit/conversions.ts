/**
 * Decides which partitions are converted to Parquet for one Iceberg table, when, and in which jobs. A partition has at most one job at a
 * time. A partition that is due for conversion is queued, and is queued again after each job until it has been converted to its end offset.
 */

import { assert } from "../../base/assert.ts";
import { type Backoff, longestPauseMs } from "../../base/backoff.ts";
import { countRecords } from "../../base/collections/offset-gaps.ts";
import { Trouble } from "../../base/trouble.ts";
import type { PartitionView } from "../../metadata/cluster-metadata.ts";
import type { ConvertJob, JobResult, PartitionProgress, PartitionStart } from "../jobs/table-job.ts";
import { hasAdvanced } from "./check-result.ts";
import { type CommitPorts, drawRetryMs, findNextMs, NEVER, readPartitions } from "./commit-ports.ts";
import type { EndedJob } from "./draft.ts";
import { type OpenTable, toJobFiles } from "./open-table.ts";
import { isPeerTrouble, type RunningJobs, sumSizes } from "./running-jobs.ts";
import { LIGHT_JOBS } from "./shared-limits.ts";
import { BACKLOG_BYTES, JOB_BYTES, splitIntoJobs } from "./split-jobs.ts";

/**
 * The backoff for a partition whose conversion job stopped before the partition's end offset, usually because of an open transaction. The
 * partition is retried earlier if its end offset moves.
 */
const STALL: Backoff = { firstPauseMs: 1_000, maxPauseMs: 10_000 };
/** A job for an upsert table scans the partition's existing files. The next job then waits this multiple of the duration of that scan. */
const REST_FACTOR = 10;

interface Pause {
  readonly untilMs: number;
  /**
   * These two are set if the partition's last job stopped before the end offset. `stalledEnd` is the end offset at the start of that job.
   * `stalls` counts such jobs since the last one that made progress, for the backoff.
   */
  readonly stalledEnd?: number;
  readonly stalls?: number;
}

/** The backoff for the conversion jobs that one broker runs: the number of consecutive failures, and the time of the next attempt. */
interface Retry {
  readonly failures: number;
  readonly atMs: number;
}

interface Failure {
  readonly nodeId: number;
  readonly trouble: Trouble;
  /** The offset at which the job began. */
  readonly from: number;
  /**
   * Whether the failure is confirmed: the table has been reloaded since, and no other broker has converted the partition beyond `from`. The
   * table's status reports a non-retryable failure only once it is confirmed.
   */
  readonly isConfirmed: boolean;
}

export interface ConversionEvents {
  /** Receives the result of a job. If the callback returns a Trouble, the job counts as failed. */
  onResult(ended: EndedJob): Trouble | undefined;
  onFailure(trouble: Trouble): void;
}

export class Conversions {
  readonly #ports: CommitPorts;
  readonly #topicId: string;
  readonly #running: RunningJobs;
  readonly #events: ConversionEvents;
  /**
   * Maps the node id of each leader to its partitions that wait for a conversion job, oldest first. Offline partitions are under the id -1.
   */
  #waiting = new Map<number, Set<number>>();
  readonly #busy = new Set<number>();
  readonly #pauses = new Map<number, Pause>();
  /** The partitions whose last job has failed. */
  readonly #failed = new Map<number, Failure>();
  readonly #retries = new Map<number, Retry>();

  constructor(ports: CommitPorts, topicId: string, running: RunningJobs, events: ConversionEvents) {
    this.#ports = ports;
    this.#topicId = topicId;
    this.#running = running;
    this.#events = events;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether a non-retryable failure has stopped the table. Only the failed partitions get jobs then. */
  get isStopped(): boolean {
    return this.#failed.values().some(({ trouble }) => !trouble.retryable);
  }

  /**
   * The conversion failure to show in the table's status. A retryable failure is shown only if jobs on the same broker have failed twice in
   * a row, because a single failure is normal while a partition changes its leader.
   */
  get trouble(): Trouble | undefined {
    const lasting = this.#failed
      .values()
      .find(({ nodeId, trouble }) => trouble.retryable && (this.#retries.get(nodeId)?.failures ?? 0) > 1);
    const [offline] = this.#waiting.get(-1) ?? [];
    const makeOffline = () => new Trouble({ code: "partition-offline", message: `partition ${offline} is offline`, retryable: true });
    return this.#findStop() ?? lasting?.trouble ?? (offline === undefined ? undefined : makeOffline());
  }

  isBusy(partition: number): boolean {
    return this.#busy.has(partition);
  }

  getRetryMs(nowMs: number): number {
    return findNextMs(
      this.#retries.values().map(({ atMs }) => atMs),
      nowMs,
    );
  }

  /**
   * Checks the non-retryable failures against a freshly loaded version of the table. Another committer may have advanced the table beyond
   * the offset at which a failed job began. That failure is then forgotten, because it concerns records that the table already has. The
   * other failures are confirmed.
   */
  review({ version }: OpenTable): void {
    for (const [partition, failure] of this.#failed) {
      if (failure.trouble.retryable) continue;
      if ((version.offsets.get(partition) ?? 0) > failure.from) this.#failed.delete(partition);
      else this.#failed.set(partition, { ...failure, isConfirmed: true });
    }
  }

  retryNow(): void {
    for (const [nodeId, retry] of this.#retries) this.#retries.set(nodeId, { ...retry, atMs: 0 });
  }

  /**
   * Queues partitions for conversion. If the periodic round of conversions is due, it queues all partitions with new records. Otherwise it
   * queues only those with a backlog. Paused partitions are skipped, and `resumeMs` is the earliest time at which such a pause ends.
   */
  want(table: OpenTable, isRoundDue: boolean): { hasWanted: boolean; resumeMs: number } {
    const views = readPartitions(this.#ports.metadata.image, this.#topicId);
    const nowMs = this.#ports.clock.monotonicMs();
    const waited = [...this.#waiting.values()].flatMap((partitions) => [...partitions]);
    this.#waiting = new Map();
    for (const partition of waited) this.#wait(partition);

    let resumeMs = NEVER;
    const found: number[] = [];
    for (const [partition, view] of views.entries()) {
      if (!hasWork(table, partition, view)) continue;
      const pause = this.#pauses.get(partition);
      if (pause === undefined || pause.untilMs <= nowMs || this.#endsEarly(table, partition, view, pause)) found.push(partition);
      else resumeMs = Math.min(resumeMs, pause.untilMs);
    }
    const wanted = isRoundDue ? found : this.#findBacklogs(table, found, views);
    for (const partition of wanted) this.#wait(partition);
    return { hasWanted: wanted.length > 0, resumeMs };
  }

  /**
   * Starts as many conversion jobs as the partition leaders have capacity for. It skips a partition if `isHeld` says that its files are
   * being merged.
   */
  start(table: OpenTable, isHeld: (partition: number) => boolean): void {
    const { isStopped } = this;
    for (const [nodeId, waiting] of this.#waiting) {
      const free = nodeId === -1 ? 0 : this.#running.countFree(nodeId, "convert", !table.isAppend);
      const mayRetry = (this.#retries.get(nodeId)?.atMs ?? 0) <= this.#ports.clock.monotonicMs();
      const ready: number[] = [];
      for (const partition of waiting) {
        if (nodeId !== -1 && (free === 0 || (!table.isAppend && ready.length === free))) break;
        if (this.#busy.has(partition) || isHeld(partition)) continue;
        const failed = this.#failed.get(partition);
        if (!hasWork(table, partition, this.#getView(partition))) {
          waiting.delete(partition);
          this.#failed.delete(partition);
        } else if (failed === undefined ? !isStopped : failed.nodeId !== nodeId || mayRetry) ready.push(partition);
      }
      const jobs = table.isAppend ? this.#split(table, nodeId, ready, free) : ready.map((partition) => [partition]);
      for (const partitions of jobs.slice(0, free)) {
        if (this.#running.countFree(nodeId, "convert") <= 0 && !this.#isLight(table, partitions[0]!)) break;
        for (const partition of partitions) waiting.delete(partition);
        this.#startJob(table, nodeId, partitions);
      }
      if (waiting.size === 0) this.#waiting.delete(nodeId);
    }
  }

  #isLight(table: OpenTable, partition: number): boolean {
    const searchedBytes = sumSizes(table.drafts.convert.listFiles(partition));
    return searchedBytes <= LIGHT_JOBS.searchedBytes && this.#estimateBytes(table, partition) <= LIGHT_JOBS.inputBytes;
  }

  #findStop(): Trouble | undefined {
    return this.#failed.values().find(({ trouble, isConfirmed }) => isConfirmed && !trouble.retryable)?.trouble;
  }

  #getView(partition: number): PartitionView | undefined {
    return this.#ports.metadata.image.getPartition(this.#topicId, partition);
  }

  #wait(partition: number): void {
    this.#waiting.getOrInsertComputed(this.#getView(partition)?.ownerNodeId ?? -1, () => new Set()).add(partition);
  }

  #endsEarly(table: OpenTable, partition: number, view: PartitionView, { stalledEnd }: Pause): boolean {
    return stalledEnd === undefined ? this.#estimateBytes(table, partition) >= JOB_BYTES : stalledEnd !== view.committedEndOffset;
  }

  #findBacklogs(table: OpenTable, found: readonly number[], views: readonly PartitionView[]): readonly number[] {
    const idle = found.filter((partition) => !this.#busy.has(partition) && this.#pauses.get(partition)?.stalledEnd === undefined);
    const groups = Map.groupBy(idle, (partition) => (table.isAppend ? views[partition]?.ownerNodeId : partition));
    const sumBytes = (group: readonly number[]) => group.reduce((sum, partition) => sum + this.#estimateBytes(table, partition), 0);
    return [...groups.values()].filter((group) => sumBytes(group) >= BACKLOG_BYTES).flat();
  }

  /**
   * Estimates the bytes of a partition that are not yet converted to the table. It takes the average record size from only the first and
   * the last stored range of those records, because there can be many thousands of ranges.
   */
  #estimateBytes(table: OpenTable, partition: number): number {
    const { logStartOffset = 0, committedEndOffset = 0, gaps } = this.#getView(partition) ?? {};
    const from = Math.max(table.drafts.convert.getOffset(partition) ?? 0, logStartOffset);
    const ranges = this.#ports.metadata.image.getPartitionState(this.#topicId, partition)?.ranges;
    const [first, last] = [ranges?.find(from), ranges?.find(committedEndOffset - 1)];
    if (first === undefined || last === undefined) return 0;
    const offsets = countRecords(first.baseOffset, first.endOffset, gaps) + countRecords(last.baseOffset, last.endOffset, gaps);
    return (countRecords(from, committedEndOffset, gaps) * (first.sizeBytes + last.sizeBytes)) / Math.max(1, offsets);
  }

  /**
   * Splits the ready partitions of one leader into jobs. Partitions that have repeatedly failed together are retried in two halves, so that
   * one damaged partition does not hold up the others for ever.
   */
  #split(table: OpenTable, nodeId: number, ready: readonly number[], free: number): readonly (readonly number[])[] {
    const isSuspect = (partition: number): boolean => {
      const failed = this.#failed.get(partition);
      return failed?.nodeId === nodeId && !isPeerTrouble(failed.trouble) && (this.#retries.get(nodeId)?.failures ?? 0) > 1;
    };
    const suspects = ready.filter(isSuspect);
    const half = Math.ceil(suspects.length / 2);
    const halves = [suspects.slice(0, half), suspects.slice(half)].filter(({ length }) => length > 0);
    const others = ready.filter((partition) => !isSuspect(partition));
    return [...halves, ...splitIntoJobs(others, (partition) => this.#estimateBytes(table, partition), free - halves.length)];
  }

  #startJob(table: OpenTable, nodeId: number, partitions: readonly number[]): void {
    const draft = table.drafts.convert;
    const job: ConvertJob = {
      kind: "convert",
      table: table.jobTable,
      partitions: partitions.map((partition) => findStart(table, partition)),
      files: table.isAppend ? [] : toJobFiles(draft.listFiles(partitions[0])),
      ...(!table.isAppend && describeKeys(table, partitions[0]!)),
    };
    const views = new Map(partitions.map((partition) => [partition, this.#getView(partition)!]));
    assert(table.isAppend || partitions.length === 1, "a job with upserts has one partition", partitions.length);
    for (const partition of partitions) {
      assert(!this.#busy.has(partition), "a partition has one conversion at a time", partition);
      this.#busy.add(partition);
    }
    const retry = this.#retries.get(nodeId);
    const fail = (starts: readonly PartitionStart[], trouble: Trouble): void => this.#fail(nodeId, starts, trouble, retry);
    this.#running.start(nodeId, job, (outcome) => {
      for (const partition of partitions) this.#busy.delete(partition);
      if (outcome instanceof Trouble) return fail(job.partitions, outcome);
      const result = addFirstGaps(outcome.result, views, table.binding.wholeFrom);
      const refusal = this.#events.onResult({ ...outcome, result });
      if (refusal !== undefined) return fail(job.partitions, refusal);
      this.#follow(nodeId, result, views);
      const missed = job.partitions.filter(({ partition }) => views.has(partition));
      if (missed.length === 0) return;
      const message = `broker ${nodeId} does not serve partition ${missed[0]!.partition} at present`;
      fail(missed, new Trouble({ code: "partition-unavailable", message, retryable: true }));
    });
  }

  /** Updates each partition's conversion state from a job's result. `views` has the partitions' metadata from when the job began. The partitions that the result has are deleted from it. */
  #follow(nodeId: number, result: JobResult, views: Map<number, PartitionView>): void {
    const nowMs = this.#ports.clock.monotonicMs();
    const wantsSchema = result.wantedSchema !== undefined;
    const hasWorked = wantsSchema || hasAdvanced(result);
    // Partitions in which the job made no progress are queued first, so that the next job starts with them.
    const isReached = ({ from, to }: PartitionProgress) => Number(to !== from);
    for (const { partition, from, to, hasMore } of result.partitions.toSorted((left, right) => isReached(left) - isReached(right))) {
      const { committedEndOffset, ownerNodeId } = views.get(partition)!;
      const stalls = (to === from ? (this.#pauses.get(partition)?.stalls ?? 0) : 0) + 1;
      const restMs = to === from ? 0 : REST_FACTOR * (result.scanMs ?? 0);
      views.delete(partition);
      this.#failed.delete(partition);
      this.#pauses.delete(partition);
      if (hasWorked && (hasMore || (wantsSchema && to < committedEndOffset))) {
        this.#wait(partition);
      } else if (restMs > 0) {
        this.#pauses.set(partition, { untilMs: nowMs + restMs });
        this.#waiting.get(ownerNodeId)?.delete(partition);
      } else if (to < committedEndOffset) {
        this.#pauses.set(partition, { untilMs: nowMs + longestPauseMs(STALL, stalls), stalledEnd: committedEndOffset, stalls });
      }
    }
    if (!this.#failed.values().some((failed) => failed.nodeId === nodeId) && views.size === 0) this.#retries.delete(nodeId);
  }

  /** `atStart` is the broker's backoff when the job began. So jobs that fail together count as one failure. */
  #fail(nodeId: number, starts: readonly PartitionStart[], trouble: Trouble, atStart: Retry | undefined): void {
    const { clock, random } = this.#ports;
    const isAgain = this.#failed.values().some((failed) => failed.nodeId === nodeId);
    const failures = isAgain ? Math.max(this.#retries.get(nodeId)?.failures ?? 0, (atStart?.failures ?? 0) + 1) : 1;
    const pauseMs = drawRetryMs(trouble.retryable, failures, random);
    this.#retries.set(nodeId, { failures, atMs: clock.monotonicMs() + pauseMs });
    for (const { partition, from = 0 } of starts) {
      const before = this.#failed.get(partition);
      this.#failed.set(partition, { nodeId, trouble, from, isConfirmed: before?.isConfirmed === true && before.from === from });
      this.#wait(partition);
    }
    this.#events.onFailure(trouble);
  }
}

/**
 * Returns whether the partition needs a conversion job. It does if it has uploaded records that are not converted yet. It also does if the
 * table seems to have read past the end of the partition's log. Only the leader can confirm that, and if it does, the job stops the table.
 */
function hasWork(table: OpenTable, partition: number, view: PartitionView | undefined): boolean {
  if (view === undefined) return false;
  // When a cluster link resyncs the topic, it truncates the log. So the log can end before the offset that the table has reached, until the
  // link has copied those offsets again.
  const expectedEnd = table.binding.resynced?.endOffsets[partition] ?? 0;
  const isAhead = (table.version.offsets.get(partition) ?? 0) > Math.max(view.committedEndOffset, view.logStartOffset, expectedEnd);
  return isAhead || view.committedEndOffset > (table.drafts.convert.getOffset(partition) ?? 0);
}

function describeKeys({ version, drafts, binding }: OpenTable, partition: number): Pick<ConvertJob, "keys" | "isEmpty" | "accepted"> {
  const ends = binding.acceptedEnds;
  return {
    keys: drafts.convert.keys,
    isEmpty: version.totals.rows === 0 && drafts.convert.accepted.every(({ result }) => result.added.length === 0),
    accepted: ends && { partitionCount: ends.length, endOffset: ends[partition] ?? 0 },
  };
}

/**
 * Returns the offset at which a partition's next conversion job begins, with a `mark` of how far log compaction had progressed before. The
 * job uses the mark to detect records that compaction removed before they reached the table.
 *
 * A partition's first job normally has no mark, and accepts earlier compaction. But an append table that existed before the partition was
 * first compacted should have every record. So its first job gets the mark [0, 0], which stands for a log that was never compacted.
 */
function findStart(table: OpenTable, partition: number): PartitionStart {
  const start = table.drafts.convert.getStart(partition);
  const isOwed = table.isAppend && start.from === undefined && partition >= table.binding.uncompactedFrom;
  return isOwed ? { ...start, mark: [0, 0] } : start;
}

/**
 * Reports the records that were deleted before a partition's first conversion job, by adding them to the job's result as a gap. The job
 * begins at the log start offset, so it cannot notice them itself. They count as a gap only if the partition still had all its records when
 * the Iceberg table was created.
 */
function addFirstGaps(result: JobResult, views: ReadonlyMap<number, PartitionView>, wholeFrom: number): JobResult {
  const gaps = result.partitions.flatMap(({ partition, from, to }) => {
    const start = Math.min(views.get(partition)!.logStartOffset, to);
    return from === undefined && partition >= wholeFrom && start > 0 ? [{ partition, from: 0, to: start }] : [];
  });
  return gaps.length === 0 ? result : { ...result, gaps: [...gaps, ...result.gaps] };
}
