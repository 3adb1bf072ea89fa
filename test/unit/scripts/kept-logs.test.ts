/** The functions of .ci/steps.sh that keep the logs of a run. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";

const FAILING_RUN = `
  mkdir -p build/test build/chaos/{hosts-chart,logs-older}
  touch -d yesterday build/chaos/logs-older/broker.log
  begin_logs
  step job 1 bash -c 'echo first; echo report > build/test/job.xml; echo broker > build/chaos/hosts-chart/host.log; touch build/chaos/program; false'`;
const NEXT_RUN = "begin_logs; step job 1 echo second; echo replaced > build/chaos/hosts-chart/host.log";

test.each([
  ["has failed", "keep_logs"],
  ["was interrupted", ""],
])("the logs of a run that %s outlive the next run", async (_, end) => {
  using folder = new TemporaryFolder("kept-logs");
  const script = [`. "$1"`, FAILING_RUN, end, NEXT_RUN].join("\n");
  await mustRunTool(["bash", "-c", script, "bash", join(repositoryRoot, ".ci", "steps.sh")], { cwd: folder.path });
  const failed = join(folder.path, "build", "failed");
  const kept = readdirSync(failed).map((run) => {
    const names = [...new Bun.Glob("**").scanSync(join(failed, run))];
    return Object.fromEntries(names.map((name) => [name, readFileSync(join(failed, run, name), "utf8")]));
  });
  expect(kept).toEqual([
    {
      "ci/job.log": "first\n",
      "ci/failed-steps.txt": expect.stringContaining("job: FAILED"),
      "test/job.xml": "report\n",
      "chaos/hosts-chart/host.log": "broker\n",
    },
  ]);
});
