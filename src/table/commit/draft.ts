/**
 * A draft is the next commit to an Iceberg table: the uncommitted results of jobs, on top of one version of the table. A record is in the
 * table exactly once because a draft is committed by compare-and-swap on that version, and takes a result only by these rules:
 *
 * - A1. The result is for this table, and each of its partitions begins at the draft's offset.
 * - A2. The files that it replaces are live. Unless the table only appends, its partition has exactly the files that the job has read.
 * - A3. Its files are not below the floor, where the sweep may have deleted them.
 * - A4. If it changes what the table knows of its keys, no other result has changed that in another way since its job began.
 *
 * Each new version gets a new draft, which is offered the results of the former one in their order. So the rules also drop a result that has
 * been committed, by whomever, and every result that builds on a dropped one.
 */
import { assert } from "../../base/assert.ts";
import type { DataFile } from "../files/data-file.ts";
import { parseFileName } from "../files/file-names.ts";
import type { TableChange, TableVersion } from "../iceberg/tables.ts";
import type { JobFile, JobResult, PartitionProgress, PartitionStart, TableJob } from "../jobs/table-job.ts";
import type { KeyHistory } from "../rows/key-history.ts";

/** The `_kafka_partition` of files. Undefined for all files of an append table. */
export type FilePartition = number | undefined;

/** Why a result was dropped under the rules A1 to A4. */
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
  /** These three have only what the accepted results have changed. */
  readonly #progress = new Map<number, PartitionProgress>();
  readonly #files = new Map<FilePartition, readonly JobFile[]>();
  #keys: KeyHistory | undefined;

  /** `files` are the open files of `version`. */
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

  /** Where the partition's next job begins. */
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

  /** If the result is dropped, the draft is as before. */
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

  /** A file that one result has added and a later one has replaced is left to the sweep. */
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

  /** Checks rule A1. */
  #continuesOffsets({ job, result }: EndedJob): boolean {
    if (job.table.uuid !== this.#version.uuid || job.table.topicId !== this.#version.origin?.topicId) return false;
    return result.partitions.every(({ partition, from }) => from === this.getOffset(partition));
  }

  /** Checks rule A2. */
  #fitsFiles({ job, result }: EndedJob): boolean {
    const live = new Set(this.listFiles(getFilePartition(job)).map(({ path }) => path));
    if (!result.removed.every((path) => live.has(path))) return false;
    return job.table.mode === "append" || (job.files.length === live.size && job.files.every(({ path }) => live.has(path)));
  }

  /** Checks rule A4. */
  #fitsKeys({ job, result }: EndedJob): boolean {
    return job.kind === "merge" || result.keys === undefined || [job.keys, result.keys].some((keys) => Bun.deepEquals(keys, this.keys));
  }

  /** Checks rule A3. */
  #isAboveFloor({ result }: EndedJob): boolean {
    const { location, floor } = this.#version;
    return result.added.every(({ path }) => (parseFileName(location, path)?.sequenceNumber ?? -1) >= floor);
  }
}
