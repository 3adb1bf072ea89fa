/**
 * Runs seeds of the simulator until its clients notice a planted bug. The seed that shows the bug must pass without it.
 * Each step is appended to a state file, so a search can be resumed. The search for a bug starts again when its fingerprint changes.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { BRIEF_SIMULATION_ENVIRONMENT } from "../../scripts/lib/simulation-environment.ts";
import { fingerprintOf, type Mutant, withoutAssertions } from "./mutant.ts";
import type { Noticed } from "./noticed.ts";
import type { TreeCopy } from "./tree-copy.ts";

const SEEDS_PER_STEP = 10;
const STEP_TIMEOUT_MS = 170_000;

interface Seeds {
  readonly from: number;
  readonly seeds: number;
  readonly scenario: string | undefined;
  readonly minutes: number | undefined;
}

interface Found {
  readonly seed: number;
  readonly scenario: string;
  readonly anomaly: string;
  readonly detail: string;
}

/** One line of the state file: the seeds [from, end) of one bug have run. */
interface Step {
  readonly name: string;
  /** The bug's fingerprint. */
  readonly edit: string;
  readonly from: number;
  readonly end: number;
  readonly found?: Found;
  /** The step did not end in real time. */
  readonly hung?: boolean;
}

export interface Progress {
  readonly found: Found | undefined;
  /** The highest seed that has run. */
  readonly tried: number;
  readonly hungSteps: number;
}

export interface SearchOptions {
  readonly statePath: string;
  readonly firstSeed: number;
  readonly lastSeed: number;
  /** No step begins after this time of `performance.now()`. */
  readonly endMs: number;
}

export class SeedSearch {
  readonly #options: SearchOptions;
  readonly #steps: Step[];
  /** Seeds that have passed without a bug. Many bugs show with the same one. */
  readonly #passingSeeds = new Set<string>();

  constructor(options: SearchOptions) {
    this.#options = options;
    const lines = existsSync(options.statePath) ? readFileSync(options.statePath, "utf8").split("\n") : [];
    this.#steps = lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Step);
  }

  getProgress(mutant: Mutant): Progress {
    const edit = fingerprintOf(mutant);
    const own = this.#steps.filter((step) => step.name === mutant.name && step.edit === edit);
    return {
      found: own.find((step) => step.found !== undefined)?.found,
      tried: own.reduce((highest, step) => Math.max(highest, step.end - 1), 0),
      hungSteps: own.filter((step) => step.hung === true).length,
    };
  }

  /** Returns when the bug is noticed, has survived the last seed, or the time is over. `known` has shown it before, and is tried first. */
  run(tree: TreeCopy, mutant: Mutant, known: Noticed | undefined): void {
    const { firstSeed, lastSeed, endMs } = this.#options;
    const { scenario, minutes } = mutant;
    const isNew = this.getProgress(mutant).tried === 0;
    if (isNew && known !== undefined && known.seed >= firstSeed && performance.now() <= endMs) {
      const step = this.#runStep(tree, mutant, { from: known.seed, seeds: 1, scenario: scenario ?? known.scenario, minutes });
      // A miss is not stored, because the seeds below this one would then count as tried.
      if (step.found !== undefined) this.#append(step);
    }
    for (;;) {
      const { found, tried } = this.getProgress(mutant);
      if (found !== undefined || tried >= lastSeed || performance.now() > endMs) return;
      const from = Math.max(tried + 1, firstSeed);
      this.#append(this.#runStep(tree, mutant, { from, seeds: Math.min(SEEDS_PER_STEP, lastSeed - from + 1), scenario, minutes }));
    }
  }

  #runStep(tree: TreeCopy, mutant: Mutant, seeds: Seeds): Step {
    const step = { name: mutant.name, edit: fingerprintOf(mutant), from: seeds.from, end: seeds.from + seeds.seeds };
    const outcome = tree.withBug(withoutAssertions(mutant), () => hunt(tree, seeds));
    if (typeof outcome === "string") return outcome === "hung" ? { ...step, hung: true } : step;
    const showing = { from: outcome.seed, seeds: 1, scenario: outcome.scenario, minutes: seeds.minutes };
    const key = JSON.stringify(showing);
    const without = this.#passingSeeds.has(key) ? "nothing" : hunt(tree, showing);
    if (without !== "nothing") throw new Error(`the seed fails without the bug ${mutant.name} too: ${JSON.stringify(without)}`);
    this.#passingSeeds.add(key);
    return { ...step, found: outcome };
  }

  #append(step: Step): void {
    this.#steps.push(step);
    mkdirSync(dirname(this.#options.statePath), { recursive: true });
    appendFileSync(this.#options.statePath, `${JSON.stringify(step)}\n`);
  }
}

function hunt(tree: TreeCopy, { from, seeds, scenario: wanted, minutes }: Seeds): Found | "nothing" | "hung" {
  const args = ["scripts/sim-hunt.ts", "--from", String(from), "--seeds", String(seeds)];
  if (wanted !== undefined) args.push("--scenario", wanted);
  if (minutes !== undefined) args.push("--minutes", String(minutes));
  const run = tree.runBun(args, STEP_TIMEOUT_MS, BRIEF_SIMULATION_ENVIRONMENT);
  if (run.exitCode === 0) return "nothing";
  const last = run.stdout.toString().trim().split("\n").at(-1) ?? "";
  const [, seed = "", scenario = "", anomaly = "", detail = ""] = /^seed (\d+) \(([^)]*)\): ([^:]*): (.*)$/.exec(last) ?? [];
  if (seed !== "") return { seed: Number(seed), scenario, anomaly, detail: detail.slice(0, 300) };
  if (run.exitedDueToTimeout) return "hung";
  throw new Error(`${args.join(" ")} failed (exit ${run.exitCode}): ${run.stderr.toString().slice(0, 800)}`);
}
