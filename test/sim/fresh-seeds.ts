/** Seeds that nobody has run yet, for searches. The checks of each commit use none of them. */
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

/** For long soaks. Each change of the simulated code has its own, and an unchanged commit always has the same. */
export function readFirstSeed(): number {
  const commit = askGit("log", "-1", "--format=%H", "--", ...SIMULATED) || "0";
  return FIRST_SEED + (Number.parseInt(commit.slice(0, 8), 16) % SEEDS);
}

/** Each call returns another seed, so nightly runs of an unchanged commit try new ones too. */
export function drawFirstSeed(): number {
  return FIRST_SEED + randomInt(SEEDS);
}
