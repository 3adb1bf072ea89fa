/** Limits what all Iceberg tables of one broker do at once. Conversions have no limit here, because tables take turns in `JobRunner`. */
import { Semaphore } from "../../objectstore/semaphore.ts";
import type { TableJob } from "../jobs/table-job.ts";

/** The maximum number of concurrent loads and commits. */
const CATALOG_CALLS = 16;
const SWEEPS = 2;

export class SharedLimits {
  readonly catalog = new Semaphore(CATALOG_CALLS);
  readonly sweeps = new Semaphore(SWEEPS);
  /** How many jobs one table may have at one broker. One conversion more than workers hides the time between jobs. */
  readonly jobsPerTable: Readonly<Record<TableJob["kind"], number>>;
  readonly #merges = new Map<number, Semaphore>();

  /** `workers` is this broker's number of workers. The other brokers are assumed to have as many. */
  constructor(workers: number) {
    this.jobsPerTable = { convert: workers + 1, merge: Math.ceil(workers / 2) };
  }

  /** The merges of all append tables together leave half of the workers to conversions. */
  getMerges(nodeId: number): Semaphore {
    return this.#merges.getOrInsertComputed(nodeId, () => new Semaphore(this.jobsPerTable.merge));
  }
}

/** If `signal` aborts during the wait, it rejects with the reason. */
export async function withPermit<Result>(permits: Semaphore, signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
  await permits.take(signal);
  try {
    signal.throwIfAborted();
    return await work();
  } finally {
    permits.give();
  }
}
