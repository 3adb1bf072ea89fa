/**
 * Runs the conversions and merges of Iceberg tables on this broker. At most `table.workers` have a worker at once, and further ones may wait for the store meanwhile (`job-transfers.ts`). The tables share the workers fairly.
 */
import { BufferPool } from "../../base/buffer-pool.ts";
import type { TimerHandle } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { BrokenProtocol } from "../../machine/child-frames.ts";
import type { OpenTableFiles } from "../files/table-files.ts";
import { WorkerPool } from "../worker/worker-pool.ts";
import { WorkerExhausted, type WorkerParts, workerFailed } from "../worker/worker-process.ts";
import { runConvertJob } from "./convert-job.ts";
import { FairSemaphore } from "./fair-semaphore.ts";
import { JOB_ENDED, type JobContext } from "./job-context.ts";
import { JobTransfers } from "./job-transfers.ts";
import { runMergeJob } from "./merge-job.ts";
import { TableHistory } from "./table-history.ts";
import type { JobResult, TableJob } from "./table-job.ts";
import { TableSchemas, type TableSchemasParts } from "./table-schemas.ts";

/**
 * The timeout of a job. Even on a busy machine it must cover the scan of existing files, the search for records that exceed the worker's
 * limits, and the upload.
 */
const MAX_JOB_MS = 15 * 60_000;
/** How many jobs may have begun without having a worker. */
export const JOBS_WITHOUT_WORKER = 32;
const MAX_HISTORIES = 1_000;
const BUFFERS = { retainedBytes: 4 * 1024 ** 2, idleMs: 2_000 };

export interface JobHostParts
  extends WorkerParts,
    TableSchemasParts,
    Pick<JobContext, "random" | "logger" | "meters" | "crc32c" | "partitions" | "topicRules" | "onBug"> {
  readonly workerCount: number;
  readonly openFiles: OpenTableFiles;
}

export class JobHost {
  readonly workers: WorkerPool;
  readonly #begun: FairSemaphore;
  readonly #places: FairSemaphore;
  readonly #parts: JobHostParts;
  readonly #schemas: TableSchemas;
  readonly #buffers: BufferPool;
  readonly #histories = new BoundedMap<string, TableHistory>(MAX_HISTORIES);

  constructor(parts: JobHostParts) {
    this.#parts = parts;
    this.workers = new WorkerPool({ ...parts, starts: parts.meters.starts });
    this.#begun = new FairSemaphore(parts.workerCount + JOBS_WITHOUT_WORKER);
    this.#places = new FairSemaphore(parts.workerCount);
    this.#schemas = new TableSchemas(parts);
    this.#buffers = new BufferPool({ clock: parts.clock, ...BUFFERS });
  }

  get waitingCount(): number {
    return this.#begun.waitingCount + this.#places.waitingCount;
  }

  /** Runs a job when a worker is free. Rejects with a Trouble. The abort reason of `signal` must be a Trouble too. */
  async run(job: TableJob, signal: AbortSignal): Promise<JobResult> {
    if (job.kind !== "convert" && job.kind !== "merge") {
      throw new Trouble({ code: "peer-unsupported", message: "the broker's release does not know this kind of job", retryable: true });
    }
    const counters = this.#parts.meters.jobs[job.kind];
    try {
      const result = await this.#begun.pass(job.table.uuid, signal, () => this.#begin(job, signal));
      counters.done.add(1);
      return result;
    } catch (error) {
      const trouble = error instanceof BrokenProtocol ? workerFailed(`has sent ${error.message}`) : keepTrouble(error);
      (signal.aborted ? counters.cancelled : counters.failed).add(1);
      if (!signal.aborted) this.#report(job, trouble);
      throw trouble;
    }
  }

  async #begin(job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const { clock, openFiles } = this.#parts;
    const { uuid, location, access } = job.table;
    const ended = new LinkedController(signal);
    const transfers = new JobTransfers(job, () => openFiles({ location, access }), ended.signal);
    let timeout: TimerHandle | undefined;
    const giveUp = (): void =>
      ended.abort(new Trouble({ code: "table-job-timeout", message: `a job has not ended within ${MAX_JOB_MS} ms`, retryable: true }));
    try {
      await Promise.all([transfers.readTails(), job.kind === "convert" && this.#schemas.catchUp()]);
      const result = await this.#places.pass(uuid, signal, () => {
        timeout = clock.schedule(MAX_JOB_MS, giveUp);
        return this.#runInPlace(job, transfers, ended.signal);
      });
      await transfers.finish();
      return result;
    } finally {
      timeout?.cancel();
      ended.abort(JOB_ENDED);
    }
  }

  #runInPlace(job: TableJob, transfers: JobTransfers, signal: AbortSignal): Promise<JobResult> {
    const parts = this.#parts;
    const { uuid } = job.table;
    const history = this.#histories.get(uuid) ?? new TableHistory();
    this.#histories.set(uuid, history);
    const context: JobContext = {
      ...parts,
      workers: this.workers,
      schemas: this.#schemas,
      buffers: this.#buffers,
      history,
      transfers,
      signal,
      isWorkerWanted: () => this.#places.isWanted(uuid) || this.#begun.isWanted(uuid),
    };
    return job.kind === "convert" ? runConvertJob(job, context) : runMergeJob(job, context);
  }

  #report({ kind, table }: TableJob, trouble: Trouble): void {
    const { logger, metadata, meters } = this.#parts;
    const fields = { topic: metadata.image.getTopicById(table.topicId)?.name, kind, code: trouble.code };
    const isOfWorker = trouble.code.startsWith("table-worker-");
    const stack = trouble instanceof WorkerExhausted ? trouble.bugStack : undefined;
    if (isOfWorker) meters.failures.add(1);
    logger.warn(isOfWorker ? "table.worker-failed" : "table.job-failed", `an Iceberg job failed: ${trouble.message}`, { ...fields, stack });
  }
}
