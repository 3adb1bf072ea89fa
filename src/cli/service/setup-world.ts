/** Gives `weir wal setup` access to real programs, files and the terminal. Tests replace this with fakes. */
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf, nonRetryable } from "../../base/trouble.ts";
import { confirm, isInteractive } from "../confirm.ts";
import { makeWalCommandWorld } from "../offline/wal-worlds.ts";
import { writeLine } from "../terminal.ts";
import type { SetupWorld } from "./volume-setup.ts";

const COMMAND_TIMEOUT_MS = 180_000;
/** The exit code for a missing program, as a shell reports it. */
const NOT_FOUND = 127;

export function makeSetupWorld(isConfirmed: boolean): SetupWorld {
  return {
    ...makeWalCommandWorld(),
    isRoot: process.geteuid?.() === 0,
    run,
    readFile: (path) => withFile(path, () => (existsSync(path) ? readFileSync(path, "utf8") : undefined)),
    writeFile: (path, text) =>
      withFile(path, () => {
        mkdirSync(dirname(path), { recursive: true });
        writeFileSync(`${path}.new`, text, { flush: true });
        chmodSync(`${path}.new`, 0o644);
        renameSync(`${path}.new`, path);
      }),
    print: (line) => writeLine(1, line),
    confirm: async (question) => isConfirmed || !isInteractive() || confirm(question),
  };
}

async function run(command: readonly string[]): ReturnType<SetupWorld["run"]> {
  try {
    const child = Bun.spawn([...command], { stdio: ["ignore", "pipe", "pipe"], timeout: COMMAND_TIMEOUT_MS });
    const [exitCode, stdout, stderr] = await Promise.all([
      child.exited,
      new Response(child.stdout).text(),
      new Response(child.stderr).text(),
    ]);
    return { exitCode, stdout, stderr };
  } catch (error) {
    return { exitCode: NOT_FOUND, stdout: "", stderr: messageOf(error) };
  }
}

function withFile<Value>(path: string, work: () => Value): Value {
  try {
    return work();
  } catch (error) {
    throw nonRetryable("setup-failed", `${path} cannot be replaced: ${messageOf(error)}`, "correct that, and repeat the command");
  }
}
