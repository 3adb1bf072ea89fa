/** What the scenarios of `../hosts.ts` share: the hosts, the clients, and the waits for states of both. Every wait has a deadline. */
import type { ClusterView, LoadClients, LoadFigures } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type Host, KAFKA_PORT, type Settings } from "./host.ts";
import type { Hosts, WalKind } from "./hosts.ts";

const PROBE_LIMIT_MS = 45_000;
/** A fenced broker ends with it. */
const FENCED_EXIT_CODE = 70;

/** Label -> value. A label ends with its unit, unless the value is a count. */
export type Figures = Readonly<Record<string, number>>;

export const NEW_CLIENT = "a new client can use every partition, ms";

export interface RunOptions {
  readonly wal: WalKind;
  readonly rounds: number;
  /** The least time from the start of the load to the first round, and from the start of a round to the next. */
  readonly seconds: number;
  /** How long a freeze, a cut or an outage lasts, in seconds. */
  readonly lasts: number;
  readonly partitions: number;
  readonly recordsPerSecond: number;
  readonly seed: number;
  /** Of every broker. They replace those of the scenario. */
  readonly settings: Settings;
  /** Keeps the brokers' logs also when nothing is found. */
  readonly logs: boolean;
  /** The hosts and the load's clients are in zones, and this is `zone.relay`. */
  readonly relay?: "none" | "all" | undefined;
  /** In the bucket, for the scenario `long-past`. */
  readonly terabytes?: number;
  readonly say: (line: string) => void;
}

export interface Scenario {
  readonly about: string;
  readonly wals: readonly WalKind[];
  /** The default is 3. */
  readonly hosts?: number;
  /** Clients are set up as in an application, and any error that reaches them is a finding. */
  readonly forbidsClientErrors?: boolean;
  /** Clients are set up in the same way, but the scenario judges their errors. */
  readonly hasPatientClients?: boolean;
  /** Of every broker. */
  readonly settings?: Settings;
  /** It has the load of `shaped-load.ts`, no probe, and a single round, which may leave any hosts behind. */
  readonly hasShapedLoad?: boolean;
  /** It only repeats other scenarios, so "all" leaves it out. */
  readonly isCombination?: boolean;
  /** Starts the first hosts, if they are not to have the settings of the run. */
  readonly start?: (hosts: Hosts, options: RunOptions) => Promise<void>;
  /** Runs once, before the first round. */
  readonly prepare?: (stage: Stage) => Promise<void>;
  /** Begins with a whole cluster, and must leave it with as many hosts. Rounds count from 1. */
  readonly round?: (stage: Stage, round: number) => Promise<Figures>;
  /** Runs once, when the load has ended. */
  readonly conclude?: (stage: Stage) => Promise<Figures>;
}

const SHARE_WITHIN_MS = 25_000;

export class Stage {
  readonly hosts: Hosts;
  readonly clients: LoadClients;
  readonly options: RunOptions;
  readonly findings: string[] = [];
  /** How many more times the broker of a host may end because it is fenced. */
  readonly #allowedFences = new Map<Host, number>();

  constructor(hosts: Hosts, clients: LoadClients, options: RunOptions) {
    this.hosts = hosts;
    this.clients = clients;
    this.options = options;
  }

  /** The cluster as this host's broker tells it. */
  describe(host = this.hosts.present.find((candidate) => candidate.isReady)): Promise<ClusterView> {
    if (host === undefined) throw new Error("no broker is ready");
    return this.clients.describe(`${host.address}:${KAFKA_PORT}`);
  }

  /** The controller, or of the other hosts the one that has run longest. */
  async pick(wantsController: boolean): Promise<{ readonly host: Host; readonly nodeId: number; readonly title: string }> {
    const view = await this.describe();
    for (const host of this.hosts.present) {
      const nodeIds = listNodeIds(view, host);
      const nodeId = wantsController ? view.controller : nodeIds[0];
      if (nodeId === undefined || nodeIds.includes(view.controller) !== wantsController) continue;
      return { host, nodeId, title: `${host.name} (broker ${nodeId}${wantsController ? ", the controller" : ""})` };
    }
    throw new Error(`no host fits: ${JSON.stringify(view.addresses)} with the controller ${view.controller}`);
  }

  /** Begins a window of measurement and runs the fault. Resolves with the time at which the fault began. */
  async inject(fault: () => Promise<unknown>): Promise<number> {
    await this.clients.begin();
    if (this.options.logs) this.options.say(`  at ${new Date().toISOString()}`);
    const began = performance.now();
    await fault();
    await this.clients.markFault();
    return began;
  }

  /** Resolves with the time from `began` until a new client can use every partition. */
  async probe(began: number, limitMs = PROBE_LIMIT_MS): Promise<number> {
    await this.clients.probe(limitMs).catch((error: unknown) => {
      throw new Error(`a new client could not use every partition within ${limitMs / 1000} s: ${error}`);
    });
    return performance.now() - began;
  }

  /** Waits until the load's producers have written to every partition since the fault. */
  async waitAccepting(): Promise<LoadFigures> {
    await waitUntil("every partition accepts writes", async () => (await this.clients.figures()).accepting === this.options.partitions);
    return await this.clients.figures();
  }

  /** The figures of every fault after which partitions come back. */
  async measureRecovery(began: number, limitMs = PROBE_LIMIT_MS): Promise<Figures> {
    const probed = await this.probe(began, limitMs);
    return { [NEW_CLIENT]: probed, "longest pause of the load's producers, ms": (await this.waitAccepting()).pauseMs };
  }

  /** Waits until each present host has a broker with half of its share or more, mirrors have holders, and the groups read everything. */
  async waitWhole(): Promise<void> {
    const { partitions } = this.options;
    const beganMs = performance.now();
    await waitUntil("the cluster is whole", async () => {
      const { present } = this.hosts;
      const view = await this.describe();
      // The balancer counts the partitions of all topics together, so it may leave a broker with few of the load's.
      const brokerCount = present.reduce((sum, host) => sum + host.brokerCount, 0);
      const share = performance.now() - beganMs > SHARE_WITHIN_MS ? 0 : Math.floor(partitions / brokerCount / 2);
      const hasShare = (host: Host): boolean => {
        const nodeIds = listNodeIds(view, host);
        return host.isReady && nodeIds.length === host.brokerCount && nodeIds.every((nodeId) => (view.leaders[nodeId] ?? 0) >= share);
      };
      if (view.brokers.length !== brokerCount || view.leaderless > 0 || !present.every(hasShare)) {
        throw new Error(`the brokers are ${JSON.stringify(view.addresses)}, and they lead ${JSON.stringify(view.leaders)}`);
      }
      if (!(await this.hosts.hasHolders())) throw new Error("a WAL has no holder or no fast bucket");
      return (await this.clients.figures()).following === partitions;
    });
  }

  /** Before a fault. It is retried, because groups move while brokers take their shares. */
  async prepareQuestions(nodeId: number): Promise<void> {
    await waitUntil("the questions are prepared", () => this.clients.prepareQuestion(nodeId).then(() => true));
  }

  /** The questions must have been prepared before the fault. `wake` runs when they are sent. */
  async checkStaleAnswers(wake: () => Promise<void> = async () => {}): Promise<void> {
    await this.clients.askSleeping();
    await wake();
    const { findings, answers } = await this.clients.judgeWoken();
    this.findings.push(...findings);
    const listed = Object.entries(answers).map(([request, answer]) => `${request} ${answer}`);
    this.options.say(`  answers on old connections: ${listed.join(", ")}`);
  }

  /** Any other exit with an error is a finding. */
  allowFence(host: Host): void {
    this.#allowedFences.set(host, (this.#allowedFences.get(host) ?? 0) + 1);
  }

  /** Findings about brokers that crashed or ended without a reason. */
  checkExits(): string[] {
    return this.hosts.all.flatMap((host) => {
      const failures = host.exitCodes.filter((code) => code !== 0);
      const isExpected = failures.every((code) => code === FENCED_EXIT_CODE) && failures.length <= (this.#allowedFences.get(host) ?? 0);
      return [
        ...(isExpected ? [] : [`the broker of ${host.name} ended with ${failures.join(", ")}`]),
        ...(host.log().match(/^.* (?:broker\.crashed|supervisor\.restarts|wal\.surplus-needed) .*$/gm) ?? []).map(
          (line) => `${host.name}: ${line.slice(0, 500)}`,
        ),
      ];
    });
  }
}

export function findNodeId(view: ClusterView, host: Host): number | undefined {
  const found = Object.entries(view.addresses).find(([, address]) => address === `${host.address}:${KAFKA_PORT}`);
  return found === undefined ? undefined : Number(found[0]);
}

/** The brokers of a host, which has several with `brokers=N`. */
export function listNodeIds(view: ClusterView, host: Host): readonly number[] {
  return Object.entries(view.addresses).flatMap(([nodeId, address]) => (address.startsWith(`${host.address}:`) ? [Number(nodeId)] : []));
}

/** Sleeps until `performance.now()` has reached this time. */
export function sleepUntil(time: number): Promise<void> {
  return Bun.sleep(Math.max(0, time - performance.now()));
}
