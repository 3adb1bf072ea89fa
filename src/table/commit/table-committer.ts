/**
 * Gets the records of one topic into its Iceberg table. Each event, such as a metadata change or a finished job, leads to a call of
 * `#step`. That method checks for new offsets, starts conversion and merge jobs, and sends the catalog requests that are due. Catalog
 * requests run one at a time, while jobs continue in parallel. `request-state.ts` decides when the table must be reloaded.
 */
import { assert } from "../../base/assert.ts";
import type { TimerHandle } from "../../base/clock.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { TopicTable } from "../../config/table-config.ts";
import { TABLE_BINDINGS, type TableBinding } from "../../metadata/maps/table-bindings.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import type { TableJob } from "../jobs/table-job.ts";
import { type CommitPorts, drawRetryMs, findNextMs, NEVER } from "./commit-ports.ts";
import type { EndedJob } from "./draft.ts";
import { findTable, type NamedTopic, toAheadStop } from "./find-table.ts";
import { findKeptFiles } from "./kept-files.ts";
import { OpenTable } from "./open-table.ts";
import { advance, FIRST_REQUEST_STATE, mayStartJobs, type RequestEvent } from "./request-state.ts";
import { type SharedLimits, withPermit } from "./shared-limits.ts";
import { type TableCounts, TableJournal } from "./table-journal.ts";
import { TableLag } from "./table-lag.ts";
import { JOB_KINDS, TableRun } from "./table-run.ts";
import { TableSweeper } from "./table-sweeper.ts";

/** The minimum interval between two checks of all partitions for new offsets, however often the topic's metadata changes. */
const SCAN_PAUSE_MS = 250;
/**
 * The minimum interval between two checks for new offsets, per partition of the topic. With 10,000 partitions it is 3 s. A check takes
 * about 2 µs per partition, so it stays below 1 % of the event loop's time.
 */
const SCAN_PAUSE_MS_PER_PARTITION = 0.3;
/** After the table is loaded, it is not checked for newer versions for this long. This limits the rate of reloads. */
const FRESH_MS = 250;
/** A broker that is no longer the table's committer gives up its uncommitted job results after this number of failed catalog requests. */
const MAX_LAST_FAILURES = 3;
/** After an Iceberg commit, the table is logged as catching up if it still lags by more than the commit interval plus this time. */
const LONG_BACKLOG_MS = 30_000;

const ENDED = new Trouble({ code: "table-committer-ended", message: "this broker no longer commits the table", retryable: true });

/** The state of a table's committer, as the table's status and metrics show it. */
export interface CommitterState {
  readonly settings: TopicTable;
  readonly version: TableVersion | undefined;
  readonly trouble: Trouble | undefined;
  /** How far the table is behind its topic, in offsets and in time. It is undefined until the table has been loaded from the catalog. */
  readonly lag: { readonly offsets: number; readonly ms: number } | undefined;
  readonly lastError: string | undefined;
  /** The time since the committer started. */
  readonly ageMs: number;
}

export class TableCommitter {
  readonly topic: NamedTopic;
  readonly #ports: CommitPorts;
  readonly #permits: SharedLimits;
  readonly #journal: TableJournal;
  readonly #startedMs: number;
  /**
   * `#role` is aborted when this broker stops being the table's committer. The results of finished jobs may still be committed after that,
   * until `#life` is aborted too.
   */
  readonly #role = new AbortController();
  readonly #life = new AbortController();
  #settings: TopicTable;
  #run: TableRun | undefined;
  /** The last version that was loaded. It is kept even if the table is stopped. */
  #version: TableVersion | undefined;
  #lag: TableLag;
  #measured: { readonly offsets: number; readonly sinceMs: number | undefined } | undefined;
  #timer: TimerHandle | undefined;
  #scannedMs = -NEVER;
  #scanAtMs = 0;
  #freshUntilMs = 0;
  #requests = FIRST_REQUEST_STATE;

  constructor(ports: CommitPorts, permits: SharedLimits, topic: NamedTopic, settings: TopicTable, counts: TableCounts) {
    this.topic = topic;
    this.#ports = ports;
    this.#permits = permits;
    this.#settings = settings;
    this.#journal = new TableJournal(ports, topic.name, counts);
    this.#startedMs = ports.clock.monotonicMs();
    this.#lag = new TableLag(ports, topic.topicId);
    const swept = {
      getVersion: () => (this.#requests.trouble === undefined ? this.#run?.table.version : undefined),
      getLifetimes: () => this.#run?.lifetimes ?? this.#settings,
      onEnd: (trouble: Trouble | undefined) => this.#endSweep(trouble),
    };
    new TableSweeper(ports, permits, topic.topicId, swept, this.#role.signal);
    this.#wakeAfter(0);
  }

  get settings(): TopicTable {
    return this.#settings;
  }

  get isClosed(): boolean {
    return this.#life.signal.aborted;
  }

  get state(): CommitterState {
    const nowMs = this.#ports.clock.monotonicMs();
    const measured = this.#measured;
    return {
      settings: this.#settings,
      version: this.#version,
      trouble: this.#findTrouble(),
      lag: measured && { offsets: measured.offsets, ms: nowMs - (measured.sinceMs ?? nowMs) },
      lastError: this.#run?.lastError,
      ageMs: nowMs - this.#startedMs,
    };
  }

  /** Notes that offsets, partitions or owners may have changed. */
  noteTopicChange(): void {
    const { partitionCount = 0 } = this.#ports.metadata.image.getTopicById(this.topic.topicId) ?? {};
    const dueMs = this.#scannedMs + Math.max(SCAN_PAUSE_MS, partitionCount * SCAN_PAUSE_MS_PER_PARTITION);
    if (this.#scanAtMs <= dueMs) return;
    this.#scanAtMs = dueMs;
    this.#wakeAfter(0);
  }

  noteBrokerChange(): void {
    this.#run?.jobs.endLost();
    this.noteTopicChange();
  }

  /** Notes that the built-in catalog has changed some table. */
  noteCatalogChange(): void {
    if (this.#version === undefined || !this.#ports.tables.isStale(this.#version)) return;
    this.#advance({ type: "catalog-changed" });
    this.#wakeAfter(0);
  }

  /**
   * Reloads the Iceberg table and retries failed jobs and requests at once, even if the table has stopped. `settings` replaces the topic's
   * table settings. It must not change the table's name or mode.
   */
  reexamine(settings = this.#settings): void {
    assert(settings.name === this.#settings.name && settings.mode === this.#settings.mode, "another name or mode gets another committer");
    this.#settings = settings;
    this.#advance({ type: "reexamined" });
    this.#scanAtMs = 0;
    this.#run?.timer.changeInterval(settings.intervalMs);
    this.#run?.requests.forgetFailures();
    this.#run?.conversions.retryNow();
    this.#wakeAfter(0);
  }

  /** Abandons the running jobs, commits the results of finished jobs to the table, and closes. The caller does not wait for that. */
  retire(): void {
    this.#role.abort(ENDED);
    this.#run?.jobs.abandonAll(ENDED);
    this.#advance({ type: "retired" });
    this.#wakeAfter(0);
  }

  close(): void {
    this.#life.abort(ENDED);
    this.retire();
    this.#timer?.cancel();
  }

  get #isRetired(): boolean {
    return this.#role.signal.aborted;
  }

  #advance(event: RequestEvent): void {
    this.#requests = advance(this.#requests, event);
  }

  #findTrouble(): Trouble | undefined {
    const troubles = [this.#requests.trouble, this.#run?.conversions.trouble].filter((trouble) => trouble !== undefined);
    return troubles.find(({ retryable }) => !retryable) ?? troubles[0];
  }

  #wakeAfter(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.isClosed && delayMs < NEVER) this.#timer = this.#ports.clock.schedule(delayMs, () => this.#step());
  }

  #step(): void {
    const nowMs = this.#ports.clock.monotonicMs();
    const run = this.#run;
    const isIdle = this.#requests.phase === "idle";
    if (!this.#isRetired) {
      if (nowMs >= Math.min(this.#scanAtMs, this.#findRoundMs())) this.#scan(nowMs);
      if (isIdle && nowMs >= this.#freshUntilMs) this.#checkStaleness();
      if (mayStartJobs(this.#requests) && run?.aheadOfLog === undefined) run?.startJobs();
      this.#journal.noteState(this.#findTrouble());
    } else if (isIdle && (!run?.hasUnstored || this.#requests.failures >= MAX_LAST_FAILURES)) this.close();

    if (!this.isClosed && isIdle && nowMs >= this.#requests.retryAtMs && this.#hasRequests()) {
      this.#makeRequests().catch(this.#ports.onBug);
    }
    const staleMs = this.#requests.version === "unchecked" ? this.#freshUntilMs : NEVER;
    const timesMs = [this.#scanAtMs, this.#findRoundMs(), this.#requests.retryAtMs, staleMs, run?.getWakeMs(nowMs) ?? NEVER];
    this.#wakeAfter(findNextMs(timesMs, nowMs) - nowMs);
  }

  /**
   * Returns when the next periodic round of conversions begins, or `NEVER` if that round was already due at the last check for new offsets.
   * The round begins earlier if job results were discarded.
   */
  #findRoundMs(): number {
    const roundMs = this.#run?.timer.nextRoundMs ?? NEVER;
    return roundMs > this.#scannedMs ? roundMs : NEVER;
  }

  #scan(nowMs: number): void {
    this.#scannedMs = nowMs;
    this.#lag.observe();
    this.#measure();
    this.#scanAtMs = this.#run?.scan() ?? NEVER;
  }

  #measure(): void {
    const version = this.#version;
    const getOffset = (partition: number) => version?.offsets.get(partition);
    if (version !== undefined) this.#lag.forgetBelow(getOffset);
    this.#measured = version && { offsets: this.#lag.countOffsets(getOffset), sinceMs: this.#findSinceMs(version, getOffset) };
  }

  #findSinceMs({ completeAtMs }: TableVersion, getOffset: (partition: number) => number | undefined): number | undefined {
    const binding = TABLE_BINDINGS.get(this.#ports.metadata.image, this.topic.topicId);
    return this.#lag.findSinceMs(getOffset, completeAtMs ?? binding?.boundAtMs);
  }

  /** Checks whether the table must be reloaded. An idle table is not reloaded merely because its storage credentials expire. */
  #checkStaleness(): void {
    const isUsed = this.#requests.version === "unchecked" || this.#run?.hasWork === true;
    const isStale = isUsed && this.#version !== undefined && this.#ports.tables.isStale(this.#version);
    this.#advance({ type: isStale ? "found-stale" : "found-current" });
  }

  #hasRequests(): boolean {
    const run = this.#run;
    if (this.#requests.version === "stale") return true;
    if (run === undefined) return false;
    return this.#isRetired || run.requests.find(run.table.version) !== undefined || JOB_KINDS.some((kind) => run.isCommitDue(kind));
  }

  async #makeRequests(): Promise<void> {
    const { clock, random } = this.#ports;
    this.#advance({ type: "requests-begun" });
    const outcome = await withPermit(this.#permits.catalog, this.#life.signal, () => this.#request()).catch(keepTrouble);
    if (outcome === "conflict") this.#journal.noteConflict();
    const pauseMs = outcome === "done" ? 0 : drawRetryMs(outcome === "conflict" || outcome.retryable, this.#requests.failures + 1, random);
    this.#advance({ type: "requests-ended", outcome, nowMs: clock.monotonicMs(), pauseMs });
    this.#wakeAfter(0);
  }

  async #request(): Promise<"done" | "conflict"> {
    if (this.#requests.version === "stale") {
      this.#advance({ type: "load-begun" });
      await this.#load().finally(() => this.#advance({ type: "load-ended" }));
    }
    const run = this.#run;
    if (run === undefined) return "done";
    if (run.aheadOfLog !== undefined) {
      const marked = await this.#ports.tables.markAhead(run.table.version, run.aheadOfLog);
      if (marked === "conflict") return marked;
      await this.#open(marked, run.table.binding);
      return "done";
    }
    const wanted = this.#isRetired ? undefined : run.requests.find(run.table.version);
    if (wanted !== undefined) {
      const evolved = await this.#ports.tables.evolve(run.table.version, wanted);
      if (evolved === "conflict") return evolved;
      run.requests.noteGranted();
      this.#journal.noteSchema(evolved.schema);
      await this.#open(evolved, run.table.binding);
      // The table now has a new schema. Return without committing any job results, so that the conversion jobs that waited for the schema
      // can start first.
      return "done";
    }
    for (const kind of JOB_KINDS) {
      const isDue = this.#isRetired ? run.table.drafts[kind].accepted.length > 0 : run.isCommitDue(kind);
      if (isDue && (await this.#commit(run, kind)) === "conflict") return "conflict";
    }
    return "done";
  }

  async #load(): Promise<void> {
    const known = this.#run?.table;
    if (this.#isRetired) {
      const version = known && (await this.#ports.tables.load(known.version.name));
      if (known !== undefined && version?.uuid === known.version.uuid) return this.#open(version, known.binding);
      return this.#endRun();
    }
    const found = await findTable(this.#ports, this.topic, this.#settings, this.#role.signal);
    if (found.version?.uuid !== this.#version?.uuid) {
      if (this.#version !== undefined) this.#lag = new TableLag(this.#ports, this.topic.topicId);
      this.#endRun();
    }
    this.#version = found.version;
    this.#scanAtMs = 0;
    if ("blocker" in found) throw found.blocker;
    await this.#open(found.version, found.binding);
    this.#settle(found.version);
  }

  #endRun(): void {
    this.#run?.jobs.abandonAll(ENDED);
    this.#run = undefined;
    this.#advance({ type: "commit-settled" });
  }

  /**
   * Switches the committer to a newly loaded or committed version of the Iceberg table. `committed` lists the job results that this version
   * is known to contain.
   */
  async #open(version: TableVersion, binding: TableBinding, committed?: readonly EndedJob[]): Promise<void> {
    const { tables, clock } = this.#ports;
    this.#version = version;
    this.#measure();
    if (version.aheadOfLog !== undefined) {
      this.#endRun();
      throw toAheadStop(this.#ports, this.topic, this.#settings, version.aheadOfLog);
    }
    this.#journal.noteKeptFiles(findKeptFiles(tables, version));
    const needsFiles = version.origin?.mode !== "append" || !tables.maintains;
    const table = new OpenTable(version, binding, needsFiles ? await tables.listOpenFiles(version) : []);
    this.#freshUntilMs = clock.monotonicMs() + FRESH_MS;
    if (this.#run === undefined) this.#run = this.#makeRun(table);
    else this.#run.moveTo(table, committed);
  }

  #makeRun(table: OpenTable): TableRun {
    const onJobEnd = (): void => {
      this.noteTopicChange();
      this.#wakeAfter(0);
    };
    const onStale = (): void => this.#advance({ type: "found-stale" });
    this.#scanAtMs = 0;
    const shared = { ports: this.#ports, permits: this.#permits, journal: this.#journal };
    return new TableRun({ ...shared, getSettings: () => this.#settings, onJobEnd, onStale }, table);
  }

  async #commit(run: TableRun, kind: TableJob["kind"]): Promise<"done" | "conflict"> {
    const { tables, clock } = this.#ports;
    this.#life.signal.throwIfAborted();
    const { version, binding, drafts } = run.table;
    const results = [...drafts[kind].accepted];
    const sinceMs = this.#findSinceMs(version, (partition) => drafts.convert.getOffset(partition)) ?? this.#scannedMs;
    const completeAtMs = kind === "convert" ? Math.round(clock.wallMs() - (clock.monotonicMs() - sinceMs)) : undefined;
    const change = { ...drafts[kind].toChange(), completeAtMs };
    assert(results.length > 0 && run === this.#run, "a commit has results of the present run");
    assert((change.offsets !== undefined) === (kind === "convert"), "conversions advance offsets, and merges do not", kind);
    run.timer.beginCommit(kind);
    const next = await tables.commit(version, change, run.lifetimes).catch(keepTrouble);
    if (next === "conflict" || next instanceof Trouble) {
      run.timer.failCommit(kind);
      if (next === "conflict") return next;
      if (next.code === "table-change-refused") run.discard(results);
      else this.#advance({ type: "commit-unanswered", change });
      throw next;
    }
    this.#advance({ type: "commit-settled" });
    this.#journal.noteCommit(change);
    await this.#open(next, binding, results);
    const { lag } = this.state;
    const isLong = lag !== undefined && lag.ms > this.#settings.intervalMs + LONG_BACKLOG_MS;
    if (kind === "convert" && isLong && run.jobs.has("convert")) this.#journal.noteBacklog(lag.offsets, lag.ms);
    return "done";
  }

  /**
   * If the response to an Iceberg commit was lost, checks whether the reloaded table contains that commit. If it does, the commit is logged
   * and counted now, with the offsets that it skipped and the records that it could not decode.
   */
  #settle({ offsets }: TableVersion): void {
    const change = this.#requests.unsettled;
    if (!change?.offsets?.entries().every(([partition, to]) => (offsets.get(partition) ?? -1) >= to)) return;
    this.#journal.noteCommit(change);
    this.#advance({ type: "commit-settled" });
  }

  #endSweep(trouble: Trouble | undefined): void {
    if (trouble !== undefined) this.#journal.noteUpkeepFailure("the hourly deletion of unused files", trouble);
    this.#run?.reviewFiles();
    this.#advance({ type: "found-stale" });
    this.#wakeAfter(0);
  }
}
