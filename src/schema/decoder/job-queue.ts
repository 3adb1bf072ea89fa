/**
 * The jobs that wait for the schema decoder or for the checker, in queues that are served round robin. Each queue has its own limits. So
 * jobs with records cannot starve registrations, and the batches of one topic cannot starve those of another.
 */
import { hasRecords } from "./frames.ts";
import type { Job } from "./job.ts";

/** The limits of each queue. */
export const MAX_WAITING_JOBS = 1_000;
export const MAX_WAITING_BYTES = 32 * 1024 ** 2;

const HANDICAP_MS_PER_BYTE = 0.01;
const [SCHEMAS, RECORDS] = [0, 1];

/** The name of a topic, or one of the decoder's two queues. */
type LineKey = string | number;

interface Line {
  jobs: Job[];
  bytes: number;
}

const getKey = ({ task }: Job): LineKey => (task.verb === "check" ? task.topic : hasRecords(task) ? RECORDS : SCHEMAS);
/** Slow schemas are mostly large. So a small schema overtakes larger ones that arrived shortly before it, by 10 s for each MB. */
const getRank = (job: Job): number => job.sinceMs + (getKey(job) === SCHEMAS ? job.inputBytes * HANDICAP_MS_PER_BYTE : 0);

export class JobQueue {
  length = 0;
  bytes = 0;
  /** The queues, with the one that is served next first. A topic's queue is removed when it is empty. */
  readonly #lines = new Map<LineKey, Line>([SCHEMAS, RECORDS].map((key) => [key, { jobs: [], bytes: 0 }]));

  /** An empty queue accepts a job of any size. */
  hasRoomFor(job: Job): boolean {
    const line = this.#lines.get(getKey(job));
    return !line?.jobs.length || (line.jobs.length < MAX_WAITING_JOBS && line.bytes + job.inputBytes <= MAX_WAITING_BYTES);
  }

  add(job: Job): void {
    const line = this.#lines.getOrInsertComputed(getKey(job), () => ({ jobs: [], bytes: 0 }));
    line.jobs.splice(line.jobs.findLastIndex((other) => getRank(other) <= getRank(job)) + 1, 0, job);
    this.#count(line, job, 1);
  }

  tryTake(): Job | undefined {
    for (const [key, line] of this.#lines) {
      const job = line.jobs.shift();
      if (job === undefined) continue;
      this.#count(line, job, -1);
      this.#lines.delete(key);
      if (line.jobs.length > 0 || typeof key === "number") this.#lines.set(key, line);
      return job;
    }
    return undefined;
  }

  takeAll(isTaken: (job: Job) => boolean): Job[] {
    return [...this.#lines].flatMap(([key, line]) => {
      const taken = line.jobs.filter(isTaken);
      if (taken.length > 0) line.jobs = line.jobs.filter((job) => !isTaken(job));
      for (const job of taken) this.#count(line, job, -1);
      if (line.jobs.length === 0 && typeof key === "string") this.#lines.delete(key);
      return taken;
    });
  }

  #count(line: Line, { inputBytes }: Job, sign: 1 | -1): void {
    line.bytes += sign * inputBytes;
    this.bytes += sign * inputBytes;
    this.length += sign;
  }
}
