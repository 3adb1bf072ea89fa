#!/usr/bin/env node
/**
 * From a fresh checkout to a running task with nothing but Node >= 26 and npm: gets Bun, then the dependencies, then hands over to
 * `scripts/task.ts`, which does the rest under Bun. Plain JavaScript without dependencies, because nothing is installed yet.
 *
 *   node scripts/bootstrap.mjs TASK [ARGUMENT...]
 *
 * `npm run build` runs this as "prebuild", and "build" itself is empty. With a script called "build" (or "prepare", "install", ...) in package.json,
 * `npm install -g GIT-URL` leaves a link to a folder that npm has deleted (npm/cli issue 9406).
 *
 * Bun comes from the npm registry, pinned by package.json. Its package moves the real binary into place in an install script, which
 * npm may be set not to run; so the script is run here, explicitly.
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describeLocalBuild } from "./lib/cargo.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
process.chdir(root);

function fail(message) {
  console.error(`weir: ${message}`);
  process.exit(1);
}

/** Runs a command with inherited output; ends this process with one clear line when it cannot be run or fails. */
function mustRun(command, args, what) {
  const result = spawnSync(command, args, { stdio: ["ignore", "inherit", "inherit"] });
  if (result.error?.code === "ENOENT") fail(`${command} was not found; ${what} needs it`);
  if (result.error) fail(`${what} failed: ${result.error.message}`);
  if (result.status !== 0) fail(`${what} failed: ${command} ${args.join(" ")} (exit ${result.status ?? result.signal})`);
}

/** The version that a Bun binary reports, or undefined when it is absent or still the stub that its package ships. */
function readBunVersion(path) {
  if (!existsSync(path)) return undefined;
  const result = spawnSync(path, ["--version"], { encoding: "utf8" });
  return result.status === 0 ? result.stdout.trim() : undefined;
}

function getBun(version) {
  const home = join("build", "bun", version);
  const binary = join(home, "node_modules", ".bin", "bun");
  if (readBunVersion(binary) !== version) {
    console.error(`weir: getting Bun ${version} from the npm registry`);
    mkdirSync(home, { recursive: true });
    mustRun(
      "npm",
      ["install", "--prefix", home, "--no-save", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error", `bun@${version}`],
      "getting Bun",
    );
    mustRun(process.execPath, [join(home, "node_modules", "bun", "install.js")], "unpacking Bun");
    const found = readBunVersion(binary);
    if (found !== version) fail(`the Bun binary reports version ${found ?? "nothing"} where ${version} was expected`);
  }
  return binary;
}

/**
 * The broker's addon takes longest in a first start, and needs no Bun. `task.ts` later runs the same command, which waits for this one and
 * reports any error.
 */
function startCargoEarly() {
  const { args, environment } = describeLocalBuild("broker");
  const cargo = spawn("cargo", args, { env: { ...process.env, ...environment }, stdio: ["ignore", "ignore", "inherit"] });
  cargo.on("error", () => {});
  process.on("exit", () => cargo.kill());
}

function installDependencies(version) {
  const inputs = createHash("sha256").update(readFileSync("package.json")).update(readFileSync("bun.lock")).digest("hex");
  const stamp = join("node_modules", ".weir-installed");
  const installed = existsSync(stamp) ? readFileSync(stamp, "utf8") : "";
  const bun = join("node_modules", ".bin", "bun");
  if (installed === inputs && existsSync(bun)) return bun;
  if (process.argv[2] === "start" && !existsSync(join("build", "native"))) startCargoEarly();
  console.error("weir: installing dependencies (bun.lock)");
  mustRun(getBun(version), ["install", "--frozen-lockfile"], "installing dependencies");
  if (readBunVersion(bun) !== version) fail(`node_modules/.bin/bun is not Bun ${version}; remove node_modules and run this again`);
  writeFileSync(stamp, inputs);
  return bun;
}

/** npm hands no arguments to a "prebuild". Its title has them: "npm run build --target linux-arm64". */
function readArguments() {
  if (process.env.npm_lifecycle_event !== "prebuild") return process.argv.slice(2);
  const title = readFileSync(`/proc/${process.ppid}/cmdline`, "utf8").replaceAll("\0", " ").trim();
  const [, given = ""] = /^npm run(?:-script)? build (.+)$/.exec(title) ?? [];
  return [...process.argv.slice(2), ...given.split(" ").filter((word) => word !== "")];
}

const [major] = process.versions.node.split(".").map(Number);
if (major < 26) fail(`Node ${process.versions.node} is too old; install Node >= 26`);

const { devDependencies } = JSON.parse(readFileSync("package.json", "utf8"));
const bun = installDependencies(devDependencies.bun);
const task = spawn(bun, [join("scripts", "task.ts"), ...readArguments()], { stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => task.kill(signal));
task.on("error", (error) => fail(`cannot run Bun: ${error.message}`));
task.on("exit", (code) => process.exit(code ?? 1));
