/** Processes of other brokers on this machine: looked at through /proc, ended by process id, and evacuated by a child process. */
import { isWalReachable } from "../config/wal-kinds.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import type { EvacuatorProcesses } from "./evacuator-process.ts";
import { describeThisProcess, PROCESS_SPACE, readProcess, readSwitchCount } from "./process-place.ts";

/** "unknown": of another machine or container, or the system does not tell. Then only the lock of its WAL says whether it lives. */
export type ProcessCondition = "running" | "stopped" | "gone" | "unknown";

export interface Neighbours {
  /** Whether its WAL can be reached from here. */
  isNear(member: MemberInfo): boolean;
  look(member: MemberInfo): ProcessCondition;
  /** Of a process that is stopped: another number when it has run since the last call. */
  countSwitches(member: MemberInfo): number;
  /** Ends a process that is stopped (SIGSTOP, a debugger), as `look` has just found it. */
  kill(member: MemberInfo): void;
  /** Runs `weir wal evacuate` for a broker. Resolves with its exit code. `onSlot` is told of slots that it has written to the metadata log. */
  evacuate(nodeId: number, onSlot?: (slot: number) => void): Promise<number>;
  /** Keeps a process ready for the next `evacuate`, which reads the metadata log up to `slot`. Called again and again. undefined: none is needed. */
  standBy(slot: number | undefined): void;
}

/** Exit code of `weir wal evacuate`: the broker lives (EX_TEMPFAIL). */
export const WAL_IN_USE_EXIT_CODE = 75;

export class SystemNeighbours implements Neighbours {
  private readonly own = describeThisProcess({ kind: "memory" });
  private readonly evacuators: EvacuatorProcesses;

  constructor(evacuators: EvacuatorProcesses) {
    this.evacuators = evacuators;
  }

  isNear(member: MemberInfo): boolean {
    return member.machineId !== "" && isWalReachable(member, this.own.machineId);
  }

  look(member: MemberInfo): ProcessCondition {
    const { processId, processStart } = member;
    if (!this.isNear(member) || PROCESS_SPACE === "" || !processStart.endsWith(PROCESS_SPACE)) return "unknown";
    const found = readProcess(processId);
    if (found === undefined || found.start !== processStart || "ZX".includes(found.state)) return "gone";
    return found.state === "T" || found.state === "t" ? "stopped" : "running";
  }

  countSwitches({ processId }: MemberInfo): number {
    return readSwitchCount(processId);
  }

  kill(member: MemberInfo): void {
    if (this.look(member) !== "stopped") return;
    try {
      process.kill(member.processId, "SIGKILL");
    } catch {
      // Gone meanwhile, or not ours to end: the lock of its WAL decides what happens next.
    }
  }

  evacuate(nodeId: number, onSlot?: (slot: number) => void): Promise<number> {
    return this.evacuators.evacuate(nodeId, onSlot);
  }

  standBy(slot: number | undefined): void {
    if (slot === undefined) this.evacuators.dismiss();
    else this.evacuators.standBy(slot);
  }
}
