/**
 * The concurrency limits that all Iceberg tables of one broker share. The jobs that convert records to table rows have no shared limit
 * here, because `JobRunner` already divides the workers fairly among the tables.
 */
import { Semaphore } from "../../objectstore/semaphore.ts";
import type { TableJob } from "../jobs/table-job.ts";

/** The maximum number of concurrent table loads and Iceberg commits of one broker. */
const CATALOG_CALLS = 16;
const SWEEPS = 2;
/**
 * An upsert table has a job for each partition. A *light* one converts or merges few bytes, and searches files of a limited size. It mostly
 * waits for the store, so a table may have this many of each kind at a broker.
 */
export const LIGHT_JOBS = { atOnce: 24, inputBytes: 4 * 1024 ** 2, searchedBytes: 256 * 1024 ** 2 };

export class SharedLimits {
  readonly catalog = new Semaphore(CATALOG_CALLS);
  readonly sweeps = new Semaphore(SWEEPS);
  /**
   * How many jobs of each kind one table may have at one broker. It may have one conversion more than the broker has workers, so that a
   * worker does not idle between two jobs.
   */
  readonly jobsPerTable: Readonly<Record<TableJob["kind"], number>>;
  readonly #merges = new Map<number, Semaphore>();

  /** `workers` is this broker's number of Iceberg worker processes. The other brokers are assumed to have the same number. */
  constructor(workers: number) {
    this.jobsPerTable = { convert: workers + 1, merge: Math.ceil(workers / 2) };
  }

  /**
   * Returns the semaphore that limits the file merges of all append tables on the broker `nodeId`. It leaves half of that broker's workers
   * free for the jobs that convert records.
   */
  getMerges(nodeId: number): Semaphore {
    return this.#merges.getOrInsertComputed(nodeId, () => new Semaphore(this.jobsPerTable.merge));
  }
}

/** Runs `work` while holding a permit of the semaphore. If `signal` aborts during the wait, it rejects with the signal's reason. */
export async function withPermit<Result>(permits: Semaphore, signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
  await permits.take(signal);
  try {
    signal.throwIfAborted();
    return await work();
  } finally {
    permits.give();
  }
}
