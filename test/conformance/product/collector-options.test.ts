/** The executable starts itself again to set the options of its garbage collector. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)("a broker gets the options that are not set, and keeps its process id, name and arguments", async () => {
  using folder = new TemporaryFolder("collector");
  await using weir = await WeirProcess.start({ folder: folder.path, environment: { BUN_GC_TIMER_INTERVAL: "777" } });
  const read = (name: string): string[] =>
    readFileSync(`/proc/${weir.pid}/${name}`, "utf8")
      .split(/[\0\n]/)
      .slice(0, -1);
  const options = read("environ").filter((variable) => /^BUN_(GC|JSC)_/.test(variable));
  expect(options.sort()).toEqual(["BUN_GC_TIMER_INTERVAL=777", "BUN_JSC_gcMaxHeapSize=67108864"]);
  expect({ name: read("comm"), words: read("cmdline") }).toEqual({ name: [basename(weirExecutable)], words: weir.child.spawnargs });
  expect(await weir.stop()).toBe(0);
});
