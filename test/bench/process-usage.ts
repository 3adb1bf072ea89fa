/** What processes have used, from /proc: CPU time of all threads, and resident memory. */
import { dlopen } from "bun:ffi";
import { readFileSync, writeFileSync } from "node:fs";

/** USER_HZ, which Linux fixes at 100 for what it tells programs. */
const TICKS_PER_SECOND = 100;

const libc = dlopen("libc.so.6", { clock_gettime: { args: ["i32", "ptr"], returns: "i32" } });

/** User and system seconds of all threads that the process has and had. Its CPU clock counts nanoseconds, and /proc only ticks. */
export function readCpuSeconds(pid: number): number {
  const time = new BigInt64Array(2);
  // The id that clock_getcpuclockid(3) gives.
  if (libc.symbols.clock_gettime((~pid << 3) | 2, time) !== 0) throw new Error(`no CPU time for process ${pid}`);
  return Number(time[0]) + Number(time[1]) / 1e9;
}

/** Busy seconds of all processors since boot: everything but idle and waiting for IO. */
export function readMachineBusySeconds(): number {
  const [, user, nice, system, , , irq, softIrq] = (readFileSync("/proc/stat", "utf8").split("\n")[0] ?? "").split(/\s+/).map(Number);
  return ((user ?? 0) + (nice ?? 0) + (system ?? 0) + (irq ?? 0) + (softIrq ?? 0)) / TICKS_PER_SECOND;
}

/** Seconds that a hypervisor gave to other machines while this one had work, all processors. */
export function readStolenSeconds(): number {
  return Number((readFileSync("/proc/stat", "utf8").split("\n")[0] ?? "").split(/\s+/)[8] ?? 0) / TICKS_PER_SECOND;
}

function readStatusBytes(pid: number, field: "VmRSS" | "VmHWM"): number {
  const kib = new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  if (kib === undefined) throw new Error(`no ${field} for process ${pid}`);
  return Number(kib) * 1024;
}

export const readResidentBytes = (pid: number): number => readStatusBytes(pid, "VmRSS");

/** Highest resident memory since the process began, or since `resetPeakResident`. */
export const readPeakResidentBytes = (pid: number): number => readStatusBytes(pid, "VmHWM");

export function resetPeakResident(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
}
