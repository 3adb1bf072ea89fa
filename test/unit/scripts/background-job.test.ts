import { expect, test } from "bun:test";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { startBackgroundJob } from "../../../scripts/lib/background-job.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool } from "../../support/tools.ts";

test("a job runs at the lowest priority, and its exit code decides the outcome", async () => {
  const job = startBackgroundJob("sh", ["-c", 'test "$(nice)" = 19']);
  expect(await job.outcome).toBe("succeeded");
  job.stop();
  expect(await startBackgroundJob("sh", ["-c", "exit 3"]).outcome).toBe("failed");
});

test("stopping a job ends the processes that it has started", async () => {
  using folder = new TemporaryFolder("background-job");
  const [started, lock] = [join(folder.path, "started"), join(folder.path, "lock")];
  await mustRunTool(["mkfifo", started]);
  // `sleep` is a grandchild of the job, and holds the lock for as long as it lives.
  const job = startBackgroundJob("flock", [lock, "sh", "-c", 'sleep 600 & echo > "$0"; wait', started]);
  await readFile(started);
  job.stop();
  expect(await job.outcome).toBe("stopped");
  await mustRunTool(["flock", lock, "true"]);
});
