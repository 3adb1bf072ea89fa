/**
 * The soaks of CI. The first line names their first seed, and the command that repeats them.
 *
 *   bun scripts/short-soaks.ts [--times 1] [--from SEED|random]
 *
 * By default the first seed follows from the commit that last changed what is simulated.
 */
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { forEachAtOnce } from "../src/base/collections/lists.ts";
import { drawFirstSeed, readFirstSeed } from "../test/sim/fresh-seeds.ts";
import { SOAK_KINDS, type SoakKind } from "../test/sim/soak-kinds.ts";
import { localBinary, repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";

/** The kinds of soak that run at once. Each has only one worker, because every worker spends seconds on compiling the same code. */
const LANES = 2;

const { values } = parseArgs({ options: { times: { type: "string", default: "1" }, from: { type: "string" } } });

function chooseFirstSeed(): number {
  if (values.from === undefined) return readFirstSeed();
  if (values.from === "random") return drawFirstSeed();
  if (!/^\d+$/.test(values.from)) throw new ScriptFailure(`--from takes a seed or "random", not "${values.from}"`);
  return Number(values.from);
}

/** Returns whether the soak has passed. Its output is printed when it has ended. */
async function runKind(name: string, { seeds, minutes }: NonNullable<SoakKind["short"]>, firstSeed: number): Promise<boolean> {
  const state = `build/sim/short-${name}.jsonl`;
  rmSync(state, { force: true });
  console.log(`--- ${name} begins`);
  const options = ["--from", firstSeed, "--seeds", seeds * Number(values.times), "--minutes", minutes, "--state", state];
  const soak = Bun.$`${localBinary("bun")} scripts/soak.ts ${name} --short ${options} 2>&1`;
  const { stdout, exitCode } = await soak.cwd(repositoryRoot).quiet().nothrow();
  console.log(`--- ${name}\n${stdout.toString().trimEnd()}`);
  return exitCode === 0;
}

await runMain(async () => {
  const firstSeed = chooseFirstSeed();
  console.log(`soaks: from seed ${firstSeed}. To repeat them: bun scripts/short-soaks.ts --times ${values.times} --from ${firstSeed}`);
  const failed: string[] = [];
  await forEachAtOnce(Object.entries(SOAK_KINDS), LANES, async ([name, { short }]) => {
    if (short !== undefined && !(await runKind(name, short, firstSeed))) failed.push(name);
  });
  console.log(failed.length === 0 ? "soaks: ok" : `soaks: failed: ${failed.join(", ")}`);
  return failed.length === 0 ? 0 : 1;
});
