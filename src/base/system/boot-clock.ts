/**
 * Linux's CLOCK_BOOTTIME. It never goes back, and it counts the time in which the machine was suspended. The runtime offers only
 * CLOCK_MONOTONIC, which does not count that time. The call needs no system call (vDSO) and allocates nothing.
 */
import { dlopen, FFIType, ptr } from "bun:ffi";

const CLOCK_THREAD_CPUTIME_ID = 3;
const CLOCK_BOOTTIME = 7;

const { clock_gettime: getTime } = dlopen("libc.so.6", {
  clock_gettime: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 },
}).symbols;

/** struct timespec: seconds and nanoseconds as two little-endian 64-bit numbers. Both fit into their lower halves. */
const time = new Uint32Array(new ArrayBuffer(16));
const timeAddress = ptr(time);

/** Milliseconds since the machine was started, with a fraction. */
export function readBootMs(): number {
  getTime(CLOCK_BOOTTIME, timeAddress);
  return time[0]! * 1_000 + time[2]! / 1_000_000;
}

/** Returns the milliseconds of CPU time that the calling thread has used. Unlike `readBootMs`, it needs a system call. */
export function readThreadCpuMs(): number {
  getTime(CLOCK_THREAD_CPUTIME_ID, timeAddress);
  return time[0]! * 1_000 + time[2]! / 1_000_000;
}
