/**
 * Runs the jobs of Iceberg tables, which convert records to Parquet or merge Parquet files, on this broker or on another. A job is
 * cancelled at once when its caller aborts it or this broker stops.
 */
import { Trouble } from "../../base/trouble.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { JobCall, JobReply } from "./job-call.ts";
import { JobClient, type JobClientParts } from "./job-client.ts";
import { JobHost, type JobHostParts } from "./job-host.ts";
import { declareJobMetrics } from "./job-metrics.ts";
import { JobServer, jobCancelled } from "./job-server.ts";
import type { JobResult, JobRunner, TableJob } from "./table-job.ts";

export interface ClusterJobsParts extends Omit<JobHostParts, "meters">, JobClientParts {
  readonly nodeId: number;
  readonly metrics: Metrics;
}

export class ClusterJobs implements JobRunner {
  readonly #parts: ClusterJobsParts;
  readonly #host: JobHost;
  readonly #client: JobClient;
  readonly #server: JobServer;
  readonly #running = new Set<AbortController>();
  #stopping: Trouble | undefined;

  constructor(parts: ClusterJobsParts) {
    const countWaiting = (): number => this.#host.waitingCount + this.#client.waitingCount;
    this.#parts = parts;
    this.#host = new JobHost({ ...parts, meters: declareJobMetrics(parts.metrics, countWaiting, () => this.#host.workers.size) });
    this.#client = new JobClient(parts);
    this.#server = new JobServer(parts.clock, (job, signal) => this.run(parts.nodeId, job, signal));
  }

  async run(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const controller = new AbortController();
    const cancel = (): void => controller.abort(jobCancelled("its caller has given up"));
    if (this.#stopping !== undefined) throw this.#stopping;
    if (signal.aborted) cancel();
    controller.signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<JobResult>();
    controller.signal.addEventListener("abort", () => reject(controller.signal.reason));
    signal.addEventListener("abort", cancel);
    this.#running.add(controller);
    const work = nodeId === this.#parts.nodeId ? this.#host.run(job, controller.signal) : this.#client.run(nodeId, job, controller.signal);
    work.then(resolve, (error: unknown) =>
      error instanceof Trouble || !controller.signal.aborted ? reject(error) : this.#parts.onBug(error),
    );
    try {
      return await promise;
    } finally {
      this.#running.delete(controller);
      signal.removeEventListener("abort", cancel);
    }
  }

  /** Handles the peer request `TABLE_JOB`, with which another broker starts, polls or cancels a job on this one. */
  serve(fromNodeId: number, call: JobCall): Promise<JobReply> {
    return this.#server.serve(fromNodeId, call);
  }

  close(): void {
    this.#stopping ??= jobCancelled(`broker ${this.#parts.nodeId} is stopping`);
    for (const controller of this.#running) controller.abort(this.#stopping);
    this.#host.workers.close();
  }
}
