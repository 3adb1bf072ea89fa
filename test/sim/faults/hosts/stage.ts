/** What a strike works with: the hosts, the network, the buckets and time. Its waits never end once the faults have healed. */
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import type { SeededRandom } from "../../../unit/support/seeded-random.ts";
import { OVERLAPS, Verdict } from "../../checkers/verdicts.ts";
import type { WorkloadContext } from "../../workloads/workload.ts";
import type { Faults } from "../../world/faults.ts";
import type { SimProcess } from "../../world/process.ts";
import type { SimHost, SimHosts } from "../../world/sim-hosts.ts";
import type { SimNetwork } from "../../world/sim-network.ts";
import type { StoreFate, StoreRequest, StoreRule } from "../../world/store-rules.ts";
import type { HostPool } from "./host-pool.ts";

/** Resolves when it has undone what it can. `host` is one that runs, picked at random. */
export type Strike = (stage: Stage, host: SimHost) => Promise<void> | void;

export interface StageParts {
  readonly hosts: SimHosts;
  readonly pool: HostPool;
  readonly faults: Faults;
  readonly network: SimNetwork;
  /** For strikes that need a client of their own. */
  readonly clients: WorkloadContext;
}

export type Direction = "both" | "outgoing" | "incoming";

const CHECK_EVERY_MS = 50;

export class Stage {
  readonly hosts: SimHosts;
  readonly pool: HostPool;
  readonly faults: Faults;
  readonly network: SimNetwork;
  readonly clients: WorkloadContext;
  readonly random: SeededRandom;
  readonly #process: SimProcess;

  constructor(parts: StageParts, process: SimProcess) {
    this.hosts = parts.hosts;
    this.pool = parts.pool;
    this.faults = parts.faults;
    this.network = parts.network;
    this.clients = parts.clients;
    this.random = process.random;
    this.#process = process;
  }

  get nowMs(): number {
    return this.#process.scheduler.nowMs;
  }

  get image(): ClusterImage {
    return this.hosts.image!;
  }

  /** A strike with a judge of its own calls this first. It is judged only if strikes take turns. */
  openVerdict(strike: string): Verdict {
    const verdict = new Verdict(this.clients.history, strike);
    if (this.clients.scenario.hosts?.takesTurns !== true) verdict.end(OVERLAPS);
    return verdict;
  }

  /** A random duration in milliseconds. */
  seconds(from: number, to: number): number {
    return 1000 * (from + this.random.nextFloat() * (to - from));
  }

  sleep(ms: number): Promise<void> {
    return this.#process.clock.sleep(ms);
  }

  /** False: it has not happened in time. */
  async until(isSo: () => boolean, withinMs: number): Promise<boolean> {
    const endMs = this.nowMs + withinMs;
    while (!isSo() && this.nowMs < endMs) await this.sleep(CHECK_EVERY_MS);
    return isSo();
  }

  /** Resolves at the moment at which the listener gives a value, or with undefined after `withinMs`. */
  next<Args extends unknown[], Value>(
    listeners: Set<(...args: Args) => void>,
    pick: (...args: Args) => Value | undefined,
    withinMs: number,
  ): Promise<Value | undefined> {
    const { promise, resolve } = Promise.withResolvers<Value | undefined>();
    const end = (value: Value | undefined): void => {
      listeners.delete(listener);
      timer.cancel();
      if (!this.#process.isDead) resolve(value);
    };
    const listener = (...args: Args): void => {
      const value = pick(...args);
      if (value !== undefined) end(value);
    };
    const timer = this.#process.clock.schedule(withinMs, () => end(undefined));
    listeners.add(listener);
    return promise;
  }

  listOthers(host: SimHost): readonly SimHost[] {
    return this.hosts.hosts.filter((other) => other !== host);
  }

  cutBetween(host: SimHost, others: readonly SimHost[], forMs: number, direction: Direction = "both"): void {
    for (const { address } of others) {
      if (direction !== "incoming") this.network.cutOneWay(host.address, address, this.nowMs + forMs);
      if (direction !== "outgoing") this.network.cutOneWay(address, host.address, this.nowMs + forMs);
    }
  }

  /** Also from the hosts that boot meanwhile. Clients still reach it. */
  async cutFromPeers(host: SimHost, forMs: number, direction: Direction = "both"): Promise<void> {
    const endMs = this.nowMs + forMs;
    const cutLater = (other: SimHost): undefined => {
      if (other !== host) this.cutBetween(host, [other], endMs - this.nowMs, direction);
    };
    this.cutBetween(host, this.listOthers(host), forMs, direction);
    await this.next(this.hosts.startListeners, cutLater, forMs);
  }

  /** The rule holds until `end` resolves. */
  async withStoreRule(rule: StoreRule, end: Promise<unknown>): Promise<void> {
    this.faults.storeRules.add(rule);
    await end;
    this.faults.storeRules.delete(rule);
  }

  /** The chosen requests of the host's processes meet this fate until `end` resolves. */
  cutFromStore({ address }: SimHost, fate: StoreFate, end: Promise<unknown>, isMeant = (_: StoreRequest) => true): Promise<void> {
    return this.withStoreRule((request) => (request.process.host === address && isMeant(request) ? fate : undefined), end);
  }
}
