/**
 * The child processes that evacuate dead brokers (`weir wal evacuate`). One of them may stand by: it has read the metadata log and waits for a node id, so that a
 * takeover waits neither for the start of a process nor for a log of any size. Each process evacuates once. All of them end with their parent.
 *
 * Neighbours: `standby.ts` is the child's side; `peer-watch.ts` says when one is needed.
 */
import type { Subprocess } from "bun";
import type { Clock } from "../base/clock.ts";
import { listOwnProgram, readProcess, tryRaisePriority } from "./process-place.ts";

/** From the broker that has started the process. */
export type StandbyOrder = { readonly kind: "follow"; readonly slot: number } | { readonly kind: "evacuate"; readonly nodeId: number };

/** What `weir wal evacuate` sends to the broker that started it. */
export interface EvacuationNews {
  readonly slot: number;
}

interface Child {
  readonly process: Subprocess;
  onSlot: ((slot: number) => void) | undefined;
  toldSlot: number;
}

/** Each time costs three requests to the object store beside those for the slots. */
const FOLLOW_EVERY_MS = 1_000;
/** After one that stood by has ended by itself, or could not be started. */
const RESTART_PAUSE_MS = 30_000;

export class EvacuatorProcesses {
  readonly #configArguments: readonly string[];
  readonly #clock: Pick<Clock, "monotonicMs">;
  #standby: Child | undefined;
  #nextStepMs = 0;

  /** `configArguments`: `--config` and `--override` of this process, because the child belongs to the same cluster. */
  constructor(configArguments: readonly string[], clock: Pick<Clock, "monotonicMs">) {
    this.#configArguments = configArguments;
    this.#clock = clock;
  }

  /** As in `Neighbours`. */
  standBy(slot: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextStepMs || slot === this.#standby?.toldSlot) return;
    this.#standby ??= this.#tryStartStandby();
    const isTold = this.#tell({ kind: "follow", slot });
    if (this.#standby !== undefined) this.#standby.toldSlot = slot;
    this.#nextStepMs = nowMs + (isTold ? FOLLOW_EVERY_MS : RESTART_PAUSE_MS);
  }

  dismiss(): void {
    this.#standby?.process.kill("SIGKILL");
    this.#standby = undefined;
  }

  evacuate(nodeId: number, onSlot?: (slot: number) => void): Promise<number> {
    this.#tell({ kind: "evacuate", nodeId });
    const child = this.#standby ?? this.#start(["--node", String(nodeId)]);
    this.#standby = undefined;
    child.onSlot = onSlot;
    tryRaisePriority(child.process.pid);
    return child.process.exited;
  }

  /** False: none stands by any more. One that is stopped (SIGSTOP) would hold up a takeover for good. */
  #tell(order: StandbyOrder): boolean {
    const child = this.#standby?.process;
    if (child === undefined) return false;
    try {
      if (!/[TtZX]/.test(readProcess(child.pid)?.state ?? "")) {
        child.send(order);
        return true;
      }
    } catch {
      // It has ended.
    }
    this.dismiss();
    return false;
  }

  #tryStartStandby(): Child | undefined {
    try {
      return this.#start(["--standby"]);
    } catch {
      // No memory, or the executable is being replaced: the broker serves without one.
      return undefined;
    }
  }

  #start(flags: readonly string[]): Child {
    const process = Bun.spawn([...listOwnProgram(), "wal", "evacuate", ...flags, ...this.#configArguments], {
      stdio: ["ignore", "inherit", "inherit"],
      ipc: (message: EvacuationNews) => child.onSlot?.(message.slot),
    });
    const child: Child = { process, onSlot: undefined, toldSlot: -1 };
    return child;
  }
}
