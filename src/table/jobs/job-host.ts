/**
 * Runs the conversions and merges of Iceberg tables on this broker, at most `table.workers` at once. The tables share the workers fairly.
 */
import { BufferPool } from "../../base/buffer-pool.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { BrokenProtocol } from "../../machine/child-frames.ts";
import type { OpenTableFiles } from "../files/table-files.ts";
import { WorkerPool } from "../worker/worker-pool.ts";
import { WorkerExhausted, type WorkerParts, workerFailed } from "../worker/worker-process.ts";
import { runConvertJob } from "./convert-job.ts";
import { FairSemaphore } from "./fair-semaphore.ts";
import type { JobContext } from "./job-context.ts";
import { runMergeJob } from "./merge-job.ts";
import { TableHistory } from "./table-history.ts";
import type { JobResult, TableJob } from "./table-job.ts";
import { TableSchemas, type TableSchemasParts } from "./table-schemas.ts";

/**
 * The timeout of a job. Even on a busy machine it must cover the scan of existing files, the search for records that exceed the worker's
 * limits, and the upload.
 */
const MAX_JOB_MS = 15 * 60_000;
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
  readonly places: FairSemaphore;
  readonly #parts: JobHostParts;
  readonly #schemas: TableSchemas;
  readonly #buffers: BufferPool;
  readonly #histories = new BoundedMap<string, TableHistory>(MAX_HISTORIES);

  constructor(parts: JobHostParts) {
    this.#parts = parts;
    this.workers = new WorkerPool({ ...parts, starts: parts.meters.starts });
    this.places = new FairSemaphore(parts.workerCount);
    this.#schemas = new TableSchemas(parts);
    this.#buffers = new BufferPool({ clock: parts.clock, ...BUFFERS });
  }

  /** Runs a job when a worker is free. Rejects with a Trouble. The abort reason of `signal` must be a Trouble too. */
  async run(job: TableJob, signal: AbortSignal): Promise<JobResult> {
    if (job.kind !== "convert" && job.kind !== "merge") {
      throw new Trouble({ code: "peer-unsupported", message: "the broker's release does not know this kind of job", retryable: true });
    }
    const counters = this.#parts.meters.jobs[job.kind];
    try {
      const result = await this.places.pass(job.table.uuid, signal, () => this.#runInPlace(job, signal));
      counters.done.add(1);
      return result;
    } catch (error) {
      const trouble = error instanceof BrokenProtocol ? workerFailed(`has sent ${error.message}`) : keepTrouble(error);
      (signal.aborted ? counters.cancelled : counters.failed).add(1);
      if (!signal.aborted) this.#report(job, trouble);
      throw trouble;
    }
  }

  async #runInPlace(job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const parts = this.#parts;
    const { uuid, location, access } = job.table;
    const timeout = new CallTimeout(parts.clock, MAX_JOB_MS, signal, () => {
      return new Trouble({ code: "table-job-timeout", message: `a job has not ended within ${MAX_JOB_MS} ms`, retryable: true });
    });
    const history = this.#histories.get(uuid) ?? new TableHistory();
    this.#histories.set(uuid, history);
    const context: JobContext = {
      ...parts,
      workers: this.workers,
      schemas: this.#schemas,
      buffers: this.#buffers,
      history,
      signal: timeout.signal,
      isWorkerWanted: () => this.places.isWanted(uuid),
      openFiles: () => parts.openFiles({ location, access }),
    };
    try {
      return await (job.kind === "convert" ? runConvertJob(job, context) : runMergeJob(job, context));
    } finally {
      timeout.dispose();
    }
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
