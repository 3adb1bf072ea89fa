/**
 * Moves a child process to Linux's scheduling class SCHED_IDLE. Any other thread that wakes up then takes the core at once. If the child
 * only had a high nice value, that thread might wait for milliseconds.
 */
import { dlopen, FFIType } from "bun:ffi";
import { readdirSync } from "node:fs";

const SCHED_IDLE = 5;

const libc = dlopen("libc.so.6", { sched_setscheduler: { args: [FFIType.i32, FFIType.i32, FFIType.ptr], returns: FFIType.i32 } }).symbols;

/**
 * Moves all threads of a child process to the scheduling class SCHED_IDLE. Returns false if no thread could be moved. Without privileges
 * this cannot be undone.
 */
export function moveToIdleClass(processId: number): boolean {
  try {
    const move = (thread: string): number => libc.sched_setscheduler(Number(thread), SCHED_IDLE, new Int32Array(1));
    return readdirSync(`/proc/${processId}/task`).map(move).includes(0);
  } catch {
    // The process has ended, or /proc does not show it.
    return false;
  }
}
