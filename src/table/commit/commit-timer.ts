/**
 * Decides when new records are converted and committed to an Iceberg table. Times are by the monotonic clock.
 *
 * A *round* converts all partitions with new offsets. It begins an interval after the former one, or with the first upload after that. Its
 * results are committed when all jobs have ended. They wait only a few seconds for a slow owner. The results of a backlog are committed once
 * an interval.
 */
import type { Clock } from "../../base/clock.ts";
import { CLOCK_TOLERANCE_MS } from "../../objectstore/checked-clock.ts";
import type { TableJob } from "../jobs/table-job.ts";
import { findNextMs, NEVER } from "./commit-ports.ts";
import type { EndedJob } from "./draft.ts";

/** How long a result waits for other jobs. */
const GRACE_MS = 5_000;
/** A job that ends at least this long after its round began belongs to a backlog, or to a slow leader. */
const PROMPT_MS = 15_000;
/** The delay until the records of dropped results are converted again. */
const REPEAT_MS = 1_000;

export class CommitTimer {
  readonly #clock: Clock;
  #intervalMs: number;
  #roundMs = -NEVER;
  #commitMs = -NEVER;
  #repeatMs = NEVER;
  #isRoundOpen = false;
  /** When each draft is committed, whether or not other jobs still run. */
  readonly #deadlineMs = { convert: NEVER, merge: NEVER };

  /** `committedAtMs` is by another broker's wall clock. A time in the future is ignored, or the table might wait for ever. */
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

  /** Call it when no job is running and no result is waiting. */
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

  /** Returns whether a draft that has results must be committed now. `isWorking` says that more results are expected. */
  isDue(kind: TableJob["kind"], isWorking: boolean): boolean {
    return (!isWorking && (kind === "merge" || this.#isRoundOpen)) || this.#clock.monotonicMs() >= this.#deadlineMs[kind];
  }

  /** Results that arrive from now on are for the next commit. */
  beginCommit(kind: TableJob["kind"]): void {
    this.#deadlineMs[kind] = NEVER;
    if (kind === "convert") this.#commitMs = this.#clock.monotonicMs();
  }

  /** After a failed commit, what is left of the draft is due at once. */
  failCommit(kind: TableJob["kind"]): void {
    this.#deadlineMs[kind] = -NEVER;
  }

  /** Removes the deadline of a draft that is now empty. */
  clear(kind: TableJob["kind"]): void {
    this.#deadlineMs[kind] = NEVER;
  }
}
