/**
 * The supervisor for `brokers=N`. It runs each broker as a process of its own, and restarts a broker that exits. The partitions of such a
 * broker are recovered from its WAL, either by the restarted broker or by the other brokers, whichever is first. The supervisor holds no
 * lock and stores nothing. When it ends, the kernel ends its brokers, and the next supervisor starts over.
 *
 * Invariant: the exit code is 0 only if nothing depends on any broker's WAL, because operators then delete the WALs.
 */
import { type Backoff, drawPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { DownBrokers } from "./down-brokers.ts";

export interface BrokerEnd {
  /** This is undefined if a signal ended the process. */
  readonly exitCode: number | undefined;
  readonly signal: string | undefined;
  /** The process's final error message, as one line for an operator. */
  readonly lastWords: string;
  /** True if the broker has refused to start before it used its WAL, and must not be started again. */
  readonly isFinal?: boolean;
}

export interface BrokerProcess {
  /** This is undefined if the process could not be started. */
  readonly processId: number | undefined;
  /** Resolves when the broker serves. It stays pending if the process ends before that. */
  readonly started?: Promise<void>;
  readonly ended: Promise<BrokerEnd>;
  kill(signal: "SIGTERM" | "SIGKILL"): void;
}

export interface SupervisorParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The node id of each broker. For a broker that chooses its own id, this is a placeholder that only the supervisor uses. */
  readonly nodeIds: readonly number[];
  /** Returns a broker's name for log lines, which is its real node id if `nodeId` is a placeholder. */
  readonly nameBroker: (nodeId: number) => number | string;
  /** Starts a broker's process. Throws a `Trouble` error if the operating system cannot start it. */
  readonly start: (nodeId: number) => BrokerProcess;
  /** Returns whether a broker's WAL file or device exists. It may then hold records from before this supervisor. */
  readonly hasWal: (nodeId: number) => boolean;
  /** Called whenever the brokers that are down, or the broker that reports them, may have changed. */
  readonly onDown: (down: DownBrokers) => void;
  readonly writeError: (line: string) => void;
  readonly describeTrouble: (trouble: Trouble) => string;
  /** The longest time from the call of `stop` until the last broker has ended. */
  readonly stopWithinMs: number;
}

/** The backoff for restarting a broker that keeps exiting. The first restart has no pause. */
const RESTART: Backoff = { firstPauseMs: 1000, maxPauseMs: 30_000, shares: [0.5, 1] };
/** A broker that has run for this long counts as having started successfully. */
const STEADY_MS = 60_000;
/** A broker that has neither started nor ended after this time counts as down. It may wait for ever, as for a device that hangs. */
const SLOW_START_MS = 60_000;
const MAX_REASON_CHARACTERS = 500;
const MISTAKE = 2;

export class Supervisor {
  private readonly parts: SupervisorParts;
  private readonly running = new Map<number, BrokerProcess>();
  /** The process id of each broker that serves. */
  private readonly serving = new Map<number, number | undefined>();
  /** Why each broker is down. An entry stays through the broker's restarts, until it serves. */
  private readonly down = new Map<number, string>();
  /** The brokers on whose WALs something may depend. */
  private readonly undrained: Set<number>;
  private readonly stopping = new AbortController();
  private exitCode = 0;
  private failedStarts = 0;

  constructor(parts: SupervisorParts) {
    this.parts = parts;
    this.undrained = new Set(parts.nodeIds.filter(parts.hasWal));
  }

  get isStopping(): boolean {
    return this.stopping.signal.aborted;
  }

  /**
   * Runs the brokers, and resolves with the exit code when all have ended. It is 0 if all have drained, and 2 if one cannot start because
   * of its configuration. If every broker fails to start, it is the last one's exit code. Otherwise it is 1.
   */
  async run(): Promise<number> {
    const { nodeIds, logger } = this.parts;
    const fields = { nodeIds: nodeIds.map((nodeId) => this.parts.nameBroker(nodeId)).join(",") };
    logger.info("supervisor.started", "the supervisor starts the brokers, each in its own process", fields);
    await Promise.all(nodeIds.map((nodeId) => this.keepRunning(nodeId)));
    if (this.exitCode === 0 && this.undrained.size > 0) {
      this.exitCode = 1;
      const names = nodeIds.filter((nodeId) => this.undrained.has(nodeId)).map((nodeId) => this.parts.nameBroker(nodeId));
      const message = "these brokers have not drained, so keep their WALs; start the service and stop it again once they serve";
      logger.error("supervisor.undrained", message, { nodeIds: names.join(",") });
    }
    logger.info("supervisor.stopped", "the supervisor stops, because all its brokers have exited", { exitCode: this.exitCode });
    return this.exitCode;
  }

  /**
   * Shuts down all brokers gracefully at the same time. A stopping broker receives no partitions or WAL replicas. So each partition and
   * replica moves only once, directly to another machine.
   */
  async stop(): Promise<void> {
    if (this.stopping.signal.aborted) return;
    this.stopping.abort();
    const { clock, stopWithinMs } = this.parts;
    const timer = clock.schedule(stopWithinMs, () => this.stopAtOnce());
    for (const broker of this.running.values()) broker.kill("SIGTERM");
    await Promise.all([...this.running.values()].map(({ ended }) => ended));
    timer.cancel();
  }

  /** Kills all brokers. As in a power cut, no acknowledged record is lost. */
  stopAtOnce(): void {
    this.stopping.abort();
    for (const broker of this.running.values()) broker.kill("SIGKILL");
  }

  private async keepRunning(nodeId: number): Promise<void> {
    const { clock, random, logger } = this.parts;
    const { signal: stopping } = this.stopping;
    for (let starts = 1, failures = 0; !stopping.aborted; starts++) {
      const startedMs = clock.monotonicMs();
      const broker = this.start(nodeId);
      this.running.set(nodeId, broker);
      const end = await this.watch(nodeId, broker);
      const wasSteady = clock.monotonicMs() - startedMs >= STEADY_MS;
      if (!stopping.aborted && starts === 1 && !wasSteady) this.judgeFirstStart(end);
      this.note(nodeId, end);
      if (stopping.aborted) return;
      if (end.exitCode !== 0) this.down.set(nodeId, describeEnd(end));
      this.tellDown();
      if (end.isFinal === true) {
        const message = "a broker cannot start with this configuration, and the supervisor does not restart it";
        logger.error("supervisor.gives-up", message, { broker: this.parts.nameBroker(nodeId) });
        return;
      }
      failures = wasSteady ? 1 : failures + 1;
      const pauseMs = failures === 1 ? 0 : Math.round(drawPauseMs(RESTART, failures - 1, random));
      const { exitCode, signal } = end;
      const facts = { broker: this.parts.nameBroker(nodeId), processId: broker.processId, exitCode, signal, pauseMs };
      logger.warn("supervisor.restarts", "a broker process has exited, and the supervisor restarts it", facts);
      await clock.sleep(pauseMs, stopping).catch(() => {});
    }
  }

  /** Follows whether a broker's process serves, and resolves when it has ended. */
  private async watch(nodeId: number, { processId, started, ended }: BrokerProcess): Promise<BrokerEnd> {
    let hasEnded = false;
    const slow = this.parts.clock.schedule(SLOW_START_MS, () => {
      this.down.set(nodeId, `has been starting for more than ${SLOW_START_MS / 1000} s; its log says what it waits for`);
      this.tellDown();
    });
    void started?.then(() => {
      if (hasEnded) return;
      slow.cancel();
      this.serving.set(nodeId, processId);
      this.down.delete(nodeId);
      this.tellDown();
    });
    const end = await ended;
    hasEnded = true;
    slow.cancel();
    this.running.delete(nodeId);
    this.serving.delete(nodeId);
    return end;
  }

  private tellDown(): void {
    const { nodeIds, nameBroker, onDown } = this.parts;
    const down = nodeIds.filter((nodeId) => this.down.has(nodeId));
    const texts = down.map((nodeId) => `broker ${nameBroker(nodeId)} of this machine ${this.down.get(nodeId)}`);
    onDown({ texts, reporterId: nodeIds.map((nodeId) => this.serving.get(nodeId)).find((processId) => processId !== undefined) });
  }

  /**
   * Starts a broker's process. If the system cannot start it, it counts as a process that has failed at once, and the other brokers keep
   * running.
   */
  private start(nodeId: number): BrokerProcess {
    try {
      return this.parts.start(nodeId);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const lastWords = this.parts.describeTrouble(error);
      return { processId: undefined, ended: Promise.resolve({ exitCode: error.exitCode, signal: undefined, lastWords }), kill: () => {} };
    }
  }

  /**
   * Checks how a broker's first start has ended. It stops all brokers after a configuration error, which no restart fixes, or if every
   * broker has failed to start. `weir start` with a single broker would exit in these cases too.
   */
  private judgeFirstStart({ exitCode = 0, lastWords }: BrokerEnd): void {
    if (exitCode !== 0) this.failedStarts++;
    if (exitCode !== MISTAKE && this.failedStarts < this.parts.nodeIds.length) return;
    this.parts.writeError(lastWords);
    this.exitCode = exitCode;
    void this.stop();
  }

  private note(nodeId: number, { exitCode, signal, lastWords, isFinal }: BrokerEnd): void {
    // SIGTERM kills only a process that has no handler for it yet. That process has not touched the WAL, so what was known before holds.
    if (exitCode === 0 || isFinal === true) this.undrained.delete(nodeId);
    else if (signal !== "SIGTERM") this.undrained.add(nodeId);
    // Once an error has stopped the supervisor, it has been printed. Do not print it again for each further broker that fails.
    if (this.exitCode === 0 && lastWords !== "") this.parts.writeError(lastWords);
  }
}

/** Says why a broker is down, as the rest of a sentence that begins with its name. */
function describeEnd({ exitCode, signal, lastWords, isFinal }: BrokerEnd): string {
  const lastLine = lastWords.split("\n").findLast((line) => !line.startsWith("weir: warning: "));
  const error = lastLine?.replace(/^weir: /, "").slice(0, MAX_REASON_CHARACTERS);
  const reason = error || (exitCode === undefined ? `it was killed by ${signal}` : `it exited with code ${exitCode}`);
  return `does not run${isFinal === true ? ", and is not restarted" : ""}: ${reason}`;
}
