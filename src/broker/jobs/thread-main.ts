/** The program of the job thread. It is the executable's second entry point (`scripts/build.ts`). */
import { assert } from "../../base/assert.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { serveJobs } from "../../machine/job-thread/serve-jobs.ts";
import { joinAddon } from "../../native/load-addon.ts";
import { JOB_KINDS } from "./job-kinds.ts";
import { makeJobTools } from "./job-tools.ts";
import type { ThreadSettings } from "./system-jobs.ts";

serveJobs((settings) => {
  const { addonName, objectBytes } = settings as ThreadSettings;
  const addon = joinAddon(addonName);
  addon.giveWay();
  const clock = new SystemClock();
  const tools = makeJobTools({ clock, jobs: addon, crc32c: addon.crc32c, blockCodecs: addon, keyTables: addon, objectBytes });
  return (name, input) => {
    const kind = JOB_KINDS.find((each) => each.name === name);
    assert(kind !== undefined, "the job thread knows the kind", name);
    return kind.begin(input as never, tools);
  };
});
