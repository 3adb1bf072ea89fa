/**
 * A draft collects the uncommitted results of jobs for the next Iceberg commit, on top of one version of the table. It ensures that each
 * Kafka record gets into the table exactly once: the draft is committed by compare-and-swap on that version, and accepts a result only by
 * these rules:
 *
 * - A1. The result is for this table, and each of its partitions begins at the offset that the draft has reached.
 * - A2. The files that the result replaces are still in the table. In an upsert table, the partition has exactly the files that the job has
 *   read.
 * - A3. The sequence numbers in the names of the new files are at least the table's `floor`. Files with lower numbers may already have been
 *   deleted by the periodic cleanup of unused files.
 * - A4. If the result changes the table's `KeyHistory`, no other result has changed that history in another way since the job began.
 *
 * Each new version of the table gets a new draft, and the results of the previous draft are checked against it, in order. So the rules also
 * drop a result that any broker has already committed, and every result that builds on a dropped one.
 */
import { assert } from "../../base/assert.ts";
import type { DataFile } from "../files/data-file.ts";
import { parseFileName } from "../files/file-names.ts";
import type { TableChange, TableVersion } from "../iceberg/tables.ts";
import type { JobFile, JobResult, PartitionProgress, PartitionStart, TableJob } from "../jobs/table-job.ts";
import type { KeyHistory } from "../rows/key-history.ts";

/**
 * The Kafka partition that the rows of an Iceberg table's file come from (`_kafka_partition`). It is undefined for all files of an
 * append-only table.
 */
export type FilePartition = number | undefined;

/**
 * Why a job's result cannot be committed to the Iceberg table:
 * - "offsets": it does not continue at the table's offsets, or is for another table.
 * - "files": the files that the job read or replaced have changed.
 * - "floor": its new files are so old that the periodic cleanup may have deleted them.
 * - "keys": another result has changed the table's `KeyHistory` in a different way.
 */
export type DropCause = "offsets" | "files" | "floor" | "keys";

export interface EndedJob {
  readonly job: TableJob;
  readonly result: JobResult;
  /** When the job started, by the monotonic clock. */
  readonly startedMs: number;
}

export function getFilePartition(job: TableJob): FilePartition {
  if (job.table.mode === "append") return undefined;
  return job.kind === "merge" ? job.partition : job.partitions[0]?.partition;
}

export class Draft {
  readonly #version: TableVersion;
  readonly #committedFiles: ReadonlyMap<FilePartition, readonly JobFile[]>;
  readonly #accepted: EndedJob[] = [];
  /** The next three fields hold the uncommitted changes that the accepted job results make. What the table already has is not in them. */
  readonly #progress = new Map<number, PartitionProgress>();
  readonly #files = new Map<FilePartition, readonly JobFile[]>();
  #keys: KeyHistory | undefined;

  /**
   * Creates an empty draft of the next Iceberg commit on top of `version`. `files` are the table's files that a job may replace, by Kafka
   * partition.
   */
  constructor(version: TableVersion, files: ReadonlyMap<FilePartition, readonly JobFile[]>) {
    this.#version = version;
    this.#committedFiles = files;
  }

  get accepted(): readonly EndedJob[] {
    return this.#accepted;
  }

  get keys(): KeyHistory | undefined {
    return this.#keys ?? this.#version.keys;
  }

  getOffset(partition: number): number | undefined {
    return this.#progress.get(partition)?.to ?? this.#version.offsets.get(partition);
  }

  /** Returns the position in a Kafka partition at which the next job must begin to convert records for the table. */
  getStart(partition: number): PartitionStart {
    const mark = this.#progress.has(partition) ? this.#progress.get(partition)?.mark : this.#version.marks?.get(partition);
    return { partition, from: this.getOffset(partition), mark };
  }

  listFiles(partition: FilePartition): readonly JobFile[] {
    return this.#files.get(partition) ?? this.#committedFiles.get(partition) ?? [];
  }

  hasChanged(partition: FilePartition): boolean {
    return this.#files.has(partition);
  }

  /**
   * Adds a job's result to the next Iceberg commit, if it still fits the table (the rules A1 to A4 at the top of this file). Otherwise it
   * returns why not, and changes nothing.
   */
  offer(ended: EndedJob): "accepted" | DropCause {
    if (!this.#continuesOffsets(ended)) return "offsets";
    if (!this.#fitsFiles(ended)) return "files";
    if (!this.#isAboveFloor(ended)) return "floor";
    if (!this.#fitsKeys(ended)) return "keys";
    this.#keys = ended.result.keys ?? this.#keys;
    const { partitions, added, removed } = ended.result;
    assert((this.#accepted[0] ?? ended).job.kind === ended.job.kind, "a draft has conversions or merges");
    for (const progress of partitions) {
      assert(progress.to >= (progress.from ?? 0), "the offsets of a draft never fall", progress.to, progress.from);
      this.#progress.set(progress.partition, progress);
    }
    const partition = getFilePartition(ended.job);
    this.#files.set(partition, [...this.listFiles(partition).filter(({ path }) => !removed.includes(path)), ...added]);
    this.#accepted.push(ended);
    return "accepted";
  }

  /**
   * Combines the accepted job results into one change of the table. A file that one result has added and a later one has replaced does not
   * appear in it. The periodic deletion of unused files removes such a file.
   */
  toChange(): TableChange {
    const results = this.#accepted.map(({ result }) => result);
    const added = new Map<string, DataFile>(results.flatMap((result) => result.added.map((file) => [file.path, file])));
    const removed: string[] = [];
    for (const path of results.flatMap((result) => result.removed)) if (!added.delete(path)) removed.push(path);
    const progress = [...this.#progress.values()];
    const unfitValues = results.reduce((sum, result) => sum + (result.unfitValues ?? 0), 0);
    return {
      offsets: progress.length === 0 ? undefined : new Map(progress.map(({ partition, to }) => [partition, to])),
      marks: new Map(progress.flatMap(({ partition, mark }) => (mark === undefined ? [] : [[partition, mark]]))),
      added: [...added.values()],
      removed,
      gaps: results.flatMap(({ gaps }) => gaps),
      errorRows: results.reduce((sum, { errorRows }) => sum + errorRows, 0),
      ...(unfitValues > 0 && { unfitValues }),
      ...(this.#keys && { keys: this.#keys }),
    };
  }

  /** Checks rule A1: the result is for this table, and continues each partition at the offset that the draft has reached. */
  #continuesOffsets({ job, result }: EndedJob): boolean {
    if (job.table.uuid !== this.#version.uuid || job.table.topicId !== this.#version.origin?.topicId) return false;
    return result.partitions.every(({ partition, from }) => from === this.getOffset(partition));
  }

  /**
   * Checks that the files that a job's result replaces are still in the table. In an upsert table, the job must also have read exactly its
   * partition's current files. This is rule A2 in this file's header.
   */
  #fitsFiles({ job, result }: EndedJob): boolean {
    const live = new Set(this.listFiles(getFilePartition(job)).map(({ path }) => path));
    if (!result.removed.every((path) => live.has(path))) return false;
    return job.table.mode === "append" || (job.files.length === live.size && job.files.every(({ path }) => live.has(path)));
  }

  /**
   * Checks that a job's result does not overwrite a change that another job has made to the table's `KeyHistory` (rule A4 in this file's
   * header).
   */
  #fitsKeys({ job, result }: EndedJob): boolean {
    return job.kind === "merge" || result.keys === undefined || [job.keys, result.keys].some((keys) => Bun.deepEquals(keys, this.keys));
  }

  /**
   * Checks rule A3: the sequence number in each new file's name is at least `version.floor`. The periodic cleanup may delete uncommitted
   * files with a lower number, so they must not be committed any more.
   */
  #isAboveFloor({ result }: EndedJob): boolean {
    const { location, floor } = this.#version;
    return result.added.every(({ path }) => (parseFileName(location, path)?.sequenceNumber ?? -1) >= floor);
  }
}
