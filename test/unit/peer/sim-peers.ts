/** Brokers' connections over the simulated network and its virtual time, so that deadlines and silence are exact. */
import { expect } from "bun:test";
import { NetworkPeers } from "../../../src/peer/network-peers.ts";
import type { PeerPlace } from "../../../src/peer/peer-network.ts";
import { CALM, Faults } from "../../sim/world/faults.ts";
import { SimProcess } from "../../sim/world/process.ts";
import { Scheduler } from "../../sim/world/scheduler.ts";
import { SimNetwork } from "../../sim/world/sim-network.ts";
import { SimPeerTransport } from "../../sim/world/sim-peer-transport.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

export interface SimBroker {
  readonly process: SimProcess;
  readonly peers: NetworkPeers;
  readonly place: PeerPlace;
  readonly logger: RecordingLogger;
  readonly transport: SimPeerTransport;
  /** What `onLost` told. */
  readonly lost: number[];
}

export class SimPeers {
  readonly scheduler = new Scheduler(7);
  readonly network = new SimNetwork(new Faults({ ...CALM }));
  readonly bugs: unknown[] = [];
  private processes = 0;

  start(nodeId: number): SimBroker {
    const number = ++this.processes;
    const process = new SimProcess({
      number,
      name: `broker ${nodeId}`,
      host: `host-${nodeId}`,
      scheduler: this.scheduler,
      seed: number,
      onBug: (error) => this.bugs.push(error),
    });
    const logger = new RecordingLogger();
    const transport = new SimPeerTransport(this.network.transportOf(process), number.toString(16));
    const peers = new NetworkPeers({
      nodeId,
      listen: { host: process.host, port: 0 },
      advertisedHost: process.host,
      transport,
      clock: process.clock,
      random: process.random,
      logger,
      metrics: NO_METRICS,
      onBug: (error) => this.bugs.push(error),
    });
    const lost: number[] = [];
    peers.onLost((lostId) => lost.push(lostId));
    return { process, peers, place: { nodeId, ...peers.local }, logger, transport, lost };
  }

  /** Two brokers that know each other and are connected. */
  startPair(): [SimBroker, SimBroker] {
    const pair: [SimBroker, SimBroker] = [this.start(1), this.start(2)];
    introduce(pair);
    this.runUntil(() => pair[0].peers.getState(2)?.isConnected === true && pair[1].peers.getState(1)?.isConnected === true);
    return pair;
  }

  /** Runs until it is so; fails when it is not within a simulated minute. */
  runUntil(isSo: () => boolean): void {
    const limitMs = this.scheduler.nowMs + 60_000;
    while (!isSo()) {
      expect(this.scheduler.nowMs).toBeLessThan(limitMs);
      expect(this.scheduler.step()).toBe(true);
    }
  }

  run(forMs: number): void {
    const untilMs = this.scheduler.nowMs + forMs;
    this.scheduler.post(undefined, forMs, "test.until", () => {});
    while (this.scheduler.nowMs < untilMs) this.scheduler.step();
  }

  /** What the promise comes to. A Trouble comes as its code. */
  settle(promise: Promise<unknown>): unknown {
    let result: { readonly value: unknown } | undefined;
    promise.then(
      (value) => {
        result = { value };
      },
      (error: { readonly code?: string }) => {
        result = { value: error.code ?? error };
      },
    );
    this.runUntil(() => result !== undefined);
    return result?.value;
  }
}

export function introduce(brokers: readonly SimBroker[]): void {
  for (const { peers } of brokers) peers.setPeers(brokers.map(({ place }) => place));
}
