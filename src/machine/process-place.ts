/**
 * Describes a broker's process and WAL, so that other processes on this machine can identify them. A field stays empty if the operating
 * system does not report it.
 */

import { readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { resolve } from "node:path";
import { tryReadFile } from "../base/system/try-read-file.ts";
import type { WalConfig } from "../config/config.ts";
import { getWalKind } from "../config/wal-kinds.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";

/** The part of a broker's registration that identifies its machine, its WAL's location and its process. */
export type ProcessPlace = Pick<MemberInfo, "machineId" | "walPlace" | "processId" | "processStart">;

/**
 * The file with the kernel's boot id, which Weir uses to identify a machine. It changes with each boot, and all containers of a machine
 * share it.
 */
const BOOT_ID_PATH = "/proc/sys/kernel/random/boot_id";

const URGENT_NICE = -10;

/** The PID namespace of this process. In another container, the same process id means another process. */
export const PROCESS_SPACE = readSpace();

export function describeThisProcess(wal: WalConfig): ProcessPlace {
  return {
    machineId: readMachineId(),
    walPlace: getWalKind(wal).describe(resolve),
    processId: process.pid,
    processStart: readProcess(process.pid)?.start ?? "",
  };
}

/** Returns the kernel's boot id, which identifies this machine until its next reboot. It is empty if the system does not report it. */
export function readMachineId(): string {
  return tryReadFile(BOOT_ID_PATH)?.trim() ?? "";
}

export interface ProcessState {
  /** The process's start time and PID namespace, which distinguish it from a later process with the same id. */
  readonly start: string;
  /** One letter, as `ps` shows it: T is stopped. */
  readonly state: string;
}

/** Returns undefined if there is no such process. */
export function readProcess(processId: number): ProcessState | undefined {
  const text = tryReadFile(`/proc/${processId}/stat`);
  if (text === undefined) return undefined;
  // Split the fields after the last ")", because the second field is the program's name, which may contain spaces and parentheses.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const [state, startTime] = [fields[0], fields[19]];
  return state === undefined || startTime === undefined ? undefined : { state, start: `${startTime} ${PROCESS_SPACE}` };
}

/**
 * Returns how many voluntary context switches the process's main thread has made. The number rises each time the process is stopped.
 * Returns 0 if the system does not report it.
 */
export function readSwitchCount(processId: number): number {
  return Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(tryReadFile(`/proc/${processId}/status`) ?? "")?.[1] ?? 0);
}

/** Raises the CPU priority of all threads of a process, if the system allows that (as root, or with `LimitNICE` of systemd). */
export function tryRaisePriority(processId: number): void {
  try {
    if (getPriority(processId) <= URGENT_NICE) return;
    for (const thread of readdirSync(`/proc/${processId}/task`)) setPriority(Number(thread), URGENT_NICE);
  } catch {
    // Raising the priority is not permitted, or the process has ended. That is harmless, because its work only takes longer.
  }
}

/** Makes the kernel end this process first when memory runs out. It would otherwise end the largest one, which is the broker. */
export function tryOfferToOomKiller(processId: number | "self"): void {
  try {
    writeFileSync(`/proc/${processId}/oom_score_adj`, "1000");
  } catch {
    // The process has ended, or /proc is read-only.
  }
}

function readSpace(): string {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return "";
  }
}
