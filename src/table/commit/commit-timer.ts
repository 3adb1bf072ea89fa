/**
 * Decides when new records are converted to Parquet and committed to an Iceberg table. Times are by the monotonic clock.
 *
 * A *round* starts conversion jobs for all partitions that have new records in the object store. A round begins one commit interval after
 * the previous one began. If there are no new records then, it begins when some are uploaded. The jobs' results are committed to the table
 * together when all jobs have ended. If one job is slow, the results of the others wait only a few seconds for it. While a backlog is being
 * converted, results are committed once per commit interval.
 */
import type { Clock } from "../../base/clock.ts";
import { CLOCK_TOLERANCE_MS } from "../../objectstore/checked-clock.ts";
import type { TableJob } from "../jobs/table-job.ts";
import { findNextMs, NEVER } from "./commit-ports.ts";
import type { EndedJob } from "./draft.ts";

/** How long the result of a finished job waits for other jobs, so that they can share one Iceberg commit. */
const GRACE_MS = 5_000;
/**
 * Conversion jobs start once in each commit interval. A result that arrives within this time after they started is committed to the table
 * within `GRACE_MS`. A later result comes from a backlog or from a slow partition leader, and waits for the end of the commit interval.
 */
const PROMPT_MS = 15_000;
/** The delay until records are converted again after the results of their jobs were discarded. */
const REPEAT_MS = 1_000;

export class CommitTimer {
  readonly #clock: Clock;
  #intervalMs: number;
  #roundMs = -NEVER;
  #commitMs = -NEVER;
  #repeatMs = NEVER;
  #isRoundOpen = false;
  /** For each kind of job, the time at which its finished results are committed to the table even if other jobs still run. */
  readonly #deadlineMs = { convert: NEVER, merge: NEVER };

  /**
   * Schedules the first conversion one commit interval after `committedAtMs`, the wall time of the table's last Iceberg commit. That time
   * may come from another broker's clock. It is ignored if it lies in the future, because the table might otherwise wait for ever.
   */
  constructor(clock: Clock, intervalMs: number, committedAtMs: number | undefined) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    const elapsedMs = clock.wallMs() - (committedAtMs ?? NEVER);
    if (elapsedMs < -CLOCK_TOLERANCE_MS) return;
    this.#commitMs = clock.monotonicMs() - Math.max(0, elapsedMs);
    this.#roundMs = this.#commitMs;
  }

  get nextRoundMs(): number {
    return Math.min(this.#roundMs + this.#intervalMs, this.#repeatMs);
  }

  changeInterval(intervalMs: number): void {
    this.#intervalMs = intervalMs;
    if (this.#deadlineMs.convert < NEVER) this.#deadlineMs.convert = Math.min(this.#deadlineMs.convert, this.#commitMs + intervalMs);
  }

  getWakeMs(nowMs: number): number {
    return findNextMs(Object.values(this.#deadlineMs), nowMs);
  }

  beginRound(): void {
    this.#roundMs = this.#clock.monotonicMs();
    this.#repeatMs = NEVER;
    this.#isRoundOpen = true;
  }

  /**
   * Ends the current round, in which all partitions with new records are converted to Parquet. Call it when no job is running and no result
   * is waiting to be committed.
   */
  endRound(): void {
    this.#isRoundOpen = false;
  }

  repeatRound(): void {
    this.#repeatMs = Math.min(this.#repeatMs, this.#clock.monotonicMs() + REPEAT_MS);
  }

  noteResult({ job, result }: EndedJob): void {
    const nowMs = this.#clock.monotonicMs();
    const isPrompt = this.#isRoundOpen && nowMs - this.#roundMs < PROMPT_MS && !result.partitions.some(({ hasMore }) => hasMore);
    const graceMs = nowMs + Math.min(GRACE_MS, this.#intervalMs);
    const deadlineMs = job.kind === "merge" || isPrompt ? graceMs : Math.max(graceMs, this.#commitMs + this.#intervalMs);
    this.#deadlineMs[job.kind] = Math.min(this.#deadlineMs[job.kind], deadlineMs);
  }

  /**
   * Returns whether the finished results of that kind of job must be committed to the table now. `isWorking` says that more results are
   * expected.
   */
  isDue(kind: TableJob["kind"], isWorking: boolean): boolean {
    return (!isWorking && (kind === "merge" || this.#isRoundOpen)) || this.#clock.monotonicMs() >= this.#deadlineMs[kind];
  }

  /** Notes that an Iceberg commit of this kind begins. Job results that arrive from now on belong to the next commit. */
  beginCommit(kind: TableJob["kind"]): void {
    this.#deadlineMs[kind] = NEVER;
    if (kind === "convert") this.#commitMs = this.#clock.monotonicMs();
  }

  /** Notes that an Iceberg commit has failed. The job results that are still valid are due to be committed again at once. */
  failCommit(kind: TableJob["kind"]): void {
    this.#deadlineMs[kind] = -NEVER;
  }

  /** Removes the commit deadline of that kind of job, because none of its results is waiting any more. */
  clear(kind: TableJob["kind"]): void {
    this.#deadlineMs[kind] = NEVER;
  }
}
