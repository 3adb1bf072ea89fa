/**
 * One entry for every npm script: makes what the task needs, then runs it. `bootstrap.mjs` calls it once Bun and the dependencies are there.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { startBackgroundJob } from "./lib/background-job.ts";
import { writePages } from "./lib/bundle-pages.ts";
import { localBinary, repositoryRoot, runMain, ScriptFailure, tryCapture } from "./lib/process.ts";
import { ensureAddon, ensureBroker, ensureExecutable, ensureLicenses, ensurePortableExecutable } from "./lib/steps.ts";
import { needsExecutable, needsPortableExecutable } from "./lib/test-arguments.ts";

/** Runs a program in the foreground and passes signals on, so that SIGTERM drains the broker. Answers its exit code. */
function runForeground(command: string, args: readonly string[]): Promise<number> {
  const child = spawn(command, args, { cwd: repositoryRoot, stdio: "inherit" });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill(signal));
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (code) => resolve(code ?? 1));
  });
}

function runScript(name: string, args: readonly string[]): Promise<number> {
  return runForeground(localBinary("bun"), [join("scripts", name), ...args]);
}

const PARQUET_NOTICES = {
  succeeded: "the Parquet addon is compiled, so Iceberg tables are written from now on",
  failed: "the build beside the broker has failed, and Iceberg tables may wait for it; correct the error above, and run npm start again",
  stopped: "the build beside the broker was not finished; the next npm start continues it",
};

/** Runs the broker. If the Parquet addon is missing, it is compiled meanwhile, and dist/weir is then replaced by a complete one. */
async function start(args: readonly string[]): Promise<number> {
  const { lacksParquet, isPortable } = await ensureBroker();
  if (!isPortable) console.error("weir: this is a quick build for this machine; for benchmarks and other machines, run npm run build");
  const serve = (): Promise<number> => runForeground(join(repositoryRoot, "dist", "weir"), ["start", ...args]);
  if (!lacksParquet) return serve();
  console.error("weir: the Parquet addon is compiled while the broker serves; only Iceberg tables wait for it");
  const build = startBackgroundJob(localBinary("bun"), ["scripts/task.ts", "complete"], { CARGO_TERM_QUIET: "true" });
  const reported = build.outcome.then((outcome) => console.error(`weir: ${PARQUET_NOTICES[outcome]}`));
  try {
    return await serve();
  } finally {
    build.stop();
    await reported;
  }
}

const tasks: Readonly<Record<string, (args: readonly string[]) => number | Promise<number>>> = {
  /** `bootstrap.mjs` has done it. */
  install: () => 0,
  /** A broker on 127.0.0.1:9092; data under ./weir-data. Arguments go to `weir start`. */
  start,
  /** The part of the build that `start` runs beside the broker. */
  complete: async () => {
    await ensureExecutable();
    return 0;
  },
  /** The same broker from source, without a build of the executable. */
  dev: async (args) => {
    ensureAddon();
    await writePages();
    return runForeground(localBinary("bun"), [join("src", "main.ts"), "start", ...args]);
  },
  build: async (args) => {
    const target = args[0] === "--target" ? args[1] : undefined;
    if (args.length > 0 && target === undefined) throw new ScriptFailure("usage: npm run build [-- --target linux-x64|linux-arm64]");
    await ensurePortableExecutable(target);
    ensureLicenses(target);
    console.error("weir: dist/weir is up to date");
    return 0;
  },
  test: async (args) => {
    if (needsPortableExecutable(args)) await ensurePortableExecutable();
    else if (needsExecutable(args)) await ensureExecutable();
    else ensureAddon();
    return runScript("test.ts", args);
  },
  lint: (args) => runScript("lint.ts", args),
  /** Before a commit: the linter and the fast tests. Rust is checked and tested only if native/ has uncommitted changes. */
  check: async () => {
    ensureAddon();
    const withRust = tryCapture("git", ["status", "--porcelain", "native"]) !== "";
    const lintCode = await runScript("lint.ts", withRust ? [] : ["--no-rust"]);
    return lintCode === 0 ? runScript("test.ts", withRust ? ["fast", "native"] : ["fast"]) : lintCode;
  },
  release: async (args) => {
    await ensurePortableExecutable();
    return runScript("release.ts", args);
  },
  /** One seed of the simulator: `npm run sim -- --seed N [--minutes M] [--scenario NAME]`. */
  sim: (args) => {
    ensureAddon();
    return runScript("sim.ts", args);
  },
};

await runMain(async () => {
  const [name = "", ...args] = process.argv.slice(2);
  const task = tasks[name];
  if (task === undefined) throw new ScriptFailure(`unknown task "${name}"; there is ${Object.keys(tasks).join(", ")}`);
  return await task(args);
});
