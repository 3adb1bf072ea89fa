/** Runs an Iceberg conversion or merge for another broker (`job-call.ts`). A job lives as long as its caller keeps polling it. */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { JobCall, JobReply } from "./job-call.ts";
import type { JobResult, TableJob } from "./table-job.ts";

export const ANSWER_WITHIN_MS = 5_000;
/** The time after a call within which the caller must poll the job again. Otherwise the job is cancelled. */
export const LEASE_MS = ANSWER_WITHIN_MS + 10_000;
/**
 * The maximum number of jobs that this broker runs for one other broker. That broker requests at most 28 at once. The limit is higher
 * because it may restart, and its old jobs then stay here until `LEASE_MS` has passed.
 */
const MAX_JOBS_OF_PEER = 64;

interface ServedJob {
  readonly fromNodeId: number;
  readonly controller: AbortController;
  readonly reply: Promise<JobReply>;
  lease: TimerHandle | undefined;
}

export const jobCancelled = (why: string): Trouble =>
  new Trouble({ code: "table-job-cancelled", message: `the job was cancelled, because ${why}`, retryable: true });

export class JobServer {
  readonly #clock: Clock;
  readonly #run: (job: TableJob, signal: AbortSignal) => Promise<JobResult>;
  readonly #jobs = new Map<string, ServedJob>();

  constructor(clock: Clock, run: (job: TableJob, signal: AbortSignal) => Promise<JobResult>) {
    this.#clock = clock;
    this.#run = run;
  }

  async serve(fromNodeId: number, call: JobCall): Promise<JobReply> {
    const key = `${fromNodeId} ${call.id}`;
    if (call.kind === "cancel") this.#forget(key);
    if (call.kind === "run" && !this.#jobs.has(key)) {
      const count = this.#jobs.values().reduce((sum, job) => sum + Number(job.fromNodeId === fromNodeId), 0);
      if (count >= MAX_JOBS_OF_PEER) return toFailure(jobCancelled(`broker ${fromNodeId} has ${count} other jobs at that broker`));
      const controller = new AbortController();
      const reply = this.#run(call.job, controller.signal).then((result): JobReply => ({ kind: "done", result }), toFailure);
      this.#jobs.set(key, { fromNodeId, controller, reply, lease: undefined });
    }
    const job = this.#jobs.get(key);
    if (job === undefined) return toFailure(jobCancelled("its caller was silent, or the broker was restarted"));
    job.lease?.cancel();
    job.lease = this.#clock.schedule(LEASE_MS, () => this.#forget(key));
    const reply = await withDeadline(this.#clock, ANSWER_WITHIN_MS, job.reply);
    if (reply !== undefined) this.#forget(key);
    return reply ?? { kind: "running" };
  }

  #forget(key: string): void {
    const job = this.#jobs.get(key);
    this.#jobs.delete(key);
    job?.lease?.cancel();
    job?.controller.abort();
  }
}

function toFailure(error: unknown): JobReply {
  const { code, message, retryable, remedy } = keepTrouble(error);
  return { kind: "failed", code, message, retryable, ...(remedy !== undefined && { remedy }) };
}
