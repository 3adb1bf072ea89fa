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
import { describeExternalAddons } from "./lib/external-addons.ts";
import { repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";

/** The npm package with Bun's runtime for each. */
const targets: Readonly<Record<string, string>> = { "linux-x64": "@oven/bun-linux-x64", "linux-arm64": "@oven/bun-linux-aarch64" };

/**
 * Bytecode alone would be CommonJS, in which `import.meta.url` is the path at build time. With splitting, a module behind `import()` or
 * `require()` costs neither time nor memory until that call. Identifiers are not minified, because stack traces and profiles show them.
 */
const bundling = {
  target: "bun",
  minify: { syntax: true, whitespace: true },
  sourcemap: "linked",
  bytecode: true,
  format: "esm",
  splitting: true,
  naming: { chunk: "[name]-[hash].[ext]" },
} as const;

/** A `.env` or bunfig.toml in the directory where the broker happens to be started must not change it. */
const noAutoload = { autoloadDotenv: false, autoloadBunfig: false };

/**
 * Leaves Bun's tools for developers out of the executable, which saves 59 MB. The APIs that a program runs on all stay.
 *
 * Plain `--trim` saves 13 MB more, but removes Bun's command line, which only `Bun.build` can keep. The Helm chart needs it.
 * Its Job runs `BUN_BE_BUN=1 weir rollout.ts`. That fails in or below a folder that has a package.json or a tsconfig.json, and the image
 * has none.
 *
 * Removing "bundler", "test" or unused APIs too would disable `--eval` and `BUN_OPTIONS=--preload`. Tests of the executable use both.
 */
const trim: Bun.TrimOptions = { allow: ["cli"], remove: ["aot", "check", "create", "fmt", "install", "lint", "repl", "upgrade"] };

/** The first one is the program. The second one is its job thread. */
const entryPoints = ["src/main.ts", "src/broker/jobs/thread-main.ts"];

function readTarget(args: readonly string[]): Bun.CompileBuildOptions {
  if (args.length === 0) return {};
  const [flag, target = ""] = args;
  const runtime = targets[target];
  if (flag !== "--target" || args.length > 2 || runtime === undefined) {
    throw new ScriptFailure(`usage: npm run build [-- --target ${Object.keys(targets).join("|")}]`);
  }
  const isHost = target === `linux-${process.arch}`;
  return { target: `bun-${target}` as Bun.Build.CompileTarget, ...(isHost ? {} : { executablePath: ensureBunRuntime(runtime) }) };
}

await runMain(async () => {
  const args = process.argv.slice(2);
  const hasExternalAddons = args.join(" ") === "--external-addons";
  const addons = hasExternalAddons ? describeExternalAddons(join(repositoryRoot, "build/native")) : undefined;
  const compile = { ...noAutoload, trim, ...(hasExternalAddons ? {} : readTarget(args)), outfile: "build/executable/weir" };
  for (const input of ["src/main.ts", ...(hasExternalAddons ? [] : ["build/native/weir.bin", "build/native/parquet.bin"])]) {
    if (!existsSync(input)) throw new ScriptFailure(`${input} is missing; it is part of dist/weir`);
  }
  await writePages();
  mkdirSync("dist", { recursive: true });
  rmSync("build/executable", { recursive: true, force: true });
  mkdirSync("build/executable", { recursive: true });
  const define = { ...addons?.define, BUILD_COMMIT: JSON.stringify(await readCommit(repositoryRoot)) };
  const { success, logs } = await Bun.build({ entrypoints: entryPoints, ...bundling, ...addons, define, compile, throw: false });
  for (const log of logs) console.error(log);
  if (!success) throw new ScriptFailure("building dist/weir failed");
  renameSync("build/executable/weir", "dist/weir");
  return 0;
});
