/**
 * The soaks of CI. The first line names their first seed, and the command that repeats them.
 *
 *   bun scripts/short-soaks.ts [--times 1] [--from SEED|random] [KIND]...
 *
 * By default it runs the fixed seeds of `.ci/run`, for all kinds. `--from random` searches new seeds.
 */
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { forEachAtOnce } from "../src/base/collections/lists.ts";
import { drawFirstSeed } from "../test/sim/fresh-seeds.ts";
import { countSeeds, FIXED_FIRST_SEED } from "../test/sim/short-plan.ts";
import { SOAK_KINDS, type SoakKind } from "../test/sim/soak-kinds.ts";
import { localBinary, repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";

type Short = NonNullable<SoakKind["short"]>;

/** The kinds of soak that run at once. Each has only one worker, because every worker spends seconds on compiling the same code. */
const LANES = 2;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { times: { type: "string", default: "1" }, from: { type: "string" } },
});

function chooseFirstSeed(): number {
  if (values.from === undefined) return FIXED_FIRST_SEED;
  if (values.from === "random") return drawFirstSeed();
  if (!/^\d+$/.test(values.from)) throw new ScriptFailure(`--from takes a seed or "random", not "${values.from}"`);
  return Number(values.from);
}

function chooseKinds(): [string, Short][] {
  const kinds = Object.entries(SOAK_KINDS).flatMap(([name, { short }]): [string, Short][] => (short === undefined ? [] : [[name, short]]));
  const names = kinds.map(([name]) => name);
  const unknown = positionals.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new ScriptFailure(`the kinds with a short soak are ${names.join(", ")}, not "${unknown}"`);
  return kinds.filter(([name]) => positionals.length === 0 || positionals.includes(name));
}

/** Returns whether the soak has passed. Its output is printed when it has ended. */
async function runKind(name: string, { minutes }: Short, firstSeed: number): Promise<boolean> {
  const state = `build/sim/short-${name}.jsonl`;
  rmSync(state, { force: true });
  console.log(`--- ${name} begins`);
  const seeds = countSeeds(name, firstSeed) * Number(values.times);
  const options = ["--from", firstSeed, "--seeds", seeds, "--minutes", minutes, "--state", state];
  const soak = Bun.$`${localBinary("bun")} scripts/soak.ts ${name} --short ${options} 2>&1`;
  const { stdout, exitCode } = await soak.cwd(repositoryRoot).quiet().nothrow();
  console.log(`--- ${name}\n${stdout.toString().trimEnd()}`);
  return exitCode === 0;
}

await runMain(async () => {
  if (!/^[1-9]\d*$/.test(values.times)) throw new ScriptFailure(`--times takes a positive integer, not "${values.times}"`);
  const [firstSeed, kinds] = [chooseFirstSeed(), chooseKinds()];
  const repeat = ["bun scripts/short-soaks.ts --times", values.times, "--from", firstSeed, ...positionals].join(" ");
  console.log(`soaks: from seed ${firstSeed}. To repeat them: ${repeat}`);
  const failed: string[] = [];
  await forEachAtOnce(kinds, LANES, async ([name, short]) => {
    if (!(await runKind(name, short, firstSeed))) failed.push(name);
  });
  console.log(failed.length === 0 ? "soaks: ok" : `soaks: failed: ${failed.join(", ")}`);
  return failed.length === 0 ? 0 : 1;
});
