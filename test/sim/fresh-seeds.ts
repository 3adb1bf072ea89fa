/** Seeds that nobody has run yet. */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";

export const SIMULATED = ["src", "native/src", "native/parquet", "test/sim", "test/support", "test/unit/support"];
/** Seeds stay below 2^21: their product with a 32-bit factor must be exact (`SeededRandom`). */
const SEEDS = 2_000_000;
/** Below are the seeds of fixed tests. */
const FIRST_SEED = 10_000;

/** "" where there is no repository. */
export function askGit(...args: string[]): string {
  const { status, stdout } = spawnSync("git", args, { cwd: `${import.meta.dir}/../..`, encoding: "utf8" });
  return status === 0 ? stdout.trim() : "";
}

/** Each change of the simulated code has its own, and an unchanged commit always has the same. */
export function readFirstSeed(): number {
  const commit = askGit("log", "-1", "--format=%H", "--", ...SIMULATED) || "0";
  return FIRST_SEED + (Number.parseInt(commit.slice(0, 8), 16) % SEEDS);
}

/** For nightly runs, which would otherwise repeat the seeds of a commit that stays. */
export function drawFirstSeed(): number {
  return FIRST_SEED + randomInt(SEEDS);
}
