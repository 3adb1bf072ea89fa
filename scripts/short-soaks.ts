/**
 * The soaks of CI, one after another. The first line names their first seed, and the command that repeats them.
 *
 *   bun scripts/short-soaks.ts [--times 1] [--from SEED|random]
 *
 * By default the first seed follows from the commit that last changed what is simulated.
 */
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { drawFirstSeed, readFirstSeed } from "../test/sim/fresh-seeds.ts";
import { SOAK_KINDS } from "../test/sim/soak-kinds.ts";
import { localBinary, run, runMain, ScriptFailure } from "./lib/process.ts";

const { values } = parseArgs({ options: { times: { type: "string", default: "1" }, from: { type: "string" } } });

function chooseFirstSeed(): number {
  if (values.from === undefined) return readFirstSeed();
  if (values.from === "random") return drawFirstSeed();
  if (!/^\d+$/.test(values.from)) throw new ScriptFailure(`--from takes a seed or "random", not "${values.from}"`);
  return Number(values.from);
}

await runMain(() => {
  const firstSeed = chooseFirstSeed();
  console.log(`soaks: from seed ${firstSeed}. To repeat them: bun scripts/short-soaks.ts --times ${values.times} --from ${firstSeed}`);
  const failed = Object.entries(SOAK_KINDS).filter(([name, { short }]) => {
    if (short === undefined) return false;
    const state = `build/sim/short-${name}.jsonl`;
    rmSync(state, { force: true });
    console.log(`--- ${name}`);
    const seeds = ["--from", `${firstSeed}`, "--seeds", `${short.seeds * Number(values.times)}`];
    const args = ["scripts/soak.ts", name, "--short", ...seeds, "--minutes", `${short.minutes}`, "--workers", "2", "--state", state];
    return run(localBinary("bun"), args, { purpose: "a soak" }) !== 0;
  });
  console.log(failed.length === 0 ? "soaks: ok" : `soaks: failed: ${failed.map(([name]) => name).join(", ")}`);
  return failed.length === 0 ? 0 : 1;
});
