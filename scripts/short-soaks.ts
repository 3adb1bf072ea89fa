/**
 * The soaks of CI, one after another. Their seeds and their number depend only on the commit.
 *
 *   bun scripts/short-soaks.ts [--times 1]
 */
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { SOAK_KINDS } from "../test/sim/soak-kinds.ts";
import { localBinary, run, runMain } from "./lib/process.ts";

const { values } = parseArgs({ options: { times: { type: "string", default: "1" } } });

await runMain(() => {
  const failed = Object.entries(SOAK_KINDS).filter(([name, { short }]) => {
    if (short === undefined) return false;
    const state = `build/sim/short-${name}.jsonl`;
    rmSync(state, { force: true });
    console.log(`--- ${name}`);
    const sizes = ["--seeds", `${short.seeds * Number(values.times)}`, "--minutes", `${short.minutes}`];
    return (
      run(localBinary("bun"), ["scripts/soak.ts", name, "--short", ...sizes, "--workers", "2", "--state", state], { purpose: "a soak" }) !==
      0
    );
  });
  console.log(failed.length === 0 ? "soaks: ok" : `soaks: failed: ${failed.map(([name]) => name).join(", ")}`);
  return failed.length === 0 ? 0 : 1;
});
