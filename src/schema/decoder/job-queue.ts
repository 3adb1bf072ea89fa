/**
 * The jobs that wait for the schema decoder or for the checker, in queues that are served round robin. Each queue has its own limits. So
 * jobs with records cannot starve registrations, and the batches of one topic cannot starve those of another.
 */
import { hasRecords } from "./frames.ts";
import type { Job } from "./job.ts";

/** The maximum number of jobs, and of their input bytes, that may wait in one queue. */
export const MAX_WAITING_JOBS = 1_000;
export const MAX_WAITING_BYTES = 32 * 1024 ** 2;

const HANDICAP_MS_PER_BYTE = 0.01;
const [SCHEMAS, RECORDS] = [0, 1];

/**
 * Identifies a job queue. Produced batches that wait for validation have one queue for each topic name. Other jobs use the number `SCHEMAS`
 * or `RECORDS`.
 */
type QueueKey = string | number;

interface Queue {
  jobs: Job[];
  bytes: number;
}

const getKey = ({ task }: Job): QueueKey => (task.verb === "check" ? task.topic : hasRecords(task) ? RECORDS : SCHEMAS);
/**
 * Returns the sort key of a job in its queue. Slow schemas are mostly large, so a job without records is ranked as if it had arrived later,
 * by 10 s for each MB of its schemas. Small schemas then overtake large ones.
 */
const getRank = (job: Job): number => job.sinceMs + (getKey(job) === SCHEMAS ? job.inputBytes * HANDICAP_MS_PER_BYTE : 0);

export class JobQueue {
  length = 0;
  bytes = 0;
  /** The queues, in the order in which they will be served. A topic's queue is removed when it is empty. */
  readonly #queues = new Map<QueueKey, Queue>([SCHEMAS, RECORDS].map((key) => [key, { jobs: [], bytes: 0 }]));

  /** An empty queue accepts a job of any size. */
  hasRoomFor(job: Job): boolean {
    const queue = this.#queues.get(getKey(job));
    return !queue?.jobs.length || (queue.jobs.length < MAX_WAITING_JOBS && queue.bytes + job.inputBytes <= MAX_WAITING_BYTES);
  }

  add(job: Job): void {
    const queue = this.#queues.getOrInsertComputed(getKey(job), () => ({ jobs: [], bytes: 0 }));
    queue.jobs.splice(queue.jobs.findLastIndex((other) => getRank(other) <= getRank(job)) + 1, 0, job);
    this.#count(queue, job, 1);
  }

  tryTake(): Job | undefined {
    for (const [key, queue] of this.#queues) {
      const job = queue.jobs.shift();
      if (job === undefined) continue;
      this.#count(queue, job, -1);
      this.#queues.delete(key);
      if (queue.jobs.length > 0 || typeof key === "number") this.#queues.set(key, queue);
      return job;
    }
    return undefined;
  }

  takeAll(isTaken: (job: Job) => boolean): Job[] {
    return [...this.#queues].flatMap(([key, queue]) => {
      const taken = queue.jobs.filter(isTaken);
      if (taken.length > 0) queue.jobs = queue.jobs.filter((job) => !isTaken(job));
      for (const job of taken) this.#count(queue, job, -1);
      if (queue.jobs.length === 0 && typeof key === "string") this.#queues.delete(key);
      return taken;
    });
  }

  #count(queue: Queue, { inputBytes }: Job, sign: 1 | -1): void {
    queue.bytes += sign * inputBytes;
    this.bytes += sign * inputBytes;
    this.length += sign;
  }
}
