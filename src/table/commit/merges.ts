/**
 * Starts the merges of small Parquet files in one Iceberg table. A merge reads only files that are committed to the table. A merge for an
 * append table goes to the broker that runs the fewest jobs of that table.
 *
 * In an upsert table, a merge and a conversion of the same partition would invalidate each other's result (rule A2 of `draft.ts`). So they
 * never run at the same time. Both go to the partition's leader, so that a slow broker delays only its own partitions.
 */
import { assert } from "../../base/assert.ts";
import { type Backoff, drawPauseMs } from "../../base/backoff.ts";
import { isSameList } from "../../base/collections/lists.ts";
import { Trouble } from "../../base/trouble.ts";
import type { TopicTable } from "../../config/table-config.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { OpenFile } from "../iceberg/tables.ts";
import type { JobFile, MergeJob } from "../jobs/table-job.ts";
import { type CommitPorts, findNextMs, NEVER } from "./commit-ports.ts";
import { type EndedJob, type FilePartition, getFilePartition } from "./draft.ts";
import { type OpenTable, toJobFiles } from "./open-table.ts";
import { type DeadCounts, planMerge } from "./plan-merge.ts";
import { isPeerTrouble, type RunningJobs, sumSizes } from "./running-jobs.ts";
import { LIGHT_JOBS } from "./shared-limits.ts";

const RETRY: Backoff = { firstPauseMs: 2_000, maxPauseMs: 300_000, shares: [0.5, 1] };
/** If this many merges fail in a row, the files of the last failed merge are skipped until the hourly check of all files. */
const MAX_FAILURES = 3;
/** For how long a broker is given no merge jobs after it was unreachable. */
const ABSENCE_MS = 30_000;
/**
 * In an upsert table, a partition's files cannot be merged while its records are being converted. A merge waits this many commit intervals
 * for a pause between conversions. After that, no new conversion starts until the merge has run.
 */
const MAX_WAIT_INTERVALS = 10;

export interface MergeEvents {
  /** Receives the result of a merge. Returns false if the result was rejected because the table has changed. */
  onResult(ended: EndedJob): boolean;
  onFailure(trouble: Trouble): void;
}

export class Merges {
  readonly #ports: CommitPorts;
  readonly #running: RunningJobs;
  readonly #events: MergeEvents;
  /** Maps each partition whose files may need a merge to the time since which that has been so. */
  readonly #unplanned = new Map<FilePartition, number>();
  readonly #jobs = new Set<MergeJob>();
  /** The partitions of an upsert table for which no new conversion job starts, so that an overdue merge of their files can begin. */
  readonly #reserved = new Set<FilePartition>();
  /**
   * For each partition, the cached number of deleted rows in each data file. The counts are valid while the partition's Iceberg delete
   * files are those listed in `deletes`.
   */
  readonly #deadRows = new Map<FilePartition, { readonly deletes: string; readonly counts: DeadCounts }>();
  readonly #shunnedPaths = new Set<string>();
  readonly #absentUntilMs = new Map<number, number>();
  #failures = 0;
  #retryAtMs = 0;
  #turn = 0;

  constructor(ports: CommitPorts, running: RunningJobs, events: MergeEvents) {
    this.#ports = ports;
    this.#running = running;
    this.#events = events;
  }

  get hasUnplanned(): boolean {
    return this.#unplanned.size > 0;
  }

  getRetryMs(nowMs: number): number {
    return this.#unplanned.size === 0 ? NEVER : findNextMs([this.#retryAtMs, ...this.#absentUntilMs.values()], nowMs);
  }

  /**
   * Whether a job that converts the partition's records must wait, because a merge of its files is running or overdue. This applies only to
   * upsert tables.
   */
  holds(table: OpenTable, partition: number): boolean {
    return !table.isAppend && (this.#reserved.has(partition) || this.#isMerging(table, partition));
  }

  /**
   * Notes which partitions may need a merge. If the table's previous version is given (`before`), it notes only the partitions whose files
   * or schema have changed. Otherwise it notes all partitions, because files also become due for a merge as they age.
   */
  review(table: OpenTable, before?: OpenTable): void {
    if (this.#ports.tables.maintains) return;
    if (before === undefined) this.#shunnedPaths.clear();
    const listPaths = (files: readonly OpenFile[] = []) => files.map(({ path }) => path);
    for (const [partition, files] of table.files) {
      const isSameSchema = before?.version.schema["schema-id"] === table.version.schema["schema-id"];
      if (!isSameSchema || !isSameList(listPaths(files), listPaths(before.files.get(partition)))) this.mark(partition);
    }
  }

  /** Records the counts of deleted rows from a finished conversion or merge. */
  noteDeadRows({ job, result }: EndedJob): void {
    if (job.table.mode === "append" || (job.kind === "convert" && result.deadRows === undefined)) return;
    const files = [...job.files.filter(({ path }) => !result.removed.includes(path)), ...result.added];
    this.#deadRows.set(getFilePartition(job), { deletes: nameDeletes(files), counts: result.deadRows ?? {} });
  }

  /** Starts the merges that are due. `isConverting` says whether a partition has a running conversion. */
  start(table: OpenTable, settings: TopicTable, isConverting: (partition: number) => boolean): void {
    const nowMs = this.#ports.clock.monotonicMs();
    this.#reserved.clear();
    if (this.#unplanned.size === 0 || nowMs < this.#retryAtMs) return;
    /** The brokers at which a heavy merge is next, and waits for its turn. */
    const full = new Set<number>();
    const listFree = () => this.#listFreeBrokers(table, nowMs).filter((nodeId) => !full.has(nodeId));
    let free = listFree();
    for (const [partition, sinceMs] of this.#unplanned) {
      if (free.length === 0) return;
      const nodeId = this.#chooseBroker(table, partition, free);
      if (nodeId === undefined || (partition !== undefined && this.#isMerging(table, partition))) continue;
      const isBusy = partition !== undefined && (isConverting(partition) || table.drafts.convert.hasChanged(partition));
      if (isBusy && nowMs - sinceMs < MAX_WAIT_INTERVALS * settings.intervalMs) continue;
      const merged = this.#plan(table, partition, settings);
      if (merged !== undefined && isBusy) {
        this.#reserved.add(partition);
        continue;
      }
      if (merged !== undefined && sumSizes(merged) > LIGHT_JOBS.inputBytes && this.#running.countFree(nodeId, "merge") <= 0) {
        full.add(nodeId);
        free = listFree();
        continue;
      }
      this.#unplanned.delete(partition);
      if (merged === undefined) continue;
      this.#startJob(table, nodeId, partition, merged);
      // Add the partition to `#unplanned` again, so that this loop visits it again. An append table can run several merges at once, so
      // another one may start.
      this.mark(partition);
      free = listFree();
    }
  }

  /**
   * Lets conversions start again in the partitions where they were paused for an overdue merge. Call it whenever merges cannot start, as in
   * a stopped table. A table may have stopped because a conversion failed. Without this call, that conversion would wait for the merge for
   * ever, and never be retried.
   */
  releaseReserved(): void {
    this.#reserved.clear();
  }

  /** Notes that the partition may need a merge. */
  mark(partition: FilePartition): void {
    this.#unplanned.getOrInsert(partition, this.#ports.clock.monotonicMs());
  }

  #isMerging(table: OpenTable, partition: number): boolean {
    return table.drafts.merge.hasChanged(partition) || this.#jobs.values().some((job) => job.partition === partition);
  }

  #listFreeBrokers({ isAppend }: OpenTable, nowMs: number): readonly number[] {
    return listServing(this.#ports.metadata.image)
      .map(({ nodeId }) => nodeId)
      .filter((nodeId) => this.#running.countFree(nodeId, "merge", !isAppend) > 0 && (this.#absentUntilMs.get(nodeId) ?? 0) <= nowMs);
  }

  #chooseBroker({ jobTable }: OpenTable, partition: FilePartition, free: readonly number[]): number | undefined {
    if (partition !== undefined) {
      const owner = this.#ports.metadata.image.getPartition(jobTable.topicId, partition)?.ownerNodeId;
      return free.find((nodeId) => nodeId === owner);
    }
    const fewest = Math.min(...free.map((nodeId) => this.#running.countAt(nodeId)));
    const best = free.filter((nodeId) => this.#running.countAt(nodeId) === fewest);
    // Ties are broken by round robin. The rotation is offset by this broker's node id, so that brokers which commit different tables do not
    // all pick the same broker first.
    return best[(this.#ports.nodeId + this.#turn) % best.length];
  }

  #plan(table: OpenTable, partition: FilePartition, { retentionMs }: TopicTable): readonly OpenFile[] | undefined {
    const files = table.files.get(partition) ?? [];
    const jobs = table.isAppend ? [...this.#jobs, ...table.drafts.merge.accepted.map(({ job }) => job as MergeJob)] : [];
    const taken = new Set(jobs.flatMap(({ merged }) => merged.map(({ path }) => path)));
    const free = files.filter(({ path }) => !taken.has(path) && !this.#shunnedPaths.has(path));
    const known = this.#deadRows.get(partition);
    const { location, schema } = table.version;
    const rules = { location, schemaId: schema["schema-id"], retentionMs, nowMs: this.#ports.clock.wallMs() };
    return planMerge(free, known?.deletes === nameDeletes(files) ? known.counts : undefined, rules);
  }

  #startJob(table: OpenTable, nodeId: number, partition: FilePartition, merged: readonly OpenFile[]): void {
    const files = table.isAppend ? [] : toJobFiles(table.files.get(partition) ?? []);
    assert(partition === undefined || !this.#isMerging(table, partition), "a partition has one merge at a time", partition);
    const job: MergeJob = { kind: "merge", table: table.jobTable, partition, merged: toJobFiles(merged), files };
    this.#jobs.add(job);
    this.#turn++;
    // Merges that fail together count as one failure.
    const failures = this.#failures + 1;
    this.#running.start(nodeId, job, (outcome) => {
      this.#jobs.delete(job);
      this.mark(partition);
      if (outcome instanceof Trouble) return this.#fail(nodeId, job, outcome, failures);
      this.noteDeadRows(outcome);
      if (outcome.result.removed.length === 0 || this.#events.onResult(outcome)) this.#failures = 0;
      else this.#pause(failures);
    });
  }

  #fail(nodeId: number, { merged, files }: MergeJob, trouble: Trouble, failures: number): void {
    this.#events.onFailure(trouble);
    if (isPeerTrouble(trouble)) {
      this.#absentUntilMs.set(nodeId, this.#ports.clock.monotonicMs() + ABSENCE_MS);
      return;
    }
    this.#pause(failures);
    if (trouble.retryable && this.#failures < MAX_FAILURES) return;
    for (const { path } of merged.length > 0 ? merged : files) this.#shunnedPaths.add(path);
  }

  #pause(failures: number): void {
    const { clock, random } = this.#ports;
    this.#failures = Math.max(this.#failures, failures);
    this.#retryAtMs = clock.monotonicMs() + drawPauseMs(RETRY, this.#failures, random);
  }
}

function nameDeletes(files: readonly JobFile[]): string {
  const paths = files.filter(({ content }) => content === "deletes").map(({ path }) => path);
  return paths.sort().join(" ");
}
