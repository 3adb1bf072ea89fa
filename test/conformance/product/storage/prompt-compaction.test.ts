/** A short `max.compaction.lag.ms` holds for records that are still in the WAL. */
import { expect } from "bun:test";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "compaction does not wait for the next upload if max.compaction.lag.ms is shorter",
  async () => {
    using folder = new TemporaryFolder("prompt-compaction");
    const settings = { "upload.interval.ms": "3600000", "log.cleaner.backoff.ms": "50" };
    await using weir = await WeirProcess.start({ folder: folder.path, settings });
    const run = (line: string, stdin = "") =>
      mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", weir.bootstrap], { stdin });
    await run("topic create table --config cleanup.policy=compact --config max.compaction.lag.ms=100");
    await run("produce table --key-separator :", "a:1\nb:2\na:3\n");
    await weir.waitForLog("compaction.done");
    expect(await run("consume table --from beginning --until-end")).toBe("2\n3\n");
  },
  300_000,
);
