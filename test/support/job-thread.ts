import type { Jobs } from "../../src/base/jobs.ts";
import { makeThreadJobs } from "../../src/broker/jobs/system-jobs.ts";
import { onBug } from "../unit/support/on-bug.ts";
import { NO_METRICS } from "../unit/support/recording-telemetry.ts";

let jobs: Jobs | undefined;

/** A broker's job thread. It is never ended, so all callers share one. */
export function startJobThread(): Jobs {
  jobs ??= makeThreadJobs(64 << 20, NO_METRICS, onBug);
  return jobs;
}
