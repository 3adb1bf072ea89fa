/**
 * Runs one search of a model with Spin, and accepts "no violation" only from a search that has visited every state.
 *
 *   bun test/model/search.ts MODEL [NAME=VALUE ...]     for example: takeover COMMITS=3 SIDE_0=BUCKET, or floor BUG=WRITER_SKIPS_FLOOR
 *
 * It prints the number of states, or the broken rule with the steps that lead there. MEMORY_MB sets the memory limit, which is 1500.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../support/temporary.ts";
import { hasTool, mustRunTool, runTool } from "../support/tools.ts";

export const hasSpin = hasTool("spin") && hasTool("gcc");

/** The bounds of a model, and its BUG, GOAL or GAP (`common.pml`). */
export type Definitions = Readonly<Record<string, string | number>>;

export interface SearchOptions {
  readonly memoryMb?: number;
  /** The longest path that the search follows, in steps. */
  readonly depth?: number;
  /** Further flags for the C compiler, by which Spin chooses its kind of search. */
  readonly compilerFlags?: readonly string[];
  readonly timeoutMs?: number;
}

export interface SearchResult {
  /** The name of the rule that the search has found broken. Undefined: every state keeps all rules. */
  readonly brokenRule: string | undefined;
  /** The steps from the first state to the violation, one in a line. */
  readonly trace: string;
  readonly states: number;
}

/** Rejects if the model does not compile, or if the search has found nothing and may have skipped states. */
export async function search(model: string, definitions: Definitions, options: SearchOptions = {}): Promise<SearchResult> {
  const { memoryMb = 1_500, depth = 100_000, compilerFlags = [], timeoutMs = 280_000 } = options;
  using folder = new TemporaryFolder("model");
  cpSync(import.meta.dir, folder.path, { recursive: true });
  const where = { cwd: folder.path, timeoutMs };
  const spin = ["spin", ...Object.entries(definitions).map(([name, value]) => `-D${name}=${value}`)];
  await mustRunTool([...spin, "-a", `${model}.pml`], where);
  // A search that expects a violation goes breadth first, which finds the shortest trace. Optimizing it would take longer than running it.
  const isShort = ["BUG", "GOAL", "GAP"].some((name) => name in definitions);
  const flags = [...(isShort ? ["-O0", "-DBFS"] : ["-O1"]), "-w", "-DSAFETY", "-DNOREDUCE", `-DMEMLIM=${memoryMb}`, ...compilerFlags];
  await mustRunTool(["gcc", ...flags, "-o", "pan", "pan.c"], where);
  // -E: a process may stop for ever. -n: no list of unreached lines. -w: the first size of the hash table, as a power of two.
  const { exitCode, stdout, stderr } = await runTool(["./pan", "-E", "-n", `-m${depth}`, isShort ? "-w20" : "-w22"], where);

  const states = Number(/(\S+) states, stored/.exec(stdout)?.[1]);
  const brokenRule = /^pan:1: assertion violated (.+) \(at depth/m.exec(stdout)?.[1];
  if (brokenRule !== undefined) {
    const replay = await runTool([...spin, "-T", "-t", `${model}.pml`], where);
    return { brokenRule, trace: replay.stdout.split(/^spin: /m)[0] ?? "", states };
  }
  const isComplete =
    exitCode === 0 &&
    /^Full statespace search for:/m.test(stdout) &&
    /assertion violations\s+\+/.test(stdout) &&
    /errors: 0$/m.test(stdout) &&
    !/Search not completed|max search depth too small/.test(stdout);
  if (!isComplete) throw new Error(`the search of ${model}.pml is incomplete:\n${stdout}${stderr}`);
  return { brokenRule, trace: "", states };
}

/** The text of a model, with the files that it includes. */
function readModel(file: string): string {
  return readFileSync(join(import.meta.dir, file), "utf8").replace(/^#include "(.+)"$/gm, (_, included: string) => readModel(included));
}

if (import.meta.main) {
  const [model, ...pairs] = process.argv.slice(2);
  if (model === undefined || pairs.some((pair) => !/^\w+=\w+$/.test(pair))) throw new Error("usage: search.ts MODEL [NAME=VALUE ...]");
  const { MEMORY_MB = 1_500, ...definitions } = Object.fromEntries(pairs.map((pair) => pair.split("=")));
  const text = readModel(`${model}.pml`);
  const unknown = Object.keys(definitions).find((name) => !text.includes(`#ifndef ${name}\n`));
  if (unknown !== undefined) throw new Error(`${model}.pml has no bound ${unknown}`);
  const { brokenRule, trace, states } = await search(model, definitions, { memoryMb: Number(MEMORY_MB), timeoutMs: 86_400_000 });
  console.log(brokenRule === undefined ? `all ${states} states keep the rules` : `${trace}${brokenRule} is violated`);
  process.exitCode = brokenRule === undefined ? 0 : 1;
}
