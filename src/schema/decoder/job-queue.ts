/** The jobs that wait for the decoder. Jobs with records have their own line and their own room, so they cannot starve registrations. */
import { hasRecords } from "./frames.ts";
import type { Job } from "./job.ts";

/** Of each line. */
export const MAX_WAITING_JOBS = 1_000;
export const MAX_WAITING_BYTES = 32 * 1024 ** 2;

const HANDICAP_MS_PER_BYTE = 0.01;

/** Slow schemas are mostly large. So a small one passes those that came shortly before it, by 10 s for each MB. */
const getRank = (job: Job): number => job.sinceMs + (hasRecords(job.task) ? 0 : job.inputBytes * HANDICAP_MS_PER_BYTE);

interface Line {
  jobs: Job[];
  bytes: number;
}

export type WaitingJobs = Pick<JobQueue, "length" | "bytes" | "hasRoomFor" | "add" | "tryTake"> & {
  takeAll(isTaken: (job: Job) => boolean): Job[];
};

export class JobQueue {
  readonly #schemas: Line = { jobs: [], bytes: 0 };
  readonly #records: Line = { jobs: [], bytes: 0 };
  #servedLast = this.#records;

  get length(): number {
    return this.#schemas.jobs.length + this.#records.jobs.length;
  }

  get bytes(): number {
    return this.#schemas.bytes + this.#records.bytes;
  }

  /** An empty line takes a job of any size. */
  hasRoomFor(job: Job): boolean {
    const { jobs, bytes } = this.#getLine(job);
    return jobs.length === 0 || (jobs.length < MAX_WAITING_JOBS && bytes + job.inputBytes <= MAX_WAITING_BYTES);
  }

  add(job: Job): void {
    const line = this.#getLine(job);
    line.jobs.splice(line.jobs.findLastIndex((other) => getRank(other) <= getRank(job)) + 1, 0, job);
    line.bytes += job.inputBytes;
  }

  /** The lines take turns. */
  tryTake(): Job | undefined {
    const other = this.#servedLast === this.#records ? this.#schemas : this.#records;
    if (other.jobs.length > 0) this.#servedLast = other;
    const job = this.#servedLast.jobs.shift();
    this.#servedLast.bytes -= job?.inputBytes ?? 0;
    return job;
  }

  takeAll(isTaken: (job: Job) => boolean = () => true): Job[] {
    return [this.#schemas, this.#records].flatMap((line) => {
      const taken = line.jobs.filter(isTaken);
      if (taken.length > 0) line.jobs = line.jobs.filter((job) => !isTaken(job));
      for (const job of taken) line.bytes -= job.inputBytes;
      return taken;
    });
  }

  #getLine({ task }: Job): Line {
    return hasRecords(task) ? this.#records : this.#schemas;
  }
}
