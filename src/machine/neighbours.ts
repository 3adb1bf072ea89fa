/** The processes of other brokers on this machine. They are inspected through /proc, and killed by process id. */
import { isWalReachable } from "../config/wal-kinds.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import { PROCESS_SPACE, readMachineId, readProcess, readSwitchCount } from "./process-place.ts";

/**
 * The state of another broker's process. "stopped" means suspended, as by SIGSTOP. "unknown" means that the process is on another machine
 * or in another container, or that the system does not report it. Then only the lock on its WAL shows whether it is alive.
 */
export type ProcessCondition = "running" | "stopped" | "gone" | "unknown";

export interface Neighbours {
  /** Returns whether the WAL of the broker `member` can be opened from this machine. */
  isNear(member: MemberInfo): boolean;
  readCondition(member: MemberInfo): ProcessCondition;
  /** Returns the context switch count of a stopped process. It changes if the process has run since the last call. */
  countSwitches(member: MemberInfo): number;
  /** Kills the process only if it is stopped (SIGSTOP, a debugger). */
  kill(member: MemberInfo): void;
}

export class SystemNeighbours implements Neighbours {
  readonly #machineId = readMachineId();

  isNear(member: MemberInfo): boolean {
    return member.machineId !== "" && isWalReachable(member, this.#machineId);
  }

  readCondition(member: MemberInfo): ProcessCondition {
    const { processId, processStart } = member;
    const isHere = member.machineId !== "" && member.machineId === this.#machineId;
    if (!isHere || PROCESS_SPACE === "" || !processStart.endsWith(PROCESS_SPACE)) return "unknown";
    const found = readProcess(processId);
    if (found === undefined || found.start !== processStart || "ZX".includes(found.state)) return "gone";
    return found.state === "T" || found.state === "t" ? "stopped" : "running";
  }

  countSwitches({ processId }: MemberInfo): number {
    return readSwitchCount(processId);
  }

  kill(member: MemberInfo): void {
    if (this.readCondition(member) !== "stopped") return;
    try {
      process.kill(member.processId, "SIGKILL");
    } catch {
      // The process has ended meanwhile, or belongs to another user. Ignoring the error is safe, because a failover cannot proceed without
      // the lock on that broker's WAL.
    }
  }
}
