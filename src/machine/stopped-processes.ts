/**
 * Measures for how long the processes of other brokers have been stopped without a break. One check does not tell, because a process
 * under strace, a profiler or cpulimit is stopped most of the time, and still serves.
 */
import type { Clock } from "../base/clock.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import type { Neighbours } from "./neighbours.ts";

interface Stop {
  readonly processId: number;
  readonly switchCount: number;
  readonly sinceMs: number;
}

export class StoppedProcesses {
  readonly #neighbours: Neighbours;
  readonly #clock: Clock;
  /** The brokers whose processes are currently stopped, by node id. */
  readonly #stops = new Map<number, Stop>();

  constructor(neighbours: Neighbours, clock: Clock) {
    this.#neighbours = neighbours;
    this.#clock = clock;
  }

  /**
   * Records whether a broker's process is stopped, and since when. `member` is undefined if the broker responds, or if nothing is known
   * about its process.
   */
  check(nodeId: number, member: MemberInfo | undefined): void {
    if (member === undefined || this.#neighbours.readCondition(member) !== "stopped") {
      this.#stops.delete(nodeId);
      return;
    }
    const { processId } = member;
    const switchCount = this.#neighbours.countSwitches(member);
    const known = this.#stops.get(nodeId);
    if (known?.processId === processId && known.switchCount === switchCount) return;
    this.#stops.set(nodeId, { processId, switchCount, sinceMs: this.#clock.monotonicMs() });
  }

  /** Returns for how long the broker's process has been stopped without a break, or 0 if it was not stopped at the last check. */
  getStoppedMs(nodeId: number): number {
    const stop = this.#stops.get(nodeId);
    return stop === undefined ? 0 : this.#clock.monotonicMs() - stop.sinceMs;
  }
}
