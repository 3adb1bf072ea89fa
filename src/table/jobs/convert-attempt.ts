/**
 * One attempt to convert records for an Iceberg table. The job's partitions are read in round-robin order, and their batches are sent to a
 * worker process. The record counts that the worker reports are checked against those of the batches.
 */

import { TimeSlices } from "../../base/time-slices.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { readSchemaChoice } from "../../config/tables/topic-table.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { findEvolutionError } from "../../schema/columns/check-evolution.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import { TARGET_FILE_BYTES } from "../files/data-file.ts";
import { NOTHING, OUTCOME, PROGRESS } from "../worker/answers.ts";
import type { BatchesOrder, ConvertTask, Outcome, Progress } from "../worker/messages.ts";
import type { WorkerProcess } from "../worker/worker-process.ts";
import { countRecords } from "./committed-batches.ts";
import { JOB_ENDED, type JobContext } from "./job-context.ts";
import { expectThat, type FileChanges, JobFiles } from "./job-files.ts";
import { type Chunk, PartitionReader } from "./partition-reader.ts";
import type { ConvertJob, JobResult } from "./table-job.ts";
import type { FindSchema } from "./table-schemas.ts";
import { reviewKeys } from "./table-stops.ts";

export const JOB_MS = 30_000;
/**
 * The time after which a conversion job stops taking more records if another table is waiting for a worker process. Otherwise `JOB_MS`
 * applies.
 */
export const SHORT_JOB_MS = 5_000;
const ROW_GROUP_BYTES = 32 * 1024 ** 2;

type Converted = FileChanges & Pick<JobResult, "errorRows" | "lastError" | "scanMs" | "unfitValues" | "keys">;

const NOTHING_CONVERTED: Converted = { added: [], removed: [], errorRows: 0 };

export class ConvertAttempt {
  readonly task: ConvertTask;
  /** For each partition, the end offset of the records that were sent to the worker. */
  readonly sentEnds = new Map<number, number>();
  /** The record batches of one read that the worker process is converting now. */
  chunk: Chunk | undefined;
  /** The number of records that the worker process has converted in this attempt so far, not counting those in `chunk`. */
  recordCount = 0;
  readonly #job: ConvertJob;
  readonly #context: JobContext;
  readonly #findSchema: FindSchema;
  readonly #readers: readonly PartitionReader[];
  readonly #files: JobFiles;
  readonly #startMs: number;
  #inputBytes = 0;
  #request: { readonly wantedSchema: TableSchema; readonly wantedBy: number } | undefined;

  /** `ends` is given for a retry, and maps partitions to end offsets. Only those partitions are then read, and only up to those offsets. */
  constructor(job: ConvertJob, context: JobContext, topic: TopicView, findSchema: FindSchema, ends?: ReadonlyMap<number, number>) {
    const { clock, history, limits } = context;
    const { mode, schema } = job.table;
    this.#job = job;
    this.#context = context;
    this.#findSchema = findSchema;
    this.#startMs = clock.monotonicMs();
    this.#readers = job.partitions.map(
      (start) => new PartitionReader(context, job, topic, start, ends && (ends.get(start.partition) ?? 0)),
    );
    this.#files = new JobFiles(
      context,
      job.table,
      job.files,
      mode === "append" ? undefined : job.partitions[0]?.partition,
      schema["schema-id"],
    );
    const fit = (bytes: number, share: number): number => history.getScale(this.#startMs) * Math.min(bytes, share * limits.memoryBytes);
    const sizes = { rowGroupBytes: fit(ROW_GROUP_BYTES, 1 / 16), fileBytes: fit(TARGET_FILE_BYTES, 1 / 8), keyBytes: fit(Infinity, 1 / 8) };
    const chosenParts = RECORD_PARTS.filter((part) => readSchemaChoice(topic.configs, part) !== undefined);
    this.task = {
      mode,
      schema,
      chosenParts,
      ...sizes,
      path: this.#files.path,
      files: job.files,
      keyForms: job.keys?.forms,
      isProbe: false,
    };
  }

  /**
   * Converts the records, uploads the new files, and returns the job's result. Rejects with a `Trouble` error, or with BrokenProtocol if
   * the worker process sends an invalid response.
   */
  async run(): Promise<JobResult> {
    const { workers, signal } = this.#context;
    const reading = new LinkedController(signal);
    const chunks = this.#readChunks(reading.signal);
    try {
      const first = await this.#skipEmpty(chunks);
      if (first !== undefined) this.#reviewKeys();
      const converted = first && (await workers.use(signal, false, (worker) => this.#convert(worker, first, chunks)));
      signal.throwIfAborted();
      return this.#conclude(converted ?? NOTHING_CONVERTED);
    } finally {
      reading.abort(JOB_ENDED);
    }
  }

  async *#readChunks(signal: AbortSignal): AsyncGenerator<Chunk, undefined> {
    const { history, clock } = this.#context;
    const isNext = ({ partition }: PartitionReader): number => Number(partition > history.lastPartition);
    let active = this.#readers.toSorted((left, right) => isNext(right) - isNext(left) || left.partition - right.partition);
    const slices = new TimeSlices(clock, "a table");
    while (!signal.aborted) {
      active = active.filter(({ isEnded }) => !isEnded);
      if (active.length === 0) return;
      for (const reader of active) {
        for await (const chunk of reader.readTurn(active.length === 1, signal)) {
          yield chunk;
          if (slices.isOver) await slices.next();
        }
      }
    }
  }

  /**
   * Returns the first read that has committed records, or undefined if the partitions or the job's time run out first. Reads with only
   * aborted batches or transaction markers just advance the offset.
   */
  async #skipEmpty(chunks: AsyncGenerator<Chunk, undefined>): Promise<Chunk | undefined> {
    for (;;) {
      const { value: chunk } = await chunks.next();
      if (chunk === undefined || chunk.bytes.length > 0) return chunk;
      this.#pass(chunk, chunk.to);
      if (this.#getLeftMs() <= 0) return undefined;
    }
  }

  async #convert(worker: WorkerProcess, first: Chunk, chunks: AsyncGenerator<Chunk, undefined>): Promise<Converted> {
    const { onBug } = this.#context;
    await worker.order("convert", this.task, NOTHING);
    for (let chunk: Chunk | undefined = first; chunk !== undefined;) {
      // Start the next read now, so that it runs while the worker process converts the current one.
      const next = chunks.next();
      next.catch(onBug);
      this.sentEnds.set(chunk.reader.partition, chunk.to);
      const progress = chunk.bytes.length === 0 ? { recordCount: 0, isFull: false } : await this.#send(worker, chunk);
      this.#take(chunk, progress);
      if (progress.isFull || progress.stopOffset !== undefined || this.#getLeftMs() <= 0) break;
      chunk = (await next).value;
    }
    return this.recordCount === 0 ? NOTHING_CONVERTED : this.#finish(worker);
  }

  async #send(worker: WorkerProcess, chunk: Chunk): Promise<Progress> {
    const { from, reader, bytes } = chunk;
    const { partition } = reader;
    const to = Math.min(chunk.to, reader.limitOffset);
    const exclusions = this.#context.history.findExclusions(partition, from, to);
    const order: BatchesOrder = { partition, from, to, withinMs: this.#getLeftMs(), exclusions };
    this.#context.workers.noteInput(worker, this.#inputBytes);
    this.chunk = chunk;
    const progress = await worker.order("batches", order, PROGRESS, { findSchema: this.#findSchema }, bytes);
    this.chunk = undefined;
    return progress;
  }

  #take(chunk: Chunk, { recordCount, stopOffset, wantedSchema, damage }: Progress): void {
    const { from, spans, reader, bytes } = chunk;
    const to = stopOffset ?? chunk.to;
    const { least, most } = countRecords(spans, from, to);
    expectThat(to >= from && to <= chunk.to && recordCount >= least && recordCount <= most, "a count that differs from its batches");
    expectThat(to > from || stopOffset === undefined || (wantedSchema ?? damage) !== undefined, "no progress");
    if (wantedSchema !== undefined) {
      const { schema } = this.#job.table;
      const error = findEvolutionError(schema, wantedSchema);
      expectThat(error === undefined, `a schema that does not evolve from the table's: ${error}`);
      this.#request = { wantedSchema: wantedSchema as TableSchema, wantedBy: reader.partition };
      expectThat(!Bun.deepEquals(this.#request.wantedSchema.fields, schema.fields), "the schema that it had");
    }
    if (damage !== undefined) reader.endAtDamage(to, damage);
    this.recordCount += recordCount;
    this.#inputBytes += to === chunk.to ? bytes.length : Math.round((bytes.length * (to - from)) / (chunk.to - from));
    this.#pass(chunk, to);
    // Make the next job begin with this partition again. That job then shows whether the new table schema lets the partition advance.
    if (wantedSchema !== undefined && to === from) this.#context.history.lastPartition = reader.partition - 1;
  }

  #pass({ reader, memory }: Chunk, to: number): void {
    reader.advanceTo(to);
    this.#context.history.lastPartition = reader.partition;
    this.#context.buffers.give(memory);
  }

  async #finish(worker: WorkerProcess): Promise<Converted> {
    const { clock, meters } = this.#context;
    const isAppend = this.#job.table.mode === "append";
    const startMs = clock.monotonicMs();
    const outcome = await worker.order("finish", null, OUTCOME, { readRanges: this.#files.readRanges });
    const scanMs = Math.round(Math.min(outcome.scanMs, clock.monotonicMs() - startMs));
    const { deletionCount, errorRows, lastError, unfitValues = 0 } = outcome;
    const rowCount = outcome.rows?.rowCount ?? 0;
    const isComplete = rowCount + (isAppend ? 0 : deletionCount) === this.recordCount && errorRows <= rowCount;
    expectThat(isComplete, "a file whose rows differ from its records");
    const keys = this.#reviewKeys(outcome);
    const changes = await this.#files.settle(worker, outcome);
    meters.bytes.add(this.#inputBytes);
    meters.rows.add(rowCount);
    meters.errorRows.add(errorRows);
    const findings = { ...(lastError !== undefined && { lastError }), ...(unfitValues > 0 && { unfitValues }), ...(keys && { keys }) };
    return { ...changes, errorRows, ...findings, ...(!isAppend && { scanMs }) };
  }

  /**
   * Checks whether the keys of an upsert table have changed their schema or partition, and returns the new `KeyHistory` if there is one.
   * Throws if the table must stop. No file is uploaded then.
   */
  #reviewKeys(outcome?: Outcome): JobResult["keys"] {
    return reviewKeys(this.#context.metadata.image, this.#job, outcome);
  }

  #getLeftMs(): number {
    const { clock, isWorkerWanted } = this.#context;
    return this.#startMs + (isWorkerWanted() ? SHORT_JOB_MS : JOB_MS) - clock.monotonicMs();
  }

  /**
   * Builds the job's result. A partition that cannot be read must not hold up the others. So its retryable failure is thrown only if the
   * job has made no other progress.
   */
  #conclude(converted: Converted): JobResult {
    const readers = this.#readers;
    const failures = readers.flatMap(({ failure }) => failure ?? []);
    const isUseful = this.#request !== undefined || readers.some(({ hasAdvanced }) => hasAdvanced);
    const failure = failures.find(({ retryable }) => !retryable) ?? (isUseful ? undefined : failures[0]);
    if (failure !== undefined) throw failure;
    const partitions = readers.flatMap(({ progress }) => progress ?? []);
    const gaps = readers.flatMap(({ gaps }) => gaps);
    return { ...converted, partitions, gaps, ...this.#request };
  }
}
