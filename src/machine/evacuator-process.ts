/**
 * Manages the child processes that recover a failed broker's WAL and reassign its partitions (`weir wal evacuate`). One child may be
 * started in advance, as a standby. It reads the metadata log, and waits to be told which broker has failed. A failover then need not wait
 * for a process to start or to read a long log. Each child performs one recovery, and all children exit with their parent.
 *
 * Neighbours: `recovery/standby.ts` runs in the child, and `cluster/takeover/standby-manager.ts` decides when a standby is needed.
 */
import type { Subprocess } from "bun";
import { type Backoff, longestPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import type { TroubleReport } from "../base/trouble.ts";
import type { Logger, LogLevel } from "../telemetry/telemetry.ts";
import { COLLECTOR_VARIABLES } from "./collector-options.ts";
import type { EvacuationOrder } from "./evacuation-order.ts";
import { spawnOwnProgram } from "./own-program.ts";
import { readProcess, tryOfferToOomKiller, tryRaisePriority } from "./process-place.ts";
import { type SharedMemory, shareMemoryWith } from "./shared-memory.ts";

/**
 * The memory size that the recovery process's garbage collector is told to assume. It is a hint, and not a limit. The process shares the
 * machine's memory with a running broker. If it assumed all of that memory, its uncollected garbage could get it killed in every attempt.
 */
const HEAP_HINT_BYTES = 256 * 1024 * 1024;

export interface Evacuators {
  /** Runs `weir wal evacuate` for a broker, and resolves with its exit code. `signal` kills it. Rejects with Trouble "process-not-started". */
  evacuate(order: EvacuationOrder, parent?: EvacuationParent, signal?: AbortSignal): Promise<number>;
  /**
   * Keeps an idle WAL recovery process (the standby) running, and has it read the metadata log up to entry `slot`. If `slot` is undefined,
   * the standby is stopped. This broker calls the method whenever it checks the health of the other brokers.
   */
  standBy(slot: number | undefined): void;
  /** True if this broker wants an idle recovery process (the standby), and that process keeps failing. */
  readonly isStandbyFailing?: boolean;
}

/** The callbacks through which a broker serves its child process that recovers a failed broker's WAL. */
export interface EvacuationParent {
  onNews(news: EvacuationNews): void;
  onStatus(status: EvacuationStatus): void;
  /** Forwards a request of the child process to the controller, and resolves with the response. This module does not inspect either. */
  relay(request: never): Promise<unknown>;
}

/** The exit code of `weir wal evacuate` if the supposedly failed broker is alive (EX_TEMPFAIL). */
export const WAL_IN_USE_EXIT_CODE = 75;

/** A message from a broker to its child process that recovers a failed broker's WAL. */
export type StandbyOrder =
  | { readonly kind: "follow"; readonly slot: number }
  | { readonly kind: "evacuate"; readonly order: EvacuationOrder; readonly logLevel: LogLevel | undefined }
  | { readonly kind: "answer"; readonly id: number; readonly answer: unknown };

/** A message from a WAL recovery process to its parent broker. */
export type ChildMessage =
  | { readonly kind: "news"; readonly news: EvacuationNews }
  | { readonly kind: "status"; readonly status: EvacuationStatus }
  | { readonly kind: "relay"; readonly id: number; readonly request: unknown };

/** The recovery of a mirrored WAL has found one of the WAL's two copies, and is waiting for the missing one. */
export interface SideWait {
  readonly missing: "device" | "replica";
  /** Whether the last write in the available copy of the WAL is incomplete or damaged. */
  readonly isTorn: boolean;
  readonly leftMs: number;
}

/** Why the recovery of a failed broker's WAL does not advance. It is only shown to operators. */
export type EvacuationStatus =
  | { readonly kind: "side-wait"; readonly wait: SideWait }
  | { readonly kind: "side-wait-over" }
  | { readonly kind: "trouble"; readonly trouble: TroubleReport };

/** A new entry (slot) of the metadata log, which the WAL recovery process reports to its parent broker. */
export interface EvacuationNews {
  readonly slot: number;
  /** The entry's bytes as they are stored in the metadata log. If they are absent, the entry must be read from the log. */
  readonly bytes?: Uint8Array;
  /** The broker epoch under which the recovery process has registered in the failed broker's name. */
  readonly attemptEpoch?: number | undefined;
}

interface Child {
  readonly process: Subprocess;
  parent: EvacuationParent | undefined;
  toldSlot: number;
  readonly startedMs: number;
}

/**
 * The minimum interval at which the idle recovery process (the standby) catches up with the metadata log. Each time costs three object
 * store requests besides those for the log's entries.
 */
const FOLLOW_EVERY_MS = 1_000;
/** The backoff for restarting the idle recovery process (the standby) after it has exited by itself or failed to start. */
const RESTART: Backoff = { firstPauseMs: 1_000, maxPauseMs: 30_000 };
/** The failure count of the idle recovery process (the standby) is reset after this long without a failure. */
const STEADY_MS = 300_000;
/**
 * The idle recovery process (the standby) counts as failing after it has failed `failures` times. That ends once it has run for
 * `untilRunMs`.
 */
const FAILING = { failures: 3, untilRunMs: 10_000 };

export class EvacuatorProcesses implements Evacuators {
  readonly #getInheritance: () => unknown;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #logger: Pick<Logger, "level">;
  readonly #memory: SharedMemory | undefined;
  #standby: Child | undefined;
  #nextStepMs = 0;
  #failures = { count: 0, lastMs: 0 };
  #isFailing = false;

  /**
   * `getInheritance` returns this process's settings, which a child process needs to join the same cluster. A child uses the log level that
   * `logger` has when the child begins to recover a WAL.
   */
  constructor(getInheritance: () => unknown, clock: Pick<Clock, "monotonicMs">, logger: Pick<Logger, "level"> = {}, memory?: SharedMemory) {
    this.#memory = memory;
    this.#logger = logger;
    this.#getInheritance = getInheritance;
    this.#clock = clock;
  }

  get isStandbyFailing(): boolean {
    return this.#isFailing;
  }

  standBy(slot: number | undefined): void {
    if (slot === undefined) {
      this.#isFailing = false;
      this.#dismiss();
    } else this.#follow(slot);
  }

  #follow(slot: number): void {
    const nowMs = this.#clock.monotonicMs();
    const running = this.#standby?.process.exitCode === null && this.#standby.process.signalCode === null ? this.#standby : undefined;
    if (running !== undefined && nowMs - running.startedMs >= FAILING.untilRunMs) this.#isFailing = false;
    if (nowMs < this.#nextStepMs || slot === running?.toldSlot) return;
    this.#standby ??= this.#tryStartStandby();
    const isTold = this.#tell({ kind: "follow", slot });
    if (this.#standby !== undefined) this.#standby.toldSlot = slot;
    this.#nextStepMs = nowMs + (isTold ? FOLLOW_EVERY_MS : this.#countFailure(nowMs));
  }

  /** Counts a failure of the standby process, and returns the pause before it is started again. */
  #countFailure(nowMs: number): number {
    const { count, lastMs } = this.#failures;
    this.#failures = { count: nowMs - lastMs < STEADY_MS ? count + 1 : 1, lastMs: nowMs };
    this.#isFailing ||= this.#failures.count >= FAILING.failures;
    return longestPauseMs(RESTART, this.#failures.count);
  }

  #dismiss(): void {
    this.#standby?.process.kill("SIGKILL");
    this.#standby = undefined;
  }

  async evacuate(order: EvacuationOrder, parent?: EvacuationParent, signal?: AbortSignal): Promise<number> {
    const message: StandbyOrder = { kind: "evacuate", order, logLevel: this.#logger.level };
    const isTold = this.#tell(message);
    const child = this.#standby ?? this.#start();
    // If no idle child process was there to take the recovery request, send the request to the newly started child. If that fails too, kill
    // the child, because it would wait for ever.
    if (!isTold && !trySend(child.process, message)) child.process.kill("SIGKILL");
    this.#standby = undefined;
    child.parent = parent;
    signal?.addEventListener("abort", () => child.process.kill("SIGKILL"), { once: true });
    tryRaisePriority(child.process.pid);
    const sharing = this.#memory && shareMemoryWith(child.process.pid, this.#memory);
    return child.process.exited.finally(() => sharing?.cancel());
  }

  /**
   * Sends a message to the idle recovery process (the standby), and returns false if that process is gone. A standby that was stopped by
   * SIGSTOP is discarded, because it would block a failover for ever.
   */
  #tell(order: StandbyOrder): boolean {
    const child = this.#standby?.process;
    if (child === undefined) return false;
    if (!/[TtZX]/.test(readProcess(child.pid)?.state ?? "") && trySend(child, order)) return true;
    this.#dismiss();
    return false;
  }

  #tryStartStandby(): Child | undefined {
    try {
      return this.#start();
    } catch {
      // Ignore the error, because the broker can serve without an idle recovery process. A failover starts its own process, and reports the
      // reason if that fails too.
      return undefined;
    }
  }

  #start(): Child {
    const process = spawnOwnProgram(["wal", "evacuate", "--standby"], {
      inheritance: this.#getInheritance(),
      stderr: "inherit",
      memoryBytes: HEAP_HINT_BYTES,
      withheld: COLLECTOR_VARIABLES,
      ipc: (message: ChildMessage) => void serve(child, message),
    });
    tryOfferToOomKiller(process.pid);
    const child: Child = { process, parent: undefined, toldSlot: -1, startedMs: this.#clock.monotonicMs() };
    return child;
  }
}

async function serve({ process, parent }: Child, message: ChildMessage): Promise<void> {
  if (message.kind === "news") return parent?.onNews(message.news);
  if (message.kind === "status") return parent?.onStatus(message.status);
  const answer = await parent?.relay(message.request as never);
  trySend(process, { kind: "answer", id: message.id, answer });
}

/** Sends a message to a child process. Returns false if the process has exited. */
function trySend(process: Subprocess, order: StandbyOrder): boolean {
  try {
    process.send(order);
    return true;
  } catch {
    return false;
  }
}
