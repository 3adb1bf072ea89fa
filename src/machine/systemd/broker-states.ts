/**
 * Combines the states of the brokers of `brokers=N` under systemd. Only the supervisor talks to systemd. Each broker reports to the
 * supervisor with lines on stderr, the only pipe that stays open when a broker replaces its own program (`run-again.ts`). The supervisor is
 * also the brokers' watchdog.
 */
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { BrokerProcess } from "../supervisor.ts";
import { CHECK_EVERY_MS, type ServiceState } from "./service-reporter.ts";

const STATE_LINE = /^weir-state (starting|serving|stopping) (.*)$/;

export const renderStateLine = ({ phase, status }: ServiceState): string => `weir-state ${phase} ${status.replace(/\s+/g, " ")}`;

interface Watched {
  /** The broker's last reported state, or undefined if its process has ended. */
  state: ServiceState | undefined;
  hasEverEnded: boolean;
  silentChecks: number;
}

export interface BrokerStatesParts {
  readonly clock: Pick<Clock, "schedule">;
  readonly logger: Logger;
  /** A broker that reports nothing for this long is killed. If it is undefined, there is no watchdog. */
  readonly watchdogMs: number | undefined;
  /** Returns a broker's name for status texts and log lines. */
  readonly nameBroker: (nodeId: number) => number | string;
}

export class BrokerStates {
  readonly #parts: BrokerStatesParts;
  readonly #brokers = new Map<number, Watched>();
  #hasServed = false;

  constructor(nodeIds: readonly number[], parts: BrokerStatesParts) {
    this.#parts = parts;
    for (const nodeId of nodeIds) this.#brokers.set(nodeId, { state: undefined, hasEverEnded: false, silentChecks: 0 });
  }

  /**
   * Starts a broker with `start`, and tracks its state. `start` must pass each line of the broker's stderr to `takeLine`, which returns
   * true if the line was a state report.
   */
  watch(nodeId: number, start: (takeLine: (line: string) => boolean) => BrokerProcess): BrokerProcess {
    const { clock, logger, watchdogMs = Number.POSITIVE_INFINITY } = this.#parts;
    const former = this.#brokers.get(nodeId)!;
    let broker: BrokerProcess;
    const watched: Watched = { state: { phase: "starting", status: "starting" }, hasEverEnded: former.hasEverEnded, silentChecks: 0 };
    try {
      broker = start((line) => {
        const [, phase, status = ""] = STATE_LINE.exec(line) ?? [];
        if (phase === undefined) return false;
        if (watched.state !== undefined) watched.state = { phase: phase as ServiceState["phase"], status };
        watched.silentChecks = 0;
        return true;
      });
    } catch (error) {
      former.hasEverEnded = true;
      throw error;
    }
    this.#brokers.set(nodeId, watched);
    // The watchdog counts its checks without a report from the broker, instead of measuring time. So a pause of the whole machine counts as
    // only one check, and does not get the broker killed.
    const check = (): void => {
      if (watched.state === undefined) return;
      if (++watched.silentChecks * CHECK_EVERY_MS <= watchdogMs) {
        clock.schedule(CHECK_EVERY_MS, check);
        return;
      }
      const fields = { broker: this.#parts.nameBroker(nodeId), processId: broker.processId, watchdogMs };
      logger.error("supervisor.watchdog", "the event loop of a broker hangs, so the supervisor kills its process", fields);
      broker.kill("SIGKILL");
    };
    clock.schedule(CHECK_EVERY_MS, check);
    void broker.ended.then(() => {
      watched.state = undefined;
      watched.hasEverEnded = true;
    });
    return broker;
  }

  /**
   * Returns the combined state for systemd. Startup is complete when at least one broker is serving, and every other broker is serving or
   * has failed. So one missing volume does not hold up the systemd unit.
   */
  getState(): ServiceState {
    const brokers = [...this.#brokers.values()];
    const isServing = ({ state }: Watched): boolean => state?.phase === "serving";
    this.#hasServed ||= brokers.some(isServing) && brokers.every((broker) => isServing(broker) || broker.hasEverEnded);
    const byStatus = Map.groupBy(this.#brokers, ([, { state }]) => state?.status ?? "not running");
    const parts = [...byStatus].map(
      ([status, same]) =>
        `${same.length === 1 ? "broker" : "brokers"} ${same.map(([nodeId]) => this.#parts.nameBroker(nodeId)).join(", ")}: ${status}`,
    );
    return { phase: this.#hasServed ? "serving" : "starting", status: parts.join("; ") };
  }
}
