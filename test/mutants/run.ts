/**
 * Proves that planted bugs are noticed. Each one is planted in a copy of the tree. Then its tests run, or seeds of the simulator.
 *
 *   bun test/mutants/run.ts [OPTION]... [NAME-PART]...
 *
 *   --only unit|sim    only the bugs that tests must notice, or only those for the simulator's clients
 *   --fixed            the few quick bugs that `.ci/run` plants
 *   --weekday N        the seventh of all bugs that belongs to this day of the week (0 is Sunday)
 *   --from N           the first seed (default 1)
 *   --seeds N          a bug has survived after this many seeds (default 2000)
 *   --budget SECONDS   begins nothing after this time (default 3600)
 *   --state FILE       the seeds that have run, from which a later run continues (default build/sim/mutants.jsonl)
 *   --report           runs nothing, and prints what the state file says
 *   --record           writes the seeds to noticed.json
 *
 * Exit code 1: a bug has survived. Exit code 2: the budget ended first.
 */
import { parseArgs } from "node:util";
import { runMain, ScriptFailure } from "../../scripts/lib/process.ts";
import { MUTANTS, SIM_MUTANTS, UNIT_MUTANTS } from "./all.ts";
import { fingerprintOf, type Mutant } from "./mutant.ts";
import { type Noticed, readNoticed, writeNoticed } from "./noticed.ts";
import { SeedSearch } from "./seed-search.ts";
import { DAYS_OF_WEEK, FIXED_BUGS, listForWeekday } from "./selection.ts";
import { TreeCopy } from "./tree-copy.ts";

/** Without a bug. CI runs this at a low priority. */
const TESTS_TIMEOUT_MS = 900_000;
/** A bug that makes a test run for ever is noticed too. A slow machine must not look like that. */
const HANG = { afterMs: 120_000, timesUsual: 5 };

interface Result {
  readonly name: string;
  readonly verdict: "noticed" | "hidden" | "not yet" | "SURVIVED";
  readonly detail: string;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: "string" },
    fixed: { type: "boolean", default: false },
    weekday: { type: "string" },
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: "2000" },
    budget: { type: "string", default: "3600" },
    state: { type: "string", default: "build/sim/mutants.jsonl" },
    report: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
  },
});
const firstSeed = Number(values.from);
const lastSeed = firstSeed - 1 + Number(values.seeds);
const noticedBefore = readNoticed();
const endMs = performance.now() + Number(values.budget) * 1000;
/** How long each list of tests has taken to pass without a bug. */
const passingMs = new Map<string, number>();

function selectMutants(): readonly Mutant[] {
  const only = values.only ?? (values.report ? "sim" : undefined);
  if (only !== undefined && only !== "unit" && only !== "sim") throw new ScriptFailure(`--only takes unit or sim, not "${only}"`);
  const mutants = only === undefined ? MUTANTS : { unit: UNIT_MUTANTS, sim: SIM_MUTANTS }[only];
  const unknown = positionals.find((part) => !mutants.some(({ name }) => name.includes(part)));
  if (unknown !== undefined) throw new ScriptFailure(`no planted bug has "${unknown}" in its name`);
  let selected = mutants.filter(({ name }) => positionals.length === 0 || positionals.some((part) => name.includes(part)));
  if (values.weekday !== undefined) selected = listForWeekday(selected, parseCount("weekday", values.weekday, 0, DAYS_OF_WEEK - 1));
  return values.fixed ? selected.filter(({ name }) => FIXED_BUGS.includes(name)) : selected;
}

function parseCount(option: string, text: string, min: number, max: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new ScriptFailure(`--${option} takes a number from ${min} to ${max}, not "${text}"`);
}

function tryWithTests(tree: TreeCopy, mutant: Mutant, tests: readonly string[]): Result {
  const { name, harm: detail } = mutant;
  if (values.report || performance.now() > endMs) return { name, verdict: "not yet", detail };
  // Bun's default of 5 s for one test is too short on a busy machine, and a test that times out would count as noticing the bug.
  const args = ["test", "--bail", `--timeout=${TESTS_TIMEOUT_MS}`, ...tests.map((path) => `./${path}`)];
  const key = tests.join(" ");
  if (!passingMs.has(key)) {
    const startMs = performance.now();
    if (!tree.runBun(args, TESTS_TIMEOUT_MS).success) throw new ScriptFailure(`the tests fail without any planted bug: ${key}`);
    passingMs.set(key, performance.now() - startMs);
  }
  const hangMs = Math.round(Math.max(HANG.afterMs, HANG.timesUsual * passingMs.get(key)!));
  const { success, exitedDueToTimeout } = tree.withBug(mutant, () => tree.runBun(args, hangMs));
  return { name, verdict: success ? "SURVIVED" : "noticed", detail: exitedDueToTimeout ? `the tests did not end: ${detail}` : detail };
}

function tryWithSeeds(tree: TreeCopy, mutant: Mutant, search: SeedSearch): Result {
  const { name, harm, hiddenBy } = mutant;
  if (!values.report && (hiddenBy === undefined || positionals.includes(name))) search.run(tree, mutant, noticedBefore[name]);
  const { found, tried, hungSteps } = search.getProgress(mutant);
  if (found !== undefined) {
    return { name, verdict: "noticed", detail: `seed ${found.seed} (${found.scenario}): ${found.anomaly}: ${found.detail.slice(0, 140)}` };
  }
  if (hiddenBy !== undefined) return { name, verdict: "hidden", detail: hiddenBy };
  const note = hungSteps === 0 ? "" : ` (${hungSteps} steps did not end)`;
  return { name, verdict: tried >= lastSeed ? "SURVIVED" : "not yet", detail: `${tried} seeds${note}: ${harm}` };
}

/** A bug that was not tried keeps its earlier seed. One that was tried in vain loses it, so `mutants.test.ts` fails. */
function record(search: SeedSearch): void {
  const noticed: Record<string, Noticed> = {};
  for (const mutant of SIM_MUTANTS) {
    const { found, tried } = search.getProgress(mutant);
    const known = noticedBefore[mutant.name];
    const edit = fingerprintOf(mutant);
    if (found !== undefined) noticed[mutant.name] = { edit, seed: found.seed, scenario: found.scenario, anomaly: found.anomaly };
    else if (known !== undefined && tried === 0) noticed[mutant.name] = known;
  }
  writeNoticed(noticed);
}

/** Returns the exit code. */
function summarize(results: readonly Result[]): number {
  const namesOf = (wanted: Result["verdict"]): string[] => results.filter(({ verdict }) => verdict === wanted).map(({ name }) => name);
  const survivors = namesOf("SURVIVED");
  const noticed = namesOf("noticed").length;
  const hidden = namesOf("hidden").length;
  const due = results.length - hidden;
  if (survivors.length > 0) console.log(`survivors: ${survivors.join(", ")}`);
  console.log(`${noticed} of ${due} planted bugs noticed; ${hidden} more hide behind a second check`);
  if (due === 0 || survivors.length > 0) return 1;
  return noticed === due ? 0 : 2;
}

await runMain(() => {
  const selected = selectMutants();
  if (values.weekday !== undefined)
    console.log(`To repeat this run: bun test/mutants/run.ts --weekday ${values.weekday} --from ${firstSeed}`);
  const search = new SeedSearch({ statePath: values.state, firstSeed, lastSeed, endMs });
  using tree = new TreeCopy();
  const results: Result[] = [];
  for (const mutant of selected) {
    const startMs = performance.now();
    const result = mutant.tests === undefined ? tryWithSeeds(tree, mutant, search) : tryWithTests(tree, mutant, mutant.tests);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
    console.log(`${result.verdict.padEnd(9)} ${result.name.padEnd(38)} ${seconds.padStart(4)} s  ${result.detail}`);
    results.push(result);
  }
  if (values.record) record(search);
  return summarize(results);
});
