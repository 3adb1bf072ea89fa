/**
 * Fences a broker on this machine by making sure that its process has ended, which releases the lock on its WAL. A running process is left
 * alone. A process that stays suspended (SIGSTOP) is killed. If the process is not visible, for example in another container, only the lock
 * shows whether it has ended.
 */
import type { Clock } from "../base/clock.ts";
import type { Trouble } from "../base/trouble.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { Fencer, FenceVerdict } from "./fencer.ts";
import type { Neighbours } from "./neighbours.ts";
import { findRemoteWalTrouble } from "./network-file-system.ts";
import { StoppedProcesses } from "./stopped-processes.ts";

export interface ProcessFencerOptions {
  readonly neighbours: Neighbours;
  /** Finds the WALs of brokers that ran on this machine before its last reboot (`broker/search/rebooted-wals.ts`). */
  readonly rebooted: { search(nodeId: number, member: MemberInfo): void; getPlace(member: MemberInfo): string | undefined };
  readonly findNetworkFileSystem: (path: string) => Promise<string | undefined>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The process of an unresponsive broker is killed once it has been suspended (SIGSTOP) for this long. */
const STOPPED_MS = 1_500;

export class ProcessFencer implements Fencer {
  readonly #options: ProcessFencerOptions;
  readonly #stopped: StoppedProcesses;

  constructor(options: ProcessFencerOptions) {
    this.#options = options;
    this.#stopped = new StoppedProcesses(options.neighbours, options.clock);
  }

  canReach(member: MemberInfo): boolean {
    return this.#options.neighbours.isNear(member) || this.getFoundPlace(member) !== undefined;
  }

  getFoundPlace(member: MemberInfo): string | undefined {
    return this.#options.rebooted.getPlace(member);
  }

  isGone(member: MemberInfo): boolean {
    return this.#options.neighbours.readCondition(member) === "gone";
  }

  watch(nodeId: number, member: MemberInfo | undefined): void {
    this.#stopped.check(nodeId, member);
    if (member !== undefined) this.#options.rebooted.search(nodeId, member);
  }

  assess(nodeId: number, member: MemberInfo): FenceVerdict {
    const condition = this.#options.neighbours.readCondition(member);
    if (condition === "running") return "alive";
    return condition === "stopped" && this.#stopped.getStoppedMs(nodeId) < STOPPED_MS ? "undecided" : "fenceable";
  }

  async fence(nodeId: number, member: MemberInfo, signal: AbortSignal): Promise<Trouble | undefined> {
    const { neighbours, logger } = this.#options;
    const isStopped = neighbours.readCondition(member) === "stopped";
    const refusal = await findRemoteWalTrouble(nodeId, member, this.#options);
    if (refusal !== undefined || !isStopped || signal.aborted) return refusal;
    const message = `broker ${nodeId} is suspended and does not respond, so its process is killed to allow a failover`;
    logger.warn("peer.killed", message, { peer: nodeId, processId: member.processId });
    neighbours.kill(member);
    return undefined;
  }
}
