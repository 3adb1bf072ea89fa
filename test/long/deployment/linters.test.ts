/** The checkers of other systems read the files that Weir has for them. */
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot, runTool, testIf } from "../../support/tools.ts";

for (const [name, ...args] of [["cfn-lint", "packaging/aws/weir-cluster.yaml"], ["actionlint"]] as const) {
  const program = join(repositoryRoot, "build", name, "bin", name);
  testIf(existsSync(program), `needs build/${name} (see .ci/install)`)(`${name} finds nothing`, async () => {
    const { exitCode, stdout, stderr } = await runTool([program, ...args]);
    expect([exitCode, stdout + stderr]).toEqual([0, ""]);
  });
}
