// Watches: src/maintenance/compaction test/bench/compaction.ts
/** Log compaction of two million keys. The program fails if the key map is larger than it may be. */
import { expect } from "bun:test";
import { join } from "node:path";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)("the key map stays within its memory", async () => {
  const { exitCode, stdout, stderr } = await runTool([
    process.execPath,
    join(import.meta.dir, "../../bench/compaction.ts"),
    "--only",
    "weir",
  ]);
  console.log(stdout, stderr);
  expect(exitCode).toBe(0);
});
