/**
 * Starts this program again as a child process. The child gets the executable that is running now, and the settings that are in force.
 * Neither is read from its file again. An upgrade may have replaced the executable, and operators edit the properties file long before they
 * restart a broker.
 *
 * The settings are passed on stdin, because every user of a machine can read the arguments of a process.
 */

import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { messageOf, Trouble, usage } from "../base/trouble.ts";

/** Tells `weir start` and `weir wal evacuate` to read their settings from stdin. */
export const INHERIT_FLAG = "--inherit";

const NAME_PATH = "/proc/self/comm";
/**
 * The working directory for a child process if this process's own was deleted. /proc is chosen because relative paths must still fail, and
 * nothing can be created there.
 */
const NOWHERE = "/proc";

/** Loads the serializer for the settings that a child process inherits. It is loaded lazily, because a single broker never needs it. */
const loadCodec = (): typeof import("bun:jsc") => require("bun:jsc");

interface Envelope {
  /** The parent's process name, which the child adopts. The kernel would otherwise name the child "exe", and `pidof weir` would miss it. */
  readonly processName: string | undefined;
  readonly content: unknown;
}

/**
 * Returns the command that starts the currently running executable again, even if its file was replaced or deleted. So parent and child are
 * of the same release.
 */
export function listRunningProgram(): readonly string[] {
  return Bun.isStandaloneExecutable ? ["/proc/self/exe"] : ["/proc/self/exe", join(import.meta.dir, "../main.ts")];
}

/**
 * Returns a substitute working directory for a child process if the current one was deleted, because the runtime does not start in a
 * deleted directory. Returns undefined if the current one still exists, even if it was renamed.
 */
export function findSpareDirectory(): string | undefined {
  try {
    return statSync(".").nlink > 0 ? undefined : NOWHERE;
  } catch {
    return undefined;
  }
}

export function packInheritance(content: unknown): Uint8Array {
  return loadCodec().serialize({ processName: tryReadFile(NAME_PATH)?.trim(), content } satisfies Envelope, { binaryType: "nodebuffer" });
}

/** Reads from stdin the settings that the parent process has passed. Throws the Trouble "usage" if no Weir process has started this one. */
export function readInheritance(): unknown {
  let envelope: Envelope | null = null;
  try {
    envelope = loadCodec().deserialize(readFileSync(0));
    if (envelope?.processName !== undefined) writeFileSync(NAME_PATH, envelope.processName);
  } catch {
    // Errors are ignored. The process name is only a convenience, and missing settings are reported below.
  }
  if (envelope?.content !== undefined) return envelope.content;
  throw usage(`${INHERIT_FLAG} is only for processes that Weir starts`, "use --config");
}

export interface ChildOptions<Stderr> {
  readonly inheritance: unknown;
  readonly stderr: Stderr;
  /**
   * How much memory the child process should use. Otherwise its garbage collector would let the heap grow as if the child had the whole
   * machine.
   */
  readonly memoryBytes: number;
  /** Environment variables that the child does not inherit. */
  readonly withheld?: readonly string[];
  readonly ipc?: (message: never) => void;
}

/**
 * Returns the environment for a child process, with the memory size that its garbage collector should assume. If this process was itself
 * given a lower value, the child gets that one.
 */
export function describeHeap(memoryBytes: number, environment: Readonly<Record<string, string | undefined>>) {
  const ownBytes = Number(environment.BUN_JSC_forceRAMSize) || Number.POSITIVE_INFINITY;
  return { ...environment, BUN_JSC_forceRAMSize: `${Math.floor(Math.min(memoryBytes, ownBytes))}` };
}

/**
 * Starts this program as a child process with `args`. The child writes to the stdout of this process. Throws Trouble "process-not-started".
 */
export function spawnOwnProgram<Stderr extends "pipe" | "inherit">(
  args: readonly string[],
  { inheritance, stderr, ipc, memoryBytes, withheld = [] }: ChildOptions<Stderr>,
): Subprocess<Uint8Array, "inherit", Stderr> {
  const cwd = findSpareDirectory();
  const stdin = packInheritance(inheritance);
  const inherited = Object.entries(readProcessEnvironment()).filter(([name]) => !withheld.includes(name));
  try {
    return Bun.spawn([...listRunningProgram(), ...args, INHERIT_FLAG], {
      argv0: process.argv0,
      stdio: [stdin, "inherit", stderr],
      env: describeHeap(memoryBytes, Object.fromEntries(inherited)),
      ...(cwd === undefined ? {} : { cwd }),
      ...(ipc === undefined ? {} : { ipc: (message: unknown) => ipc(message as never) }),
    });
  } catch (cause) {
    throw new Trouble({
      code: "process-not-started",
      message: `a child process cannot be started: ${messageOf(cause)}`,
      remedy: "check the limits of processes, open files and memory, and that this user may still run the executable",
      retryable: true,
      cause,
    });
  }
}
