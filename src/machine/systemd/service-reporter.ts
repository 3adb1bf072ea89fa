/**
 * Reports the state of `weir start` to systemd or to Weir's own supervisor (decision 0058 in docs/decisions). A timer of the event loop
 * sends the reports, so they also prove to a watchdog that the loop is running. The reports do not depend on the bucket or the WAL device,
 * because restarting the broker would not fix those.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Environment } from "../../base/system/process-environment.ts";
import { escapeControls } from "../../base/trouble.ts";

export interface ServiceState {
  /**
   * The phase "stopping" is a promise that the process will end. So a broker that drains its partitions after a cloud's termination notice
   * stays in "serving", because the process keeps running afterwards.
   */
  readonly phase: "starting" | "serving" | "stopping";
  /** One line for `systemctl status`. */
  readonly status: string;
}

/** A function that reports a state to the supervisor. It returns false if the report was not delivered, which is then repeated. */
export type SendState = (state: ServiceState) => boolean;

export const CHECK_EVERY_MS = 1_000;
/**
 * An unchanged state is reported again after this time. The interval is a time and not a number of checks, because checks can be rare. If
 * each event-loop iteration takes 15 s, only four checks run in the watchdog's minute, and each of them must send a report.
 */
const REPEAT_AFTER_MS = 5_000;
/** The maximum length of a status. systemd drops a message of more than 4096 bytes, and an escaped character takes up to four. */
const STATUS_CHARACTERS = 500;
const START_EXTENSION_MS = 90_000;
/** The time that the process gets to exit after the deadline of its drain. */
const EXIT_MS = 15_000;

/** Returns the unit's `WatchdogSec=` in milliseconds, or undefined if it has no watchdog. */
export function readWatchdogMs(environment: Environment): number | undefined {
  // WATCHDOG_PID is not compared with this process's id. If `ExecStart=` runs a wrapper script, the variable has the wrapper's id, but
  // systemd still expects the reports.
  const watchdogMs = Number(environment.WATCHDOG_USEC) / 1_000;
  return watchdogMs > 0 ? watchdogMs : undefined;
}

export class ServiceReporter {
  readonly #clock: Pick<Clock, "schedule" | "monotonicMs">;
  readonly #send: SendState;
  readonly #checkEveryMs: number;
  readonly #repeatAfterMs: number;
  #getState = (): ServiceState => ({ phase: "starting", status: "starting" });
  #sent: ServiceState | undefined;
  #sentAtMs = 0;
  #timer: TimerHandle | undefined;

  constructor(clock: Pick<Clock, "schedule" | "monotonicMs">, send: SendState, watchdogMs = Number.POSITIVE_INFINITY) {
    this.#clock = clock;
    this.#send = send;
    this.#checkEveryMs = Math.min(CHECK_EVERY_MS, watchdogMs / 4);
    this.#repeatAfterMs = Math.min(REPEAT_AFTER_MS, watchdogMs / 8);
    this.#check();
  }

  /** Reports the result of `getState` now, and whenever it changes. */
  follow(getState: () => ServiceState): void {
    this.#getState = getState;
    this.#check();
  }

  #check(): void {
    const state = this.#getState();
    const isNew = state.phase !== this.#sent?.phase || state.status !== this.#sent.status;
    const nowMs = this.#clock.monotonicMs();
    if ((isNew || nowMs - this.#sentAtMs >= this.#repeatAfterMs) && this.#send(state)) {
      this.#sent = state;
      this.#sentAtMs = nowMs;
    }
    this.#timer?.cancel();
    this.#timer = this.#clock.schedule(this.#checkEveryMs, () => this.#check());
  }
}

/** Turns states into the messages of sd_notify(3). `getDrainMs` returns the longest time that a stop takes. */
export function toSystemd(send: (message: string) => boolean, getDrainMs: () => number): SendState {
  let toldPhase: ServiceState["phase"] = "starting";
  const extend = (ms: number): string => `EXTEND_TIMEOUT_USEC=${Math.round(ms) * 1_000}`;
  return ({ phase, status }) => {
    const lines = [`STATUS=${escapeControls(status.slice(0, STATUS_CHARACTERS))}`, "WATCHDOG=1"];
    if (phase === "starting") lines.push(extend(START_EXTENSION_MS));
    else if (phase === "serving" && toldPhase !== phase) lines.push("READY=1");
    // systemd's stop timeout is extended only once, when the shutdown begins. So systemd still kills a broker that misses its own deadline.
    else if (phase === "stopping" && toldPhase !== phase) lines.push("STOPPING=1", extend(getDrainMs() + EXIT_MS));
    if (!send(lines.join("\n"))) return false;
    toldPhase = phase;
    return true;
  };
}
