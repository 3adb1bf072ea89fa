/**
 * Reports the state of `weir start` to systemd (sd_notify): starting, serving or stopping, with a status text. Without NOTIFY_SOCKET it
 * does nothing.
 */

import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import type { Life } from "../../broker/life/life.ts";
import { renderStateLine } from "../../machine/systemd/broker-states.ts";
import { openNotifySocket } from "../../machine/systemd/notify-socket.ts";
import { readWatchdogMs, ServiceReporter, type ServiceState, toSystemd } from "../../machine/systemd/service-reporter.ts";
import { toText } from "../../protocol/causes/conditions.ts";
import type { EventName } from "../../telemetry/events.ts";
import { warn, writeLine } from "../terminal.ts";

/** The log events whose messages become systemd's status text while the broker starts. They say what the broker is doing or waiting for. */
const START_EVENTS: ReadonlySet<string> = new Set<EventName>([
  "broker.held",
  "broker.waiting",
  "start.waiting",
  "start.resumed",
  "wal.device-hung",
  "wal.device-responding",
  "wal.recovering",
  "wal.recovered",
]);

export class StartStatus {
  /** The timeout of systemd's watchdog (`WatchdogSec=`) in milliseconds. Undefined if no watchdog monitors this process. */
  readonly watchdogMs: number | undefined;
  /** The longest time that a graceful shutdown may take (`drain.timeout.ms`). */
  drainMs = 0;
  readonly #reporter: ServiceReporter | undefined;
  #isStarting = true;

  /** `isChild` is true if this is one of several brokers on the machine. It then reports to their supervisor instead of systemd. */
  constructor(isChild: boolean) {
    const environment = readProcessEnvironment();
    const socket = environment.NOTIFY_SOCKET;
    if (socket === undefined || socket === "") return;
    this.watchdogMs = readWatchdogMs(environment);
    const send = isChild ? sendToSupervisor : toSystemd(openOrWarn(socket), () => this.drainMs);
    this.#reporter = new ServiceReporter(new SystemClock(), send, this.watchdogMs);
  }

  noteLine(event: string, message: string): void {
    if (this.#isStarting && START_EVENTS.has(event)) this.#reporter?.follow(() => ({ phase: "starting", status: `starting: ${message}` }));
  }

  follow(getState: () => ServiceState): void {
    this.#isStarting = false;
    this.#reporter?.follow(getState);
  }

  /**
   * Reports the broker's state to systemd from now on. The status text lists the problems that /readyz shows. systemd is told that the
   * service has started even if there are such problems, because some of them last until an operator acts.
   */
  followBroker({ broker }: Life, isStopping: boolean): void {
    this.follow(() => {
      const reasons = broker.getReadinessProblems();
      const problems = [...reasons, ...broker.getImpairments()].map(toText).join("; ");
      if (isStopping) return { phase: "stopping", status: `stopping: ${problems}` };
      if (reasons.length > 0) return { phase: "serving", status: `not ready: ${problems}` };
      return { phase: "serving", status: problems === "" ? "serving" : `serving, but ${problems}` };
    });
  }
}

function sendToSupervisor(state: ServiceState): boolean {
  writeLine(2, renderStateLine(state));
  return true;
}

function openOrWarn(socket: string): (message: string) => boolean {
  const send = openNotifySocket(socket);
  let isFirst = true;
  return (message) => {
    const isSent = send(message);
    if (isFirst && !isSent)
      warn(`NOTIFY_SOCKET=${socket} takes no message, so systemd may not learn of the start; allow AF_UNIX in the unit`);
    isFirst = false;
    return isSent;
  };
}
