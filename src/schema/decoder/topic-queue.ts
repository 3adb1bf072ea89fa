/** The batches that wait for the checker. Each topic has its own line and its own module, and the lines take turns. */
import type { Job } from "./job.ts";
import { MAX_WAITING_BYTES, MAX_WAITING_JOBS, type WaitingJobs } from "./job-queue.ts";

interface Line {
  jobs: Job[];
  bytes: number;
}

const getTopic = ({ task }: Job): string => (task.verb === "check" ? task.topic : "");

export class TopicQueue implements WaitingJobs {
  length = 0;
  bytes = 0;
  /** The line whose turn is next comes first. None is empty. */
  readonly #lines = new Map<string, Line>();

  /** An empty line takes a job of any size. */
  hasRoomFor(job: Job): boolean {
    const line = this.#lines.get(getTopic(job));
    return line === undefined || (line.jobs.length < MAX_WAITING_JOBS && line.bytes + job.inputBytes <= MAX_WAITING_BYTES);
  }

  add(job: Job): void {
    const line = this.#lines.getOrInsertComputed(getTopic(job), () => ({ jobs: [], bytes: 0 }));
    line.jobs.push(job);
    this.#count(line, job, 1);
  }

  tryTake(): Job | undefined {
    for (const [topic, line] of this.#lines) {
      const job = line.jobs.shift()!;
      this.#count(line, job, -1);
      this.#lines.delete(topic);
      if (line.jobs.length > 0) this.#lines.set(topic, line);
      return job;
    }
    return undefined;
  }

  takeAll(isTaken: (job: Job) => boolean): Job[] {
    return [...this.#lines].flatMap(([topic, line]) => {
      const taken = line.jobs.filter(isTaken);
      if (taken.length > 0) line.jobs = line.jobs.filter((job) => !isTaken(job));
      for (const job of taken) this.#count(line, job, -1);
      if (line.jobs.length === 0) this.#lines.delete(topic);
      return taken;
    });
  }

  #count(line: Line, { inputBytes }: Job, sign: 1 | -1): void {
    line.bytes += sign * inputBytes;
    this.bytes += sign * inputBytes;
    this.length += sign;
  }
}
