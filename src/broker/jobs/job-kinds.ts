/** Lists all kinds of background jobs, which run beside the broker's event loop. The job thread finds them here by their names. */

import type { JobKind, JobSteps } from "../../base/jobs.ts";
import { SEARCH_JOB } from "../../console/api/records/search-job.ts";
import { COMPACTION_JOB } from "../../maintenance/compaction/compaction-job.ts";
import { HORIZON_JOB } from "../../maintenance/compaction/horizon-job.ts";
import { TRANSFER_JOB } from "../../objectstore/http/transfer-job.ts";
import { CONNECTIONS_JOB } from "../../objectstore/s3/direct/connection-pool.ts";
import { MERGE_JOB } from "../../storage/merge/merge-job.ts";
import { JSON_JOB } from "../../table/iceberg/json-job.ts";
import type { JobTools } from "./job-tools.ts";

export const JOB_KINDS: readonly JobKind<never, JobSteps, JobTools>[] = [
  TRANSFER_JOB,
  CONNECTIONS_JOB,
  MERGE_JOB,
  COMPACTION_JOB,
  HORIZON_JOB,
  SEARCH_JOB,
  JSON_JOB,
];
