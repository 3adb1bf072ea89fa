/**
 * Jobs without records. A file of rows is JSON with the offsets that it has, and a record's key follows from its offset. A job takes as long
 * as a real one, and each broker has a limited number of workers.
 */
import type { Clock } from "../../../../src/base/clock.ts";
import type { Random } from "../../../../src/base/random.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { Semaphore } from "../../../../src/objectstore/semaphore.ts";
import type { TableSchema } from "../../../../src/schema/columns/table-schema.ts";
import { withPermit } from "../../../../src/table/commit/shared-limits.ts";
import { type DataFile, TARGET_FILE_BYTES } from "../../../../src/table/files/data-file.ts";
import { DELETES_ENDING, getRowsEnding, makeFileName, parseFileName } from "../../../../src/table/files/file-names.ts";
import type { ConvertJob, JobFile, JobResult, JobTable, MergeJob, TableJob } from "../../../../src/table/jobs/table-job.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import type { FakeTableFiles } from "../../support/fake-table-files.ts";
import { withTimes } from "../iceberg/lake.ts";
import type { FakeCluster } from "./fake-cluster.ts";

/** The rows with the offsets [from, to). */
export type Rows = readonly [partition: number, from: number, to: number];
/** By URI. */
export type DeadPositions = Record<string, number[]>;

export interface JobRecord {
  readonly nodeId: number;
  readonly job: TableJob;
  readonly startedMs: number;
  result?: JobResult;
}

export const RECORD_BYTES = 200;
export const ROW_BYTES = 40;
const FOOTER_BYTES = 3_000;
const ROWS_PER_MS = 200;
const START_MS = 50;

export const countRows = (rows: readonly Rows[]): number => rows.reduce((sum, [, from, to]) => sum + to - from, 0);
export const listOffsets = (rows: readonly Rows[]): number[] =>
  rows.flatMap(([, from, to]) => Array.from({ length: to - from }, (_, index) => from + index));

export class FakeJobs {
  readonly log: JobRecord[] = [];
  /** A job ends early after so many. */
  maxRows = Math.floor(TARGET_FILE_BYTES / ROW_BYTES);
  scanMs = 0;
  getKey = (offset: number): number => Bun.hash.crc32(String(offset)) % 40;
  isTombstone = (offset: number): boolean => offset % 7 === 6;
  /** How many columns the record needs beside the first ones. It must not fall with the offset. */
  countColumns = (_partition: number, _offset: number): number => 0;
  /** Where an open transaction begins. */
  getStableEnd = (_partition: number): number => Number.POSITIVE_INFINITY;
  /** They may wait or throw. `after` may change the result. */
  before: (record: JobRecord) => unknown = () => undefined;
  after: (result: JobResult, record: JobRecord) => JobResult | Promise<JobResult> = (result) => result;
  readonly #cluster: FakeCluster;
  readonly #files: FakeTableFiles;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #workerCount: number;
  readonly #workers = new Map<number, Semaphore>();

  constructor(cluster: FakeCluster, files: FakeTableFiles, clock: Clock, random: Random, workerCount: number) {
    this.#cluster = cluster;
    this.#files = files;
    this.#clock = clock;
    this.#random = random;
    this.#workerCount = workerCount;
  }

  get conversions(): (JobRecord & { readonly job: ConvertJob })[] {
    return this.log.filter((record): record is JobRecord & { job: ConvertJob } => record.job.kind === "convert");
  }

  get merges(): (JobRecord & { readonly job: MergeJob })[] {
    return this.log.filter((record): record is JobRecord & { job: MergeJob } => record.job.kind === "merge");
  }

  async run(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const record: JobRecord = { nodeId, job, startedMs: this.#clock.monotonicMs() };
    this.log.push(record);
    await this.before(record);
    const workers = this.#workers.getOrInsertComputed(nodeId, () => new Semaphore(this.#workerCount));
    const result = await withPermit(workers, signal, async () => {
      const made = job.kind === "convert" ? this.#convert(nodeId, job) : this.#merge(job);
      const rows = made.added.reduce((sum, { rowCount }) => sum + rowCount, 0);
      await this.#clock.sleep(START_MS + ((job.kind === "merge" ? 0.4 : 1) * rows) / ROWS_PER_MS, signal);
      return made;
    });
    record.result = result;
    return this.after(result, record);
  }

  read<Content>(path: string): Content {
    const bytes = this.#files.stored.get(path);
    if (bytes === undefined) throw new Trouble({ code: "table-file-missing", message: `${path} does not exist`, retryable: true });
    return JSON.parse(Buffer.from(bytes).toString());
  }

  readDeletes(files: readonly Pick<JobFile, "path" | "content">[]): DeadPositions {
    return Object.assign({}, ...files.filter(({ content }) => content === "deletes").map(({ path }) => this.read(path)));
  }

  #convert(nodeId: number, job: ConvertJob): JobResult {
    const { topicId, schema } = job.table;
    const columns = schema.fields.length - FIRST_SCHEMA.fields.length;

    const rows: Rows[] = [];
    const partitions: JobResult["partitions"][number][] = [];
    const gaps: JobResult["gaps"][number][] = [];
    let wantedSchema: TableSchema | undefined;
    let left = this.maxRows;
    let newestMs = 0;
    for (const { partition, from, mark } of job.partitions) {
      const state = this.#cluster.image.getPartitionState(topicId, partition);
      if (state?.ownerNodeId !== nodeId) continue;
      const start = Math.max(from ?? 0, state.logStartOffset);
      const end = Math.max(start, Math.min(state.committedEndOffset, this.getStableEnd(partition)));
      let to = wantedSchema === undefined ? Math.min(end, start + left) : start;
      if (to > start && this.countColumns(partition, to - 1) > columns) {
        for (to = start; this.countColumns(partition, to) <= columns;) to++;
        wantedSchema = addColumns(schema, this.countColumns(partition, to) - columns);
      }
      if (from !== undefined && start > from) gaps.push({ partition, from, to: start });
      if (to > start) rows.push([partition, start, to]);
      if (to > start) newestMs = Math.max(newestMs, state.ranges.find(to - 1)!.maxTimestampMs);
      left -= to - start;
      partitions.push({ partition, from, to, hasMore: to < end, mark: job.table.mode === "append" ? mark : [to, 0] });
    }
    const common = { partitions, gaps, wantedSchema, added: [], removed: [], errorRows: 0 };
    if (rows.length === 0) return common;
    if (job.table.mode !== "append") return { ...common, ...this.#upsert(job, rows[0]!) };
    return { ...common, added: [this.#writeRows(job.table, undefined, schema["schema-id"], rows, newestMs)] };
  }

  #upsert({ table, files }: ConvertJob, converted: Rows): Partial<JobResult> {
    const [partition] = converted;
    const newest = new Map(listOffsets([converted]).map((offset) => [this.getKey(offset), offset]));
    const rows = [...newest.values()].filter((offset) => !this.isTombstone(offset)).map((offset): Rows => [partition, offset, offset + 1]);
    const dead = this.readDeletes(files);
    for (const { path } of files.filter(({ content }) => content === "rows")) {
      const replaced = listOffsets(this.read(path)).flatMap((offset, position) => (newest.has(this.getKey(offset)) ? [position] : []));
      if (replaced.length > 0) dead[path] = [...new Set([...(dead[path] ?? []), ...replaced])];
    }
    const added = rows.length === 0 ? [] : [this.#writeRows(table, partition, table.schema["schema-id"], rows)];
    return { ...this.#replaceDeletes(table, partition, files, dead, added, []), scanMs: this.scanMs };
  }

  #merge({ table, partition, merged, files }: MergeJob): JobResult {
    const result = { partitions: [], added: [], removed: [], gaps: [], errorRows: 0 };
    const dead = this.readDeletes(files);
    if (merged.length === 0) return { ...result, deadRows: countDead(dead) };
    const schemaIds = new Set(merged.map(({ path }) => parseFileName(table.location, path)!.schemaId!));
    if (schemaIds.size > 1) throw new Error("a merge has files of several schemas");
    const rows = merged.flatMap(({ path }) => this.read<Rows[]>(path).filter((_, position) => !dead[path]?.includes(position)));
    const newestMs = Math.max(...merged.map(({ path }) => this.#newestMs.get(path) ?? 0));
    const added = rows.length === 0 ? [] : [this.#writeRows(table, partition, [...schemaIds][0]!, rows, newestMs)];
    const removed = merged.map(({ path }) => path);
    if (partition === undefined) return { ...result, added, removed };
    for (const path of removed) delete dead[path];
    return { ...result, ...this.#replaceDeletes(table, partition, files, dead, added, removed) };
  }

  /** A file of deletes that would be as before stays. */
  #replaceDeletes(
    table: JobTable,
    partition: number,
    files: readonly JobFile[],
    dead: DeadPositions,
    added: DataFile[],
    removed: string[],
  ) {
    const deadRows = countDead(dead);
    if (Bun.deepEquals(dead, this.readDeletes(files))) return { added, removed, deadRows };
    const rowCount = Object.values(deadRows).reduce((sum, count) => sum + count, 0);
    const deletes =
      rowCount === 0 ? [] : [{ ...this.#write(table, DELETES_ENDING, dead, rowCount), content: "deletes" as const, partition }];
    const former = files.filter(({ content }) => content === "deletes").map(({ path }) => path);
    return { added: [...added, ...deletes], removed: [...removed, ...former], deadRows };
  }

  readonly #newestMs = new Map<string, number>();

  #writeRows(table: JobTable, partition: number | undefined, schemaId: number, rows: readonly Rows[], newestMs = 0): DataFile {
    const file = this.#write(table, getRowsEnding(schemaId), rows, countRows(rows));
    this.#newestMs.set(file.path, newestMs);
    return { ...file, partition, ...withTimes(newestMs, newestMs) };
  }

  #write({ location, sequenceNumber }: JobTable, ending: string, content: unknown, rowCount: number): DataFile {
    const path = makeFileName(location, "data", sequenceNumber, ending, this.#random);
    this.#files.stored.set(path, Buffer.from(JSON.stringify(content)));
    return { path, content: "rows", rowCount, sizeBytes: FOOTER_BYTES + rowCount * ROW_BYTES, splitOffsets: [4], columns: [] };
  }
}

function countDead(dead: DeadPositions): Record<string, number> {
  return Object.fromEntries(Object.entries(dead).map(([path, { length }]) => [path, length]));
}

export function addColumns(schema: TableSchema, count: number): TableSchema {
  const first = schema.fields.length;
  const added = Array.from({ length: count }, (_, index) => ({ id: 1_000 + first + index, name: `c${first + index}`, required: false }));
  return { ...schema, fields: [...schema.fields, ...added.map((field) => ({ ...field, type: "long" as const }))] };
}
