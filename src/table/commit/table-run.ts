/**
 * Manages the jobs of one Iceberg table, from when the table is first loaded until it is dropped or this broker stops committing to it.
 * This class starts jobs, and collects their results in drafts of the table's next commits. `table-committer.ts` makes the requests to the
 * catalog, and passes each new version of the table to this class.
 */
import { assert } from "../../base/assert.ts";
import type { Trouble } from "../../base/trouble.ts";
import type { TopicTable } from "../../config/table-config.ts";
import { MIN_KEPT_MS } from "../iceberg/history.ts";
import type { Lifetimes } from "../iceberg/tables.ts";
import type { TableJob } from "../jobs/table-job.ts";
import { hasAdvanced } from "./check-result.ts";
import { type CommitPorts, NEVER } from "./commit-ports.ts";
import { CommitTimer } from "./commit-timer.ts";
import { Conversions } from "./conversions.ts";
import type { EndedJob } from "./draft.ts";
import { Merges } from "./merges.ts";
import { OpenTable } from "./open-table.ts";
import { isPeerTrouble, RunningJobs } from "./running-jobs.ts";
import { SchemaRequests } from "./schema-requests.ts";
import type { SharedLimits } from "./shared-limits.ts";
import type { TableJournal } from "./table-journal.ts";

export const JOB_KINDS = ["convert", "merge"] as const;
/** When this many job results are uncommitted, they are committed to the table at once. With twice as many, no new job begins. */
const FULL_DRAFT = 250;
/**
 * An Iceberg table keeps its snapshots back to the start of its oldest uncommitted job, plus this margin. The margin covers two delays. A
 * snapshot gets its timestamp some time before it becomes current. And a commit may be delayed after it has chosen which snapshots to
 * expire.
 */
const HISTORY_MARGIN_MS = 60_000;

export interface RunOwner {
  readonly ports: CommitPorts;
  readonly permits: SharedLimits;
  readonly journal: TableJournal;
  getSettings(): TopicTable;
  onJobEnd(): void;
  /** Called when a job's failure suggests that another program has changed the table, so that the table must be reloaded. */
  onStale(): void;
}

export class TableRun {
  readonly #owner: RunOwner;
  readonly timer: CommitTimer;
  readonly jobs: RunningJobs;
  readonly conversions: Conversions;
  readonly requests = new SchemaRequests();
  readonly #merges: Merges;
  #table: OpenTable;
  /** The error message of the newest row whose record could not be decoded. */
  lastError: string | undefined;
  /**
   * An error message that is set when a partition's leader finds that the table has read past the end of its log. The message must be saved
   * as a table property. Otherwise the growing log would soon reach the table's offset again, and the problem would go unnoticed.
   */
  aheadOfLog: string | undefined;

  constructor(owner: RunOwner, table: OpenTable) {
    const { ports, permits, journal } = owner;
    this.#owner = owner;
    this.#table = table;
    this.timer = new CommitTimer(ports.clock, owner.getSettings().intervalMs, table.version.committedAtMs);
    this.jobs = new RunningJobs(ports, permits, () => owner.onJobEnd());
    this.conversions = new Conversions(ports, table.jobTable.topicId, this.jobs, {
      onResult: (ended) => this.#takeConversion(ended),
      onFailure: (trouble) => this.#reloadAfter(trouble),
    });
    this.#merges = new Merges(ports, this.jobs, {
      onResult: (ended) => this.#accept(ended),
      onFailure: (trouble) => {
        if (!isPeerTrouble(trouble)) journal.noteUpkeepFailure("a merge", trouble);
        this.#reloadAfter(trouble);
      },
    });
    this.#merges.review(table);
  }

  get table(): OpenTable {
    return this.#table;
  }

  get hasUnstored(): boolean {
    return this.#table.hasResults || this.aheadOfLog !== undefined;
  }

  /**
   * Whether jobs are waiting to start or results are waiting to be committed, so that the loaded version of the table is about to be used.
   */
  get hasWork(): boolean {
    return this.conversions.hasWaiting || this.#merges.hasUnplanned || this.#table.hasResults;
  }

  /**
   * How long the table keeps its rows and its snapshots. Snapshots are kept at least as far back as the start of the oldest uncommitted
   * job. Otherwise the files of a long job could be deleted as unused, and its result would never be accepted (rule A3 of `draft.ts`).
   */
  get lifetimes(): Lifetimes {
    const settings = this.#owner.getSettings();
    const startsMs = JOB_KINDS.flatMap((kind) => this.#table.drafts[kind].accepted.map(({ startedMs }) => startedMs));
    const neededMs = this.#owner.ports.clock.monotonicMs() - Math.min(this.jobs.oldestStartMs, ...startsMs) + HISTORY_MARGIN_MS;
    return neededMs > MIN_KEPT_MS ? { ...settings, historyMs: Math.max(settings.historyMs, Math.ceil(neededMs)) } : settings;
  }

  /**
   * Carries the uncommitted job results over to a later version of the same table. `committed` are the results that this version is known
   * to contain.
   */
  moveTo(next: OpenTable, committed: readonly EndedJob[] = []): void {
    const before = this.#table;
    assert(next.version.uuid === before.version.uuid, "a run stays with its table");
    const done = new Set(committed);
    this.#table = next;
    for (const kind of JOB_KINDS) {
      for (const ended of before.drafts[kind].accepted) if (!done.has(ended)) this.#offer(ended);
      if (next.drafts[kind].accepted.length === 0) this.timer.clear(kind);
    }
    this.conversions.review(next);
    this.#merges.review(next, before);
  }

  /** Discards results that must never be committed. Their jobs are repeated. */
  discard(results: readonly EndedJob[]): void {
    const { version, binding, files } = this.#table;
    this.moveTo(new OpenTable(version, binding, [...files.values()].flat()), results);
    for (const ended of results) this.#repeat(ended);
  }

  reviewFiles(): void {
    this.#merges.review(this.#table);
  }

  /** Queues the partitions that are due for conversion. Returns when to call this again, if no new offset arrives before that. */
  scan(): number {
    const { timer } = this;
    const isRoundDue = this.#owner.ports.clock.monotonicMs() >= timer.nextRoundMs;
    const { hasWanted, resumeMs } = this.conversions.want(this.#table, isRoundDue);
    if (isRoundDue && !hasWanted) return resumeMs;
    if (isRoundDue) timer.beginRound();
    return timer.nextRoundMs;
  }

  startJobs(): void {
    const table = this.#table;
    const hasRoom = (kind: TableJob["kind"]) => table.drafts[kind].accepted.length < 2 * FULL_DRAFT;
    if (this.requests.find(table.version) !== undefined) return;
    if (hasRoom("merge") && !this.conversions.isStopped) {
      this.#merges.start(table, this.#owner.getSettings(), (partition) => this.conversions.isBusy(partition));
    } else this.#merges.releaseReserved();
    if (hasRoom("convert")) this.conversions.start(table, (partition) => this.#merges.holds(table, partition));
    if (!this.jobs.has("convert") && !this.conversions.hasWaiting && table.drafts.convert.accepted.length === 0) this.timer.endRound();
  }

  isCommitDue(kind: TableJob["kind"]): boolean {
    const { length } = this.#table.drafts[kind].accepted;
    return length >= FULL_DRAFT || (length > 0 && this.timer.isDue(kind, this.jobs.has(kind)));
  }

  getWakeMs(nowMs: number): number {
    const commitMs = this.#table.hasResults ? this.timer.getWakeMs(nowMs) : NEVER;
    return Math.min(commitMs, this.conversions.getRetryMs(nowMs), this.#merges.getRetryMs(nowMs));
  }

  #takeConversion(ended: EndedJob): Trouble | undefined {
    if (hasAdvanced(ended.result) && this.#accept(ended)) {
      this.lastError = ended.result.lastError ?? this.lastError;
      this.#merges.noteDeadRows(ended);
    }
    return this.requests.note(ended, this.#table.version);
  }

  #accept(ended: EndedJob): boolean {
    const isAccepted = this.#offer(ended);
    if (isAccepted) this.timer.noteResult(ended);
    return isAccepted;
  }

  #offer(ended: EndedJob): boolean {
    const outcome = this.#table.drafts[ended.job.kind].offer(ended);
    if (outcome === "accepted") return true;
    this.#owner.journal.noteDrop(ended.job, outcome);
    this.#repeat(ended);
    return false;
  }

  /** Schedules a job again after its result was rejected. */
  #repeat({ job, result }: EndedJob): void {
    const draft = this.#table.drafts.convert;
    if (job.kind === "merge") this.#merges.mark(job.partition);
    if (result.partitions.some(({ partition, to }) => to > (draft.getOffset(partition) ?? 0))) this.timer.repeatRound();
  }

  #reloadAfter({ retryable, code, message }: Trouble): void {
    if (code === "table-ahead-of-log") this.aheadOfLog ??= message;
    if (!retryable || code === "table-file-missing") this.#owner.onStale();
  }
}
