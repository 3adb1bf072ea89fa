/** The dependencies of a conversion or merge for an Iceberg table, at the broker that runs it. */
import type { Random } from "../../base/random.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { WorkerPool } from "../worker/worker-pool.ts";
import type { WorkerLimits } from "../worker/worker-process.ts";
import type { JobMetrics } from "./job-metrics.ts";
import type { JobTransfers } from "./job-transfers.ts";
import type { ReaderParts } from "./partition-reader.ts";
import type { TableHistory } from "./table-history.ts";
import type { TableSchemas } from "./table-schemas.ts";

/** The reason with which a job aborts its own remaining reads and uploads. */
export const JOB_ENDED = new Trouble({ code: "table-job-ended", message: "the job has ended", retryable: true });

export interface JobContext extends ReaderParts {
  readonly random: Random;
  readonly logger: Logger;
  readonly meters: JobMetrics;
  readonly limits: WorkerLimits;
  readonly workers: WorkerPool;
  readonly schemas: TableSchemas;
  readonly history: TableHistory;
  readonly transfers: JobTransfers;
  /** Aborts when the job is cancelled or times out. The abort reason is a Trouble. */
  readonly signal: AbortSignal;
  /** Whether another table is waiting for this job's worker. */
  isWorkerWanted(): boolean;
  onBug(error: unknown): void;
}
