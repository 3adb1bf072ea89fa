/** Runs background jobs on the job thread of a real broker process, as opposed to the simulator. */
import type { Clock } from "../../base/clock.ts";
import type { Jobs } from "../../base/jobs.ts";
import { makeLocalJobs, pickBlockJobs } from "../../base/work/local-job.ts";
import { JobThread } from "../../machine/job-thread/job-thread.ts";
import { getAddonName, loadAddon } from "../../native/load-addon.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import { type JobTools, makeJobTools } from "./job-tools.ts";

export interface ThreadSettings {
  readonly addonName: string;
  /** The amount of free memory that jobs keep for the blocks of the next segment object that they write. */
  readonly objectBytes: number;
}

/** Creates the job runner of a broker, which uses the job thread. */
export function makeThreadJobs(objectBytes: number, metrics: Metrics, onBug: (error: unknown) => void): Jobs {
  const entry = Bun.isStandaloneExecutable ? "./broker/jobs/thread-main.ts" : `${import.meta.dir}/thread-main.ts`;
  const getSettings = (): ThreadSettings => ({ addonName: getAddonName(), objectBytes });
  const thread = new JobThread({ entry, getSettings, onBug });
  metrics.observedGauge(
    "weir_job_steps",
    "Unfinished steps on the job thread: requests to the object store, merging, log compaction, searches and parsing for tables.",
    () => thread.openSteps,
  );
  return { ...pickBlockJobs(loadAddon()), start: (kind, input) => thread.start(kind, input) };
}

/** Creates the job runner of a process that serves no clients. It uses no thread, which would only delay its first request. */
export function makeInlineJobs(objectBytes: number, clock: Clock): Jobs {
  const addon = loadAddon();
  let tools: JobTools | undefined;
  return makeLocalJobs(addon, () => {
    tools ??= makeJobTools({ clock, jobs: addon, crc32c: addon.crc32c, blockCodecs: addon, keyTables: addon, objectBytes });
    return tools;
  });
}
