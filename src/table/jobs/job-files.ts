/** The broker's file access for an Iceberg job: it reads ranges for the worker process, checks the outcome, and uploads the new files. */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import { BrokenProtocol } from "../../machine/child-frames.ts";
import type { DataFile, FileStats } from "../files/data-file.ts";
import { DELETES_ENDING, getRowsEnding, makeTaggedName } from "../files/file-names.ts";
import { type FileRange, MAX_RANGES_BYTES, type Outcome, type PieceOrder } from "../worker/messages.ts";
import type { WorkerProcess } from "../worker/worker-process.ts";
import type { JobContext } from "./job-context.ts";
import type { JobFile, JobResult, JobTable } from "./table-job.ts";

const PIECE_BYTES = 256 * 1024;
const UPLOADS_AT_ONCE = 4;
const NO_DELETES = { kept: [], added: [] };
const PARQUET_MAGIC = Buffer.from("PAR1");

export type FileChanges = Pick<JobResult, "added" | "removed" | "deadRows">;

/** Checks a response of the worker process. Throws BrokenProtocol if `isTrue` is false. `otherwise` describes what the worker has sent. */
export function expectThat(isTrue: boolean, otherwise: string): void {
  if (!isTrue) throw new BrokenProtocol(otherwise);
}

export class JobFiles {
  /** The path of the new data file. */
  readonly path: string;
  readonly #context: JobContext;
  readonly #table: JobTable;
  readonly #files: readonly JobFile[];
  readonly #partition: number | undefined;

  /** `partition` is the Kafka partition whose rows the job's files hold. It is undefined in an append table, whose files mix partitions. */
  constructor(context: JobContext, table: JobTable, files: readonly JobFile[], partition: number | undefined, schemaId: number) {
    this.#context = context;
    this.#table = table;
    this.#files = files;
    this.#partition = partition;
    this.path = this.#makePath(getRowsEnding(schemaId));
  }

  readonly readRanges = (ranges: readonly FileRange[]): Promise<Uint8Array[]> => {
    const isInside = ([index, start, end]: FileRange): boolean => start < end && end <= (this.#files[index]?.sizeBytes ?? 0);
    expectThat(ranges.every(isInside), "a range outside the job's files");
    expectThat(ranges.reduce((sum, [, start, end]) => sum + end - start, 0) <= MAX_RANGES_BYTES, "ranges that are too long");
    return Promise.all(ranges.map(([index, start, end]) => this.#context.transfers.read(this.#files[index]!, start, end)));
  };

  /**
   * Validates the worker's outcome, uploads its new files, and returns which files the table gains and loses. `merged` lists the files that
   * a merge has replaced, as indexes into the job's files.
   */
  async settle(
    worker: WorkerProcess,
    { rows, deletes = NO_DELETES, deadCounts }: Outcome,
    merged: readonly number[] = [],
  ): Promise<FileChanges> {
    const files = [...this.#files, { path: this.path, content: "rows", rowCount: rows?.rowCount ?? 0 } as const];
    const mayBeDead = (index: number): number =>
      this.#partition === undefined || files[index]!.content !== "rows" ? 0 : files[index]!.rowCount;
    expectThat(deadCounts.length === files.length && deadCounts.every((count, index) => count <= mayBeDead(index)), "impossible dead rows");
    const gone = new Set(merged);
    const kept = new Set(deletes.kept);
    const deadRows: Record<string, number> = {};
    let [deadCount, namedCount] = [0, deletes.added.reduce((sum, { rowCount }) => sum + rowCount, 0)];
    for (const [index, { path, content, rowCount }] of files.entries()) {
      if (content === "deletes") {
        if (kept.has(index)) namedCount += rowCount;
        else gone.add(index);
      } else if (deadCounts[index] === rowCount) gone.add(index);
      else if (deadCounts[index]! > 0 && !gone.has(index)) {
        deadRows[path] = deadCounts[index]!;
        deadCount += deadCounts[index]!;
      }
    }
    expectThat(deadCount === namedCount, "deletes that differ from its dead rows");
    const added = gone.delete(this.#files.length) ? [] : await this.#upload(worker, [["rows", rows!]]);
    const entries = [...deletes.added.entries()];
    while (entries.length > 0) added.push(...(await this.#upload(worker, entries.splice(0, UPLOADS_AT_ONCE))));
    const removed = Array.from(gone, (index) => files[index]!.path);
    return { added, removed, ...(this.#partition !== undefined && { deadRows }) };
  }

  #makePath(ending: string): string {
    return makeTaggedName(this.#table, "data", this.#table.sequenceNumber, ending, this.#context.random);
  }

  /**
   * Fetches the Parquet files that the worker process has written, and uploads them to the object store. They are fetched one by one,
   * because the worker handles one request at a time. The uploads run in parallel.
   */
  async #upload(worker: WorkerProcess, written: readonly (readonly [PieceOrder["file"], FileStats])[]): Promise<DataFile[]> {
    const { limits, transfers } = this.#context;
    const sizeBytes = written.reduce((sum, [, stats]) => sum + stats.sizeBytes, 0);
    expectThat(sizeBytes <= limits.memoryBytes, `files of ${sizeBytes} bytes`);
    const contents: Uint8Array[] = [];
    for (const [file, stats] of written) contents.push(await this.#fetch(worker, file, stats));
    const files = written.map(([file, stats]): DataFile => {
      const [content, path] = file === "rows" ? [file, this.path] : (["deletes", this.#makePath(DELETES_ENDING)] as const);
      return { ...stats, path, content, ...(this.#partition !== undefined && { partition: this.#partition }) };
    });
    await Promise.all(files.map(({ path }, at) => transfers.write(path, contents[at]!)));
    return files;
  }

  async #fetch(worker: WorkerProcess, file: PieceOrder["file"], { sizeBytes }: FileStats): Promise<Uint8Array> {
    const bytes = allocateUnfilled(sizeBytes);
    for (let start = 0; start < sizeBytes; start += PIECE_BYTES) {
      const end = Math.min(sizeBytes, start + PIECE_BYTES);
      const piece = await worker.readPiece({ file, start, end });
      expectThat(piece.length === end - start, "a piece of the wrong size");
      bytes.set(piece, start);
    }
    const { length } = PARQUET_MAGIC;
    expectThat(
      PARQUET_MAGIC.equals(bytes.subarray(0, length)) && PARQUET_MAGIC.equals(bytes.subarray(-length)),
      "a file that is not Parquet",
    );
    return bytes;
  }
}
