/** The sandbox of a child process that handles untrusted input. The child calls these functions to give up its privileges for good. */
import { dlopen, FFIType, ptr, read } from "bun:ffi";
import { readdirSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { getSystemErrorName } from "node:util";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { getStatusBytes } from "./confined-process.ts";
import { tryOfferToOomKiller } from "./process-place.ts";
import { buildSystemCallFilter, getCallNumber, INSTRUCTION_BYTES, OTHER_CALLS } from "./system-call-filter.ts";

/**
 * The nice value of a sandboxed child process. When it competes with another process for a core, it gets about a tenth of that core. With
 * the value 19 it would get a seventieth, and would take many seconds to start.
 */
const LOW_NICE = 10;
const [PR_SET_PDEATHSIG, PR_SET_NAME, PR_SET_NO_NEW_PRIVS] = [1, 15, 38];
const [RLIMIT_DATA, RLIMIT_CORE] = [2, 4];
const [SIGINT, SIGKILL, SIG_IGN] = [2, 9, 1];
const ITIMER_VIRTUAL = 1;
const [SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC] = [1, 1];

const { i32, i64, u64 } = FFIType;
const libc = dlopen("libc.so.6", {
  prctl: { args: [i32, u64, u64, u64, u64], returns: i32 },
  setrlimit: { args: [i32, FFIType.ptr], returns: i32 },
  setitimer: { args: [i32, FFIType.ptr, FFIType.ptr], returns: i32 },
  signal: { args: [i32, u64], returns: u64 },
  syscall: { args: [u64, u64, u64, FFIType.ptr], returns: i64 },
  __errno_location: { args: [], returns: FFIType.ptr },
}).symbols;
const errorAddress = libc.__errno_location()!;
const readErrorName = (): string => getSystemErrorName(-read.i32(errorAddress));

/**
 * Makes this process end with its parent, and be the OOM killer's first choice. Without `keepsPriority` it also lowers its CPU priority.
 * `name` is what `top` shows.
 */
export function becomeSubordinate(name: string, keepsPriority = false): void {
  libc.prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
  // Ignore SIGINT. Ctrl-C reaches the whole process group, and the parent may need its child while it stops.
  libc.signal(SIGINT, SIG_IGN);
  const nameBytes = Buffer.from(`${name}\0`);
  libc.prctl(PR_SET_NAME, ptr(nameBytes), 0, 0, 0);
  // Disable core dumps. The limit is 1 and not 0, because with 0 the kernel would still pipe a dump to a program.
  setLimit(RLIMIT_CORE, 1);
  tryOfferToOomKiller("self");
  if (keepsPriority) return;
  const nice = Math.max(getPriority(), LOW_NICE);
  tryTo(() => {
    for (const thread of readdirSync("/proc/self/task")) tryTo(() => setPriority(Number(thread), nice));
  });
}

/**
 * Limits this process's memory and system calls. Call it when all code is loaded. Returns a sentence for each restriction that the system
 * has rejected.
 */
export function confine(memoryBytes: number): string[] {
  return [tryLimitMemory(memoryBytes), tryFilterSystemCalls()].filter((gap) => gap !== undefined);
}

/** Ends the process after `ms` of CPU time, counted over all threads from now on. Each call replaces the previous one. */
export function endAfterProcessorTime(ms: number): void {
  libc.setitimer(ITIMER_VIRTUAL, new BigInt64Array([0n, 0n, BigInt(Math.floor(ms / 1_000)), BigInt((ms % 1_000) * 1_000)]), null);
}

function tryLimitMemory(memoryBytes: number): string | undefined {
  const status = tryReadFile("/proc/self/status") ?? "";
  // RLIMIT_DATA also counts memory that is reserved but not resident, so add that amount to the limit. It is mostly for compiled code and
  // the JavaScript engine's own structures. The parent enforces the limit on the memory that is really used.
  const reservedBytes = getStatusBytes(status, "VmData") - getStatusBytes(status, "RssAnon");
  if (reservedBytes <= 0) return "The kernel does not limit its memory, because /proc does not show it.";
  return setLimit(RLIMIT_DATA, reservedBytes + memoryBytes) ? undefined : `The kernel does not limit its memory (${readErrorName()}).`;
}

function tryFilterSystemCalls(): string | undefined {
  const refused = (cause: string): string => `It can open files and sockets, because the seccomp filter was rejected (${cause}).`;
  const { arch } = process;
  if (arch !== "x64" && arch !== "arm64") return refused(arch);
  if (libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) !== 0) return refused(readErrorName());
  const filter = buildSystemCallFilter(arch, process.pid);
  // struct sock_fprog (the first 16 bytes) and the instructions that it points to share one buffer. Passing that buffer to the system call
  // keeps both from being garbage-collected.
  const program = new BigUint64Array(new ArrayBuffer(16 + filter.length));
  new Uint8Array(program.buffer).set(filter, 16);
  program.set([BigInt(filter.length / INSTRUCTION_BYTES), BigInt(ptr(program) + 16)]);
  const result = libc.syscall(getCallNumber(OTHER_CALLS.seccomp, arch), SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, program);
  if (result === 0n) return undefined;
  return refused(result < 0n ? readErrorName() : `by thread ${result}`);
}

function setLimit(resource: number, value: number): boolean {
  return libc.setrlimit(resource, new BigUint64Array([BigInt(value), BigInt(value)])) === 0;
}

function tryTo(act: () => void): void {
  try {
    act();
  } catch {
    // The call is not permitted here, or its target thread has ended. That is harmless, because the sandbox's limits do not depend on these
    // calls.
  }
}
