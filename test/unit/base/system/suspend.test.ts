/** No test can suspend the machine. A time namespace adds to the boot-time clock alone, as a suspend before the start would. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { hasTool, isRoot, mustRunTool, repositoryRoot, testIf } from "../../../support/tools.ts";

const base = (file: string): string => JSON.stringify(join(repositoryRoot, "src", "base", "system", file));
const DAY_SECONDS = 86_400;
const hasTimeNamespaces = isRoot && hasTool("unshare") && Bun.spawnSync(["unshare", "--time", "true"]).success;

testIf(hasTimeNamespaces, "needs root and time namespaces")("the boot-time clock is the one that counts a suspend", async () => {
  const script = `console.log((await import(${base("boot-clock.ts")})).readBootMs() / 1000)`;
  const read = async (seconds: number): Promise<number> =>
    Number(await mustRunTool(["unshare", "--time", "--fork", `--boottime=${seconds}`, process.execPath, "-e", script]));
  const before = await read(0);
  expect(await read(DAY_SECONDS)).toBeGreaterThan(before + DAY_SECONDS);
});

test("SystemClock follows that clock, and counts from the start of the process", async () => {
  const script = `
    const { mock } = await import("bun:test");
    let bootMs = 5e9;
    mock.module(${base("boot-clock.ts")}, () => ({ readBootMs: () => bootMs }));
    const clock = new (await import(${base("system-clock.ts")})).SystemClock();
    const startMs = clock.monotonicMs();
    bootMs += 3_600_000;
    console.log(JSON.stringify([startMs > 0 && startMs <= performance.now() + 0.01, Math.round(clock.monotonicMs() - startMs)]));`;
  expect(JSON.parse(await mustRunTool([process.execPath, "-e", script]))).toEqual([true, 3_600_000]);
});
