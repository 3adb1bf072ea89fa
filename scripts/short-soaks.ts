/**
 * The soaks of CI, one after another. Their seeds and their number depend only on the commit.
 *
 *   bun scripts/short-soaks.ts [--all]
 *
 *   --all   three times the seeds, and some of them longer
 */
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { SOAK_KINDS } from "../test/sim/soak-kinds.ts";
import { localBinary, run, runMain } from "./lib/process.ts";

const { values } = parseArgs({ options: { all: { type: "boolean" } } });

await runMain(() => {
  const failed: string[] = [];
  for (const [name, { short }] of Object.entries(SOAK_KINDS)) {
    if (short === undefined) continue;
    const state = `build/sim/short-${name}.jsonl`;
    rmSync(state, { force: true });
    console.log(`--- ${name}`);
    const [seeds, minutes] = values.all ? [3 * short.seeds, short.nightMinutes ?? short.minutes] : [short.seeds, short.minutes];
    const options = ["--short", "--seeds", `${seeds}`, "--minutes", `${minutes}`, "--workers", "2", "--state", state];
    if (run(localBinary("bun"), ["scripts/soak.ts", name, ...options], { purpose: "a soak" }) !== 0) failed.push(name);
  }
  console.log(failed.length === 0 ? "soaks: ok" : `soaks: failed: ${failed.join(", ")}`);
  return failed.length === 0 ? 0 : 1;
});
