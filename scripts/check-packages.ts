/**
 * Starts the executable of each package in a folder, and writes and reads a record with it. QEMU's user mode runs those for arm64 on x64.
 *
 *   bun scripts/check-packages.ts FOLDER
 */
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { installQemu, QEMU } from "../test/support/qemu-arm64.ts";
import { TemporaryFolder } from "../test/support/temporary.ts";
import { mustRunTool } from "../test/support/tools.ts";
import { WeirProcess } from "../test/support/weir-process.ts";
import { runMain, ScriptFailure } from "./lib/process.ts";

/** An emulated start takes minutes on a busy machine. */
const TIMEOUT_MS = 20 * 60_000;
const PACKAGE_NAME = /^weir[-_].+(?:\.bin|\.tar\.gz|\.deb)$/;

/** Returns the path of the executable. */
async function unpack(file: string, folder: string): Promise<string> {
  if (file.endsWith(".bin")) return file;
  const isDeb = file.endsWith(".deb");
  await mustRunTool(isDeb ? ["dpkg-deb", "-x", file, folder] : ["tar", "-xzf", file, "--strip-components=1", "-C", folder]);
  return join(folder, isDeb ? "usr/bin/weir" : "weir");
}

/** Returns the words before the executable in a command line. */
async function findEmulator(name: string): Promise<readonly string[]> {
  if (name.includes("arm64") === (process.arch === "arm64")) return [];
  if (process.arch === "arm64") throw new ScriptFailure(`${name} cannot be started on arm64; check the packages on x64`);
  await installQemu(TIMEOUT_MS);
  return QEMU;
}

async function checkPackage(folder: string, name: string): Promise<void> {
  using files = new TemporaryFolder("package");
  using data = new TemporaryFolder("package-data");
  const [executable, wrapper] = [await unpack(join(folder, name), files.path), await findEmulator(name)];
  await using weir = await WeirProcess.start({ folder: data.path, executable, wrapper, readyTimeoutMs: TIMEOUT_MS });
  const ask = (args: readonly string[], stdin = ""): Promise<string> =>
    mustRunTool([...wrapper, executable, ...args, "--bootstrap-server", weir.bootstrap], { stdin, timeoutMs: TIMEOUT_MS });
  await ask(["produce", "greetings"], "one\n");
  const read = await ask(["consume", "greetings", "--from", "beginning", "--until-end"]);
  if (read !== "one\n") throw new ScriptFailure(`${name} has returned ${JSON.stringify(read)} for the record "one"`);
  console.log(`${name} has served a record`);
}

await runMain(async () => {
  const [folder, ...more] = process.argv.slice(2);
  if (folder === undefined || more.length > 0) throw new ScriptFailure("usage: bun scripts/check-packages.ts FOLDER");
  const names = readdirSync(folder).filter((name) => PACKAGE_NAME.test(name));
  if (names.length === 0) throw new ScriptFailure(`${folder} has no package`);
  for (const name of names.sort()) await checkPackage(resolve(folder), name);
  return 0;
});
