/**
 * The build steps that tasks share: the native addon, the executable and its licences. Each is skipped when its inputs have not
 * changed since it last succeeded (`stamp.ts`).
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readCommit } from "./commit.ts";
import { LICENSES_FILE } from "./licenses.ts";
import { localBinary, mustRun, repositoryRoot, ScriptFailure, tryCapture } from "./process.ts";
import { hashInputs, isCurrent, type Step, writeStamp } from "./stamp.ts";

const addons = ["build/native/weir.bin", "build/native/parquet.bin"];

export const minimumRust = "1.89";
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
  const before = hashInputs(repositoryRoot, step);
  make();
  const missing = step.outputs.find((output) => !existsSync(join(repositoryRoot, output)));
  if (missing !== undefined) throw new ScriptFailure(`the build ended without ${missing}`);
  writeStamp(repositoryRoot, step, before);
}

/** Both addons for `target` (undefined: this machine). */
export function ensureAddon(target?: string): void {
  checkRust();
  ensure(
    {
      inputs: ["native", "scripts/build-addon.ts", "rust-toolchain.toml"],
      facts: [target ?? "host", tryCapture("rustc", ["-vV"]) ?? ""],
      outputs: addons,
      stamp: "build/stamps/addon",
    },
    () => {
      console.error("weir: building the native addons");
      const targetArgs = target === undefined ? [] : ["--target", target];
      mustRun(localBinary("bun"), ["scripts/build-addon.ts", ...targetArgs], {
        purpose: "building the native addons",
        whenMissing: rustMissing,
      });
    },
  );
}

/** dist/weir for `target` (undefined: this machine). */
export async function ensureExecutable(target?: string): Promise<void> {
  ensureAddon(target);
  ensure(
    {
      inputs: ["src", "scripts/build.ts", "scripts/lib/bundle-pages.ts", "package.json", "bun.lock", "tsconfig.json", ...addons],
      facts: [target ?? "host", await readCommit(repositoryRoot)],
      outputs: ["dist/weir"],
      stamp: "build/stamps/executable",
    },
    () => {
      console.error("weir: building dist/weir");
      const targetArgs = target === undefined ? [] : ["--target", target];
      mustRun(localBinary("bun"), ["scripts/build.ts", ...targetArgs], { purpose: "building dist/weir" });
    },
  );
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
      const targetArgs = target === undefined ? [] : ["--target", target];
      mustRun(localBinary("bun"), ["scripts/write-licenses.ts", ...targetArgs], { purpose: "collecting the licences" });
    },
  );
}
