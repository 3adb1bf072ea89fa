/**
 * Builds dist/weir, the one file a user needs: Bun's runtime, the bundled program as bytecode, the console's pages, and the native addons
 * (build/native/*.bin, embedded as plain assets and loaded from memory, see src/native/load-library.ts).
 *
 *   bun scripts/build.ts [--target linux-x64|linux-arm64 | --external-addons]
 *
 * With --external-addons, the executable reads the addons from build/native/ when it needs them. So it can be built before they exist.
 * The source maps are inside the executable; the copies that Bun writes beside it stay in build/executable/.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ensureBunRuntime } from "./lib/bun-runtime.ts";
import { writePages } from "./lib/bundle-pages.ts";
import { readCommit } from "./lib/commit.ts";
import { listExternalAddonFlags } from "./lib/external-addons.ts";
import { localBinary, mustRun, repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";

/** The npm package with Bun's runtime for each. */
const targets: Readonly<Record<string, string>> = { "linux-x64": "@oven/bun-linux-x64", "linux-arm64": "@oven/bun-linux-aarch64" };

/**
 * `--bytecode` alone would emit CommonJS, in which `import.meta.url` is the path at build time; the two autoload flags keep a `.env` or
 * bunfig.toml in the directory where the broker happens to be started from changing it. With `--splitting`, a module behind `import()` or
 * `require()` costs neither time nor memory until that call. Identifiers are not minified, because stack traces and profiles show them.
 */
const flags = [
  "--compile",
  "--minify-syntax",
  "--minify-whitespace",
  "--sourcemap",
  "--bytecode",
  "--format=esm",
  "--splitting",
  "--no-compile-autoload-dotenv",
  "--no-compile-autoload-bunfig",
];

/** The first one is the program. The second one is its job thread. */
const entryPoints = ["src/main.ts", "src/broker/jobs/thread-main.ts"];

function readTargetFlags(args: readonly string[]): readonly string[] {
  if (args.length === 0) return [];
  const [flag, target = ""] = args;
  const runtime = targets[target];
  if (flag !== "--target" || args.length > 2 || runtime === undefined) {
    throw new ScriptFailure(`usage: npm run build [-- --target ${Object.keys(targets).join("|")}]`);
  }
  const isHost = target === `linux-${process.arch}`;
  return [`--target=bun-${target}`, ...(isHost ? [] : [`--compile-executable-path=${ensureBunRuntime(runtime)}`])];
}

await runMain(async () => {
  const args = process.argv.slice(2);
  const hasExternalAddons = args.join(" ") === "--external-addons";
  const moreFlags = hasExternalAddons ? listExternalAddonFlags(join(repositoryRoot, "build/native")) : readTargetFlags(args);
  for (const input of ["src/main.ts", ...(hasExternalAddons ? [] : ["build/native/weir.bin", "build/native/parquet.bin"])]) {
    if (!existsSync(input)) throw new ScriptFailure(`${input} is missing; it is part of dist/weir`);
  }
  await writePages();
  mkdirSync("dist", { recursive: true });
  rmSync("build/executable", { recursive: true, force: true });
  mkdirSync("build/executable", { recursive: true });
  const commit = `--define=BUILD_COMMIT=${JSON.stringify(await readCommit(repositoryRoot))}`;
  mustRun(localBinary("bun"), ["build", ...flags, commit, ...moreFlags, ...entryPoints, "--outfile", "build/executable/weir"], {
    purpose: "building dist/weir",
  });
  renameSync("build/executable/weir", "dist/weir");
  return 0;
});
