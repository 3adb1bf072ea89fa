/**
 * The build steps that tasks share: the native addons, the executable and its licences. Each is skipped when its inputs have not
 * changed since it last succeeded (`stamp.ts`).
 *
 * Addons are portable, as in a release, or local (`build-addon.ts`). A task that runs only on this machine takes either kind.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { host } from "./architectures.ts";
import { lockBuild } from "./build-lock.ts";
import { readCommit } from "./commit.ts";
import { LICENSES_FILE } from "./licenses.ts";
import { localBinary, mustRun, repositoryRoot, ScriptFailure, tryCapture } from "./process.ts";
import { beginStep, isCurrent, type Step } from "./stamp.ts";

const BROKER_ADDON = "build/native/weir.bin";
const PARQUET_ADDON = "build/native/parquet.bin";
const PROGRAM_INPUTS = [
  "src",
  "scripts/build.ts",
  "scripts/lib/bundle-pages.ts",
  "scripts/lib/external-addons.ts",
  "package.json",
  "bun.lock",
  "tsconfig.json",
];

export const minimumRust = "1.100";
const rustMissing = `cargo was not found; install Rust >= ${minimumRust} (https://rustup.rs) and run this again`;

/** Throws ScriptFailure with one clear line when there is no cargo, or one that is too old for the addon's crates. */
export function checkRust(): void {
  const version = tryCapture("cargo", ["--version"])?.match(/^cargo (\d+)\.(\d+)/);
  if (version === null || version === undefined) throw new ScriptFailure(rustMissing);
  const [wantedMajor = 0, wantedMinor = 0] = minimumRust.split(".").map(Number);
  const major = Number(version[1]);
  const minor = Number(version[2]);
  if (major < wantedMajor || (major === wantedMajor && minor < wantedMinor)) {
    throw new ScriptFailure(`cargo ${major}.${minor} is too old; install Rust >= ${minimumRust} (https://rustup.rs) and run this again`);
  }
}

function ensure(step: Step, make: () => void): void {
  if (isCurrent(repositoryRoot, step)) return;
  const endStep = beginStep(repositoryRoot, step);
  make();
  endStep();
}

function runScript(name: string, args: readonly string[], purpose: string): void {
  console.error(`weir: ${purpose}`);
  mustRun(localBinary("bun"), [join("scripts", name), ...args], { purpose });
}

const listTargetArguments = (target: string | undefined): string[] => (target === undefined ? [] : ["--target", target]);

/** `kind` is "local", or the target of portable addons. All kinds share the outputs, and so the stamp. */
function describeAddons(kind: string): Step {
  return {
    inputs: ["native", "scripts/build-addon.ts", "scripts/lib/cargo.mjs", "rust-toolchain.toml"],
    facts: [kind, tryCapture("rustc", ["-vV"]) ?? ""],
    outputs: [BROKER_ADDON, PARQUET_ADDON],
    stamp: "build/stamps/addon",
  };
}

export const hasPortableAddons = (): boolean => isCurrent(repositoryRoot, describeAddons(host));
const hasAddons = (): boolean => hasPortableAddons() || isCurrent(repositoryRoot, describeAddons("local"));

function makeAddons(): void {
  checkRust();
  if (hasPortableAddons()) return;
  ensure(describeAddons("local"), () => runScript("build-addon.ts", ["--local", "both"], "building the native addons"));
}

async function makeExecutable(target?: string): Promise<void> {
  ensure(
    {
      inputs: [...PROGRAM_INPUTS, BROKER_ADDON, PARQUET_ADDON],
      facts: [target ?? host, await readCommit(repositoryRoot)],
      outputs: ["dist/weir"],
      stamp: "build/stamps/executable",
    },
    () => runScript("build.ts", listTargetArguments(target), "building dist/weir"),
  );
}

/** Makes the broker's addon, and at the same time a dist/weir that reads the addons from build/native/. */
async function makeExecutableWithoutParquet(): Promise<void> {
  const addons = describeAddons("local");
  const step: Step = {
    inputs: [...PROGRAM_INPUTS, ...addons.inputs],
    facts: [...addons.facts, repositoryRoot, await readCommit(repositoryRoot)],
    outputs: ["dist/weir", BROKER_ADDON],
    stamp: "build/stamps/executable",
  };
  // The Parquet addon may be from other sources, or for another architecture. Tables wait while it is missing.
  for (const stale of [PARQUET_ADDON, addons.stamp]) rmSync(join(repositoryRoot, stale), { force: true });
  if (isCurrent(repositoryRoot, step)) return;
  const endStep = beginStep(repositoryRoot, step);
  // At the lowest priority, the bundler uses the core that is idle while cargo compiles its last crate.
  const bundler = spawn("nice", ["-n", "19", localBinary("bun"), "scripts/build.ts", "--external-addons"], {
    cwd: repositoryRoot,
    stdio: ["ignore", "inherit", "inherit"],
  });
  const bundled = once(bundler, "exit");
  try {
    runScript("build-addon.ts", ["--local", "broker"], "building the broker's addon and dist/weir");
  } finally {
    await bundled;
  }
  if (bundler.exitCode !== 0) throw new ScriptFailure(`building dist/weir failed (exit ${bundler.exitCode ?? bundler.signalCode})`);
  endStep();
}

/** Both addons, for use on this machine. */
export function ensureAddon(): void {
  using _lock = lockBuild(repositoryRoot);
  makeAddons();
}

/** dist/weir with both addons inside, for use on this machine. */
export async function ensureExecutable(): Promise<void> {
  using _lock = lockBuild(repositoryRoot);
  makeAddons();
  await makeExecutable();
}

/** dist/weir as in a release, for `target` (undefined: this machine's architecture). */
export async function ensurePortableExecutable(target?: string): Promise<void> {
  using _lock = lockBuild(repositoryRoot);
  checkRust();
  ensure(describeAddons(target ?? host), () => runScript("build-addon.ts", listTargetArguments(target), "building the native addons"));
  await makeExecutable(target);
}

/** A dist/weir that can serve on this machine, as early as possible. `ensureExecutable` adds what it lacks. */
export async function ensureBroker(): Promise<{ readonly lacksParquet: boolean; readonly isPortable: boolean }> {
  using _lock = lockBuild(repositoryRoot);
  checkRust();
  const lacksParquet = !hasAddons();
  await (lacksParquet ? makeExecutableWithoutParquet() : makeExecutable());
  return { lacksParquet, isPortable: hasPortableAddons() };
}

/** The licences of what is inside dist/weir for `target` (undefined: this machine). */
export function ensureLicenses(target?: string): void {
  ensure(
    {
      inputs: ["bun.lock", "native/Cargo.lock", "LICENSE", "scripts/lib/licenses.ts"],
      facts: [target ?? "host", tryCapture("rustc", ["--version"]) ?? ""],
      outputs: [LICENSES_FILE],
      stamp: "build/stamps/licenses",
    },
    () => {
      mustRun(localBinary("bun"), ["scripts/write-licenses.ts", ...listTargetArguments(target)], { purpose: "collecting the licences" });
    },
  );
}
