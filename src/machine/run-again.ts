/**
 * Restarts this program within the same process, by `execv`. The process id stays the same, so a supervisor notices nothing.
 *
 * SIGTERM and SIGINT stay blocked until the new program has installed its handlers. Otherwise SIGTERM would kill it, or be lost if it is
 * process 1 of a container. That is why the C library is used: the runtime's own `execve` unblocks signals.
 */
import { dlopen, FFIType, ptr } from "bun:ffi";
import { writeSync } from "node:fs";
import { constants } from "node:os";
import { tryCreateMemoryFile } from "./memory-file.ts";
import { findSpareDirectory, INHERIT_FLAG, listRunningProgram, packInheritance } from "./own-program.ts";

const STOP_SIGNALS = [constants.signals.SIGTERM, constants.signals.SIGINT];
const SIG_DFL = 0;
const STDIN = 0;
/** The number of the system call close_range, which is the same on x64 and arm64. Older C libraries have no function for it. */
const SYS_CLOSE_RANGE = 436;
const CLOSE_RANGE_CLOEXEC = 4;
const FIRST_OWN_DESCRIPTOR = 3;
const LAST_DESCRIPTOR = 0xffff_ffff;

function openLibc() {
  return dlopen("libc.so.6", {
    sighold: { args: [FFIType.i32], returns: FFIType.i32 },
    sigrelse: { args: [FFIType.i32], returns: FFIType.i32 },
    signal: { args: [FFIType.i32, FFIType.u64], returns: FFIType.u64 },
    syscall: { args: [FFIType.u64, FFIType.u64, FFIType.u64, FFIType.u64], returns: FFIType.i64 },
    dup2: { args: [FFIType.i32, FFIType.i32], returns: FFIType.i32 },
    setenv: { args: [FFIType.ptr, FFIType.ptr, FFIType.i32], returns: FFIType.i32 },
    execv: { args: [FFIType.ptr, FFIType.ptr], returns: FFIType.i32 },
  }).symbols;
}

/**
 * Prepares to restart this program within the same process, and returns the function that restarts it. That function returns only if it
 * fails. Call it at the start of an event-loop iteration, because the restart loses any signal that the runtime has caught but not yet
 * dispatched.
 */
export function prepareToRunAgain(args: readonly string[], inheritance: unknown): () => void {
  const libc = openLibc();
  if (!trySetStdin(libc, packInheritance(inheritance))) return () => {};
  const [path, ...script] = listRunningProgram();
  const execute = prepareExecv(libc, path!, [process.argv0, ...script, ...args, INHERIT_FLAG]);
  return () => {
    const directory = findSpareDirectory();
    if (directory !== undefined) process.chdir(directory);
    for (const signal of STOP_SIGNALS) {
      libc.sighold(signal);
      // Also restore the signal's default action. The old program's other threads do not block the signal. With a handler installed, one of
      // them could consume it before `execv` ends them.
      libc.signal(signal, SIG_DFL);
    }
    libc.syscall(SYS_CLOSE_RANGE, FIRST_OWN_DESCRIPTOR, LAST_DESCRIPTOR, CLOSE_RANGE_CLOEXEC);
    execute();
  };
}

/**
 * Restarts a program that has only just begun, with the same arguments and these further environment variables. It returns if that fails,
 * as under an emulator. The program is named by its path, because the kernel would name the process "exe" after /proc/self/exe.
 */
export function tryRunAgainWith(variables: Readonly<Record<string, string>>): void {
  const libc = openLibc();
  for (const [name, value] of Object.entries(variables)) libc.setenv(Buffer.from(`${name}\0`), Buffer.from(`${value}\0`), 1);
  prepareExecv(libc, process.execPath, [process.argv0, ...process.argv.slice(2)])();
}

function prepareExecv(libc: ReturnType<typeof openLibc>, path: string, words: readonly string[]): () => void {
  // The path and all arguments are C strings in one buffer, which the `execv` call keeps alive. The path comes first.
  const text = Buffer.from([path, ...words].map((word) => `${word}\0`).join(""));
  const pointers = new BigUint64Array(words.length + 1);
  for (let index = 0, at = text.indexOf(0) + 1; index < words.length; at = text.indexOf(0, at) + 1)
    pointers[index++] = BigInt(ptr(text, at));
  return () => void libc.execv(text, pointers);
}

function trySetStdin(libc: ReturnType<typeof openLibc>, bytes: Uint8Array): boolean {
  const descriptor = tryCreateMemoryFile("weir-settings", { survivesExec: true });
  if (descriptor === undefined) return false;
  try {
    // Write at an explicit position, which leaves the file's offset at 0. The new program then reads the settings from the beginning.
    return writeSync(descriptor, bytes, 0, bytes.length, 0) === bytes.length && libc.dup2(descriptor, STDIN) === STDIN;
  } catch {
    return false;
  }
}

/** Unblocks the stop signals. The new program calls this once it has installed its handlers. */
export function releaseSignals(): void {
  const libc = openLibc();
  for (const signal of STOP_SIGNALS) libc.sigrelse(signal);
}
