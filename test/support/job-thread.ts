/** The real job thread, for tests. */
import type { Jobs } from "../../src/base/jobs.ts";
import { makeThreadJobs } from "../../src/broker/jobs/system-jobs.ts";
import { onBug } from "../unit/support/on-bug.ts";
import { NO_METRICS } from "../unit/support/recording-telemetry.ts";

let jobs: Jobs | undefined;

/** A broker's job thread. It is never ended, so all callers share one. */
export function startJobThread(): Jobs {
  jobs ??= settleLater(makeThreadJobs(64 << 20, NO_METRICS, onBug));
  return jobs;
}

/** `expect(...).rejects` runs the event loop inside its caller. If that is still the handler of a Worker's message, no further one arrives. */
function settleLater(inner: Jobs): Jobs {
  const start: Jobs["start"] = (kind, input) => {
    const job = inner.start(kind, input);
    const step: typeof job.step = (...args) => job.step(...args).finally(() => new Promise((resolve) => setImmediate(resolve)));
    return { step, close: () => job.close() };
  };
  return { ...inner, start };
}
