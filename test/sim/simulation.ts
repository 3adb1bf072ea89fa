/**
 * One run of one seed. It starts the brokers, lets the workloads run while a nemesis breaks things, and heals everything. Then every
 * operation must end, and each workload checks that what was acknowledged is there.
 */
import { assert } from "../../src/base/assert.ts";
import { hasEnded, readEndedEpochs } from "../../src/metadata/maps/ended-epochs.ts";
import { readParcelBuckets } from "../../src/metadata/maps/parcel-buckets.ts";
import { CLOCK_TOLERANCE_MS } from "../../src/objectstore/checked-clock.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { countBacklogPaths } from "./backlogs/backlog-tallies.ts";
import { BucketAudit } from "./checkers/bucket-audit.ts";
import { checkBucketRest, getBucketRestBoundMs } from "./checkers/bucket-rest.ts";
import { type Finding, History } from "./checkers/history.ts";
import { ObjectWatch } from "./checkers/object-watch.ts";
import { PageTallies } from "./checkers/page-tallies.ts";
import { checkRest } from "./checkers/rest-check.ts";
import { checkRot } from "./checkers/rot-check.ts";
import { Disasters } from "./faults/disasters.ts";
import { HostNemesis } from "./faults/hosts/host-nemesis.ts";
import { HostPool, nameZone } from "./faults/hosts/host-pool.ts";
import { Nemesis } from "./faults/nemesis.ts";
import { NodeNemesis } from "./faults/node-nemesis.ts";
import { SimOperator } from "./faults/sim-operator.ts";
import { runOutsider } from "./faults/sim-outsider.ts";
import { getScenario } from "./find-scenario.ts";
import type { Scenario } from "./scenarios.ts";
import { makeWorkloads } from "./workloads/all.ts";
import { SimLogs, TOPICS } from "./workloads/logs/sim-logs.ts";
import type { ZoneNaming } from "./workloads/sim-client.ts";
import type { ClientPlace } from "./workloads/sim-clients.ts";
import { type HostAndPort, SimRoutes } from "./workloads/sim-routes.ts";
import type { Workload, WorkloadContext } from "./workloads/workload.ts";
import { pickNaming, ZONES } from "./workloads/zones/sim-zones.ts";
import { CALM, Faults, STORMY } from "./world/faults.ts";
import { Pace } from "./world/pace.ts";
import { type SimProcess, WALL_BASE_MS } from "./world/process.ts";
import { Scheduler } from "./world/scheduler.ts";
import { type SimBrokers, SimCluster } from "./world/sim-cluster.ts";
import { SimHosts } from "./world/sim-hosts.ts";
import { SimNetwork } from "./world/sim-network.ts";
import { SimNodes } from "./world/sim-nodes.ts";
import { getReplacedRetentionMs } from "./world/sim-world.ts";

export interface SimOptions {
  readonly seed: number;
  /** Virtual minutes under faults; default 2. */
  readonly minutes?: number | undefined;
  readonly scenario?: string | undefined;
  readonly wantsTrace?: boolean;
  /** False: a bug that ends a broker's process is a crash and no finding (mutation proof). Default true. */
  readonly crashesAreFindings?: boolean;
}

export interface SimResult {
  readonly seed: number;
  readonly scenario: string;
  readonly virtualMs: number;
  readonly operations: number;
  readonly operationsByKind: ReadonlyMap<string, number>;
  readonly tallies: ReadonlyMap<string, number>;
  readonly faults: number;
  readonly load: Load;
  readonly strikes: ReadonlyMap<string, number>;
  readonly crashPoints: ReadonlyMap<string, number>;
  readonly traceHash: string;
  readonly findings: readonly Finding[];
  readonly recent: readonly string[];
  /** The closing line. */
  readonly line: string;
}

/** The time in which clients worked while things broke, without the start and what is checked after the faults have healed. */
export interface Load {
  readonly windowMs: number;
  /** Clients that work from the window's beginning to its end. Those that come and go are not among them, nor is what they do. */
  readonly clients: number;
  /** Answered operations of the client that had the fewest. */
  readonly leastOperations: number;
  readonly faults: number;
  /** Of partitions, between brokers; and of dead brokers, by others. */
  readonly moves: number;
  readonly takeovers: number;
  /** Record bytes, as their senders count them: by API and way. */
  readonly relayedBytes: Readonly<Record<string, number>>;
}

/** After the faults have healed, every operation must have ended by then. Repeats of a failing write or lost commit back off to a few seconds. */
const LIVENESS_BOUND_MS = 120_000;
const ROUTES_BOUND_MS = 10_000;
const AUDIT_EVERY_MS = 7_000;
/** An audit reads all metadata, so a long run is audited as often as a short one, not as much more often as it is longer. */
const MAX_AUDITS = 20;
/** The longest that a request which its sender has given up may still be on its way to the bucket. */
const LATE_REQUEST_MS = 21_000;
/** After a start: the longest grace period of a scenario, and the sweep. */
const SWEEP_MS = 15_000;
/** A broker's clock may be ahead by the tolerance and the resolution of the bucket's time. */
const CLOCK_SLACK_MS = CLOCK_TOLERANCE_MS + 1_000;
/** Of 100 runs, so many end with a bit flipped on the volume. */
const ROT_PERCENT = 60;
const PAIRED: ReadonlySet<string> = new Set(["producer", "consumer", "member"]);

export function runSimulation(options: SimOptions): SimResult {
  return new Simulation(options).run();
}

class Simulation {
  readonly #options: SimOptions;
  readonly #scenario: Scenario;
  readonly #scheduler: Scheduler;
  readonly #random: SeededRandom;
  readonly #faults: Faults;
  readonly #network: SimNetwork;
  readonly #history: History;
  readonly #brokers: SimBrokers;
  /** The same brokers, where they are one node, several on one machine, or on hosts of their own. */
  readonly #cluster: SimCluster | undefined;
  readonly #nodes: SimNodes | undefined;
  readonly #hosts: SimHosts | undefined;
  readonly #pool: HostPool | undefined;
  readonly #nemesis: Nemesis | NodeNemesis | HostNemesis;
  readonly #sweepsSoon: boolean;
  readonly #objects: ObjectWatch;
  readonly #audit: BucketAudit;
  /** The first of the workloads. Every scenario has it. */
  readonly #logs: SimLogs;
  readonly #workloads: readonly Workload[];
  readonly #disasters: Disasters | undefined;
  #operator: SimOperator | undefined;
  readonly #unfinished = new Set<string>();
  #isOver = false;
  #auditsEnded = 0;
  #healedMs = 0;
  #clientCount = 0;
  /** Clients that stay. */
  readonly #paces: Pace[] = [];
  readonly #lastingPlaces = new Map<string, ClientPlace>();
  #load: Load = { windowMs: 0, clients: 0, leastOperations: 0, faults: 0, moves: 0, takeovers: 0, relayedBytes: {} };

  constructor(options: SimOptions) {
    this.#options = options;
    this.#scenario = getScenario(options.scenario);
    this.#scheduler = new Scheduler(options.seed, options.wantsTrace);
    this.#random = new SeededRandom(options.seed ^ 0x5eed);
    this.#faults = new Faults({ ...CALM });
    this.#faults.storeLatencyMs = this.#scenario.storeLatencyMs ?? this.#faults.storeLatencyMs;
    this.#network = new SimNetwork(this.#faults);
    this.#history = new History(this.#scheduler);
    this.#history.isCalm = this.#scenario.rates === CALM;
    const parts = {
      scheduler: this.#scheduler,
      random: this.#random,
      faults: this.#faults,
      network: this.#network,
      history: this.#history,
    };
    const launcherOptions = {
      ...parts,
      seed: this.#random.nextInt(2 ** 31),
      sizes: this.#scenario.pickSizes(this.#random),
      crashesAreFindings: options.crashesAreFindings ?? true,
      largestSkewMs: this.#scenario.largestSkewMs,
    };
    const { nodes, hosts, everyMs } = this.#scenario;
    const context = this.#makeContext();
    if (hosts !== undefined) {
      const fastZones = Array.from({ length: this.#scenario.express === undefined ? 0 : hosts.zones }, (_, index) => nameZone(index));
      this.#brokers = this.#hosts = new SimHosts(launcherOptions, hosts.hasStandby, fastZones);
      this.#hosts.readsNotices = hosts.strikes.notice !== undefined;
      this.#pool = new HostPool(hosts, this.#hosts, this.#faults, launcherOptions.sizes.diskBytes);
      this.#nemesis = new HostNemesis({ ...parts, hosts: this.#hosts, pool: this.#pool, clients: context }, hosts, everyMs);
    } else if (nodes === undefined) {
      this.#brokers = this.#cluster = new SimCluster(launcherOptions);
      this.#nemesis = new Nemesis({ ...parts, cluster: this.#cluster, scenario: this.#scenario });
    } else {
      this.#brokers = this.#nodes = new SimNodes(launcherOptions, nodes);
      this.#nemesis = new NodeNemesis({ ...parts, cluster: this.#nodes, actions: nodes.actions, everyMs, untouched: nodes.untouched ?? 0 });
    }
    this.#logs = new SimLogs(context);
    this.#workloads = [this.#logs, ...makeWorkloads(context, this.#logs)];
    if (this.#nodes !== undefined && nodes?.disasters !== undefined) {
      this.#disasters = new Disasters({
        ...launcherOptions,
        plan: nodes.disasters,
        process: this.#nodes.makeProcess("disasters", "disasters"),
        cluster: this.#nodes,
        announce: (loss) => {
          for (const workload of this.#workloads) workload.announce?.(loss);
        },
      });
    }
    const auditor = this.#brokers.makeProcess("auditor", "auditor");
    // What an auditor finds is no client's finding.
    const find = (anomaly: string, detail: string): void => {
      if (options.crashesAreFindings ?? true) this.#history.find(anomaly, detail);
    };
    const { bucket } = this.#brokers;
    // Scenarios with pages have right clocks. They are about the bucket, so what it shows counts in a hunt too.
    const hasPages = this.#scenario.pages !== undefined;
    this.#objects = new ObjectWatch({
      bucket,
      replacedKeptMs: getReplacedRetentionMs(launcherOptions.sizes) - (hasPages ? 0 : CLOCK_SLACK_MS),
      wallMs: () => WALL_BASE_MS + this.#scheduler.nowMs,
      find: hasPages ? (anomaly, detail) => this.#history.find(anomaly, detail) : find,
    });
    this.#sweepsSoon =
      (this.#hosts ?? this.#scenario.pages) !== undefined ||
      launcherOptions.sizes.settings?.some((text) => text.startsWith("sweep.interval.ms=")) === true;
    if (hasPages) bucket.watchers.push(new PageTallies((name) => this.#history.tally(name)));
    this.#audit = new BucketAudit(bucket, this.#objects, auditor, find, this.#hosts?.fastBuckets ?? []);
  }

  #makeContext(): WorkloadContext {
    return {
      seed: this.#options.seed,
      scenario: this.#scenario,
      history: this.#history,
      random: this.#random,
      lasting: (role, index = 0) => this.#lasting(role, index),
      place: (name, pauseMs, naming) => this.#place(name, pauseMs, naming),
      begin: (name, work) => this.#begin(name, work),
      isHealed: () => this.#nemesis.isOver,
      readImage: () => this.#brokers.bucket.image!,
      getBucket: () => this.#brokers.bucket,
      faults: this.#faults,
      restartBrokers: () => this.#brokers.restart("takeover"),
    };
  }

  /** Reads the bucket every few seconds, each time within one event. */
  #auditOften(): void {
    const everyMs = Math.max(AUDIT_EVERY_MS, (this.#minutes * 60_000) / MAX_AUDITS);
    this.#scheduler.post(undefined, everyMs, "audit", () => {
      if (this.#isOver) return;
      const before = this.#auditsEnded;
      void Promise.all([this.#audit.run(), this.#several?.audit()]).then(() => this.#auditsEnded++);
      this.#scheduler.post(undefined, 0, "audit.check", () => assert(this.#auditsEnded === before + 1, "an audit takes no time"));
      this.#auditOften();
    });
  }

  run(): SimResult {
    using _counting = this.#scenario.backlogs && countBacklogPaths((name) => this.#history.tally(name));
    const rejections: unknown[] = [];
    this.#drive().catch((error: unknown) => rejections.push(error));
    const deadlineMs = this.#minutes * 60_000 + 4 * LIVENESS_BOUND_MS + getBucketRestBoundMs(this.#scenario);
    // A hunt for a planted bug needs only one.
    const enoughFindings = this.#options.crashesAreFindings === false ? 1 : 5;
    while (!this.#isOver && this.#history.findings.length < enoughFindings) {
      if (rejections.length > 0) throw rejections[0];
      if (!this.#scheduler.step()) {
        this.#history.find("stuck", "nothing is due any more");
        break;
      }
      if (this.#scheduler.nowMs > deadlineMs) {
        this.#history.find("stuck", `the run does not end; unfinished: ${[...this.#unfinished].join(", ")}`);
        break;
      }
    }
    return this.#result();
  }

  get #minutes(): number {
    return this.#options.minutes ?? 2;
  }

  get #several(): SimNodes | SimHosts | undefined {
    return this.#nodes ?? this.#hosts;
  }

  async #drive(): Promise<void> {
    const driver = this.#place("driver");
    (this.#pool ?? this.#nodes ?? this.#cluster)?.start();
    while (this.#several?.isWhole === false) await driver.process.clock.sleep(20);
    for (const workload of this.#workloads) await workload.prepare(driver);
    if (this.#scenario.relays !== undefined) await this.#awaitRoutes(driver.process);
    const preparedBytes = this.#countRelayedBytes();
    this.#startClients();
    this.#auditOften();
    this.#faults.rates = { ...STORMY, ...this.#scenario.rates };
    this.#nemesis.start();
    if (this.#disasters !== undefined) this.#begin("disasters", this.#disasters.run());
    this.#logs.startChurn();
    const beginMs = this.#scheduler.nowMs;
    await driver.process.clock.sleep(this.#minutes * 60_000);
    this.#load = {
      windowMs: this.#scheduler.nowMs - beginMs,
      clients: this.#paces.length,
      leastOperations: Math.min(...this.#paces.map((pace) => pace.operations)),
      faults: this.#faultCount,
      moves: this.#several?.moves ?? 0,
      takeovers: this.#several?.takeovers ?? 0,
      relayedBytes: Object.fromEntries(this.#hosts?.launcher.relayedBytes ?? []),
    };
    if (this.#scenario.relays !== undefined && this.#countRelayedBytes() === preparedBytes)
      this.#history.find("nothing-relayed", "no record has passed a relay");
    await this.#heal(driver.process);
    await this.#finish(driver);
    this.#isOver = true;
  }

  async #awaitRoutes({ clock }: SimProcess): Promise<void> {
    const endMs = this.#scheduler.nowMs + ROUTES_BOUND_MS;
    while (!this.#hosts!.hasAllRoutes && this.#scheduler.nowMs < endMs) await clock.sleep(50);
    if (!this.#hosts!.hasAllRoutes) this.#history.find("no-relay", `a route is missing after ${ROUTES_BOUND_MS} ms without faults`);
  }

  #countRelayedBytes(): number {
    return [...(this.#hosts?.launcher.relayedBytes.values() ?? [])].reduce((sum, bytes) => sum + bytes, 0);
  }

  #startClients(): void {
    for (const workload of this.#workloads) workload.start();
    const { nodes, hosts } = this.#scenario;
    const plan = nodes ?? hosts;
    if (plan === undefined) return;
    this.#logs.startRoamer();
    const countBrokers = (): number => this.#hosts?.hosts.length ?? plan.count;
    const mayUseWeirCommands = this.#hosts !== undefined;
    this.#operator = new SimOperator(this.#place("operator", undefined, null), {
      ...plan,
      countBrokers,
      mayUseWeirCommands,
    });
    this.#begin("operator", this.#operator.run());
    if (nodes?.migratesAtMs !== undefined) this.#begin("migration", this.#nodes!.migrate(nodes.migratesAtMs));
    if (nodes?.hasOutsider === true) this.#startOutsider(this.#nodes!);
  }

  #startOutsider(nodes: SimNodes): void {
    const process = nodes.makeProcess("outsider", "outsider");
    const isOver = (): boolean => this.#nemesis.isOver;
    this.#begin(
      "outsider",
      runOutsider({ process, network: this.#network, faults: this.#faults, topic: TOPICS[0]!, readImage: () => nodes.image, isOver }),
    );
  }

  async #heal(driver: SimProcess): Promise<void> {
    this.#scheduler.remember("everything heals");
    this.#history.disturbedMs = this.#scheduler.nowMs;
    this.#nemesis.stop();
    this.#disasters?.stop();
    this.#faults.heal();
    this.#network.heal(this.#scheduler.nowMs);
    this.#healedMs = this.#scheduler.nowMs;
    this.#brokers.wake();
    await driver.clock.sleep(1);
  }

  /** Every operation ends, and the whole log is there, also for a process that begins with volume and bucket alone. */
  async #finish(driver: ClientPlace): Promise<void> {
    for (const workload of this.#workloads) workload.stop();
    this.#operator?.stop();
    for (const workload of this.#workloads) await workload.settle?.(driver);
    const sleep = (ms: number): Promise<void> => driver.process.clock.sleep(ms);
    const endMs = this.#scheduler.nowMs + LIVENESS_BOUND_MS;
    const isBusy = (): boolean => [...this.#unfinished].some((name) => !name.startsWith("consumer"));
    while (isBusy() && this.#scheduler.nowMs < endMs) await sleep(250);
    if (isBusy())
      this.#history.find("stuck", `${[...this.#unfinished].join(", ")} did not end within ${LIVENESS_BOUND_MS} ms after the faults`);
    await this.#logs.catchUp(driver);
    // Over the sessions that they have: a restart would found new ones.
    while (this.#unfinished.size > 0 && this.#scheduler.nowMs < endMs + LIVENESS_BOUND_MS) await sleep(250);
    if (this.#unfinished.size > 0) this.#history.find("stuck", `${[...this.#unfinished].join(", ")} did not end`);
    for (const workload of this.#workloads) await workload.checkBeforeRestart?.(driver);
    // No client sees a leak.
    if (this.#scenario.relays !== undefined && (this.#options.crashesAreFindings ?? true)) await checkRest(this.#hosts!, driver);
    await this.#operator?.settle();
    await sleep(Math.max(0, this.#healedMs + LATE_REQUEST_MS - this.#scheduler.nowMs));
    this.#brokers.restart("last restart");
    // Transactional clients keep the coordinators' logs busy until the end.
    if (this.#scenario.pages !== undefined && this.#scenario.transactionWorkers === 0)
      await checkBucketRest(this.#brokers.bucket, this.#objects, driver, getBucketRestBoundMs(this.#scenario));
    for (const workload of this.#workloads) await workload.checkAfterRestart(driver);
    await sleep(SWEEP_MS * (this.#scenario.pages?.slowness ?? 1));
    // No client sees them.
    if (this.#options.crashesAreFindings ?? true) {
      while (this.#brokers.listLeftovers().length > 0 && this.#scheduler.nowMs < endMs + LIVENESS_BOUND_MS) await sleep(250);
      for (const name of this.#brokers.listLeftovers()) this.#history.find("stuck", `${name} was replaced and has not stopped`);
    }
    if (this.#hosts !== undefined && (this.#options.crashesAreFindings ?? true)) await this.#awaitSweeps(this.#hosts, sleep);
    if (this.#hosts === undefined) await this.#awaitDeletions(sleep);
    await this.#audit.run(true, this.#listExcusedOrphans());
    await this.#nodes?.audit();
    const cluster = this.#cluster;
    const logs = [...this.#history.logs.values()].filter((log) => TOPICS.includes(log.topic));
    if (cluster !== undefined && this.#random.chance(ROT_PERCENT))
      await checkRot({ cluster, faults: this.#faults, logs, random: this.#random, place: (name) => this.#place(name) });
  }

  #listExcusedOrphans(): ReadonlySet<string> {
    // Elsewhere the second sweep is an hour away, and the last restart repeats the first.
    const zombieKeys = this.#sweepsSoon ? this.#objects.zombieKeys : [];
    return new Set([...this.#objects.revivedKeys, ...zombieKeys, ...(this.#hosts?.lateKeys ?? [])]);
  }

  /** A sweep pauses between its deletions, so after many crashes it outlasts SWEEP_MS. It is awaited only while it makes progress. */
  async #awaitDeletions(sleep: (ms: number) => Promise<void>): Promise<void> {
    for (let before = Number.POSITIVE_INFINITY; ; await sleep(5_000)) {
      const count = await this.#audit.countOrphans(this.#listExcusedOrphans());
      if (count === 0 || count >= before) return;
      before = count;
    }
  }

  /** A takeover may have ended an epoch or retired a WAL just now. The image notes each one until it was swept. */
  async #awaitSweeps(hosts: SimHosts, sleep: (ms: number) => Promise<void>): Promise<void> {
    const endMs = this.#scheduler.nowMs + LIVENESS_BOUND_MS;
    const hasParcelsLeft = (): boolean =>
      readParcelBuckets(hosts.image!)
        .keys()
        .some((epoch) => hasEnded(epoch, hosts.image!));
    const isDue = async (): Promise<boolean> =>
      (await hosts.audit()).length > 0 || hasParcelsLeft() || readEndedEpochs(hosts.image!).length > 0;
    while ((await isDue()) && this.#scheduler.nowMs < endMs) await sleep(1_000);
    for (const key of await hosts.audit()) this.#history.find("unswept-object", `${key} is still there`);
  }

  /** The place of a client that stays for the whole run; see `Scenario.pairsClients`. */
  #lasting(role: string, index: number): ClientPlace {
    const { pairsClients, clients = Number.POSITIVE_INFINITY } = this.#scenario;
    const name = pairsClients && PAIRED.has(role) ? `client-${index % clients}` : `${role}-${index}`;
    const known = this.#lastingPlaces.get(name);
    if (known !== undefined) return known;
    // The first client of each role has relays for certain.
    const isRelayed = this.#scenario.relays !== undefined && index === 0;
    const place = this.#place(name, undefined, isRelayed ? { by: "client-id", zone: nameZone(this.#random.nextInt(ZONES)) } : undefined);
    this.#paces.push(place.pace);
    this.#lastingPlaces.set(name, place);
    return place;
  }

  /** `wanted` null: the client names no zone, so it has no relays. */
  #place(name: string, pauseMs = this.#scenario.pauseMs, wanted?: ZoneNaming | null): ClientPlace {
    const process = this.#brokers.makeProcess(name, `client-${++this.#clientCount}`);
    const pace = new Pace(process, pauseMs);
    const pickHost = (): HostAndPort => this.#brokers.pickHost(process.random);
    const naming = this.#scenario.relays === undefined || wanted === null ? undefined : (wanted ?? pickNaming(process.random));
    return {
      process,
      network: this.#network,
      history: this.#history,
      pace,
      done: (operation) => {
        pace.operations++;
        this.#history.done(operation);
      },
      pickHost,
      routes: this.#several === undefined ? undefined : new SimRoutes(process, this.#network, pickHost, naming),
      isCurrent: (host, target) => this.#brokers.isCurrent(host, target),
      getAddressChangedMs: (nodeId) => this.#hosts?.routes.getChangedMs(naming?.zone ?? "", nodeId) ?? Number.NEGATIVE_INFINITY,
      findTenure: (host, log) =>
        this.#brokers.isCurrent(host, log)
          ? (this.#hosts?.nameTenure(log.topic, log.partition) ?? this.#cluster?.current?.process.name)
          : undefined,
      nameBroker: (host) => this.#hosts?.nameBroker(host) ?? host,
      confirmsAnswers: this.#hosts !== undefined,
      followLog: () => this.#nodes?.followLog() ?? (() => true),
      isUntouched: (host) => !this.#nemesis.isOver && this.#listUntouched().includes(host),
    };
  }

  #listUntouched(): readonly string[] {
    return this.#nodes?.nodes.slice(0, this.#scenario.nodes?.untouched ?? 0).map(({ host }) => host) ?? [];
  }

  #begin(name: string, work: Promise<void>): void {
    this.#unfinished.add(name);
    work.then(
      () => this.#unfinished.delete(name),
      (error: unknown) =>
        this.#history.find("crash", `${name}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`),
    );
  }

  get #faultCount(): number {
    return this.#faults.strikes.total + this.#faults.crashPoints.total;
  }

  #result(): SimResult {
    const { seed } = this.#options;
    const { findings, operationCount, operations } = this.#history;
    const faults = this.#faultCount;
    const virtual = formatTime(this.#scheduler.nowMs);
    const verdict = findings.length === 0 ? "ok" : "FAILED";
    return {
      seed,
      scenario: this.#scenario.name,
      virtualMs: this.#scheduler.nowMs,
      operations: operationCount,
      operationsByKind: operations,
      tallies: this.#history.tallies,
      faults,
      load: this.#load,
      strikes: this.#faults.strikes.counts,
      crashPoints: this.#faults.crashPoints.counts,
      traceHash: this.#scheduler.traceHash,
      findings,
      recent: this.#scheduler.getRecent(),
      line: `seed ${seed}: ${virtual}, ${operationCount} operations, ${faults} faults, trace ${this.#scheduler.traceHash}, ${verdict}`,
    };
  }
}

function formatTime(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return `${Math.floor(seconds / 60)}m${String(seconds % 60).padStart(2, "0")}s`;
}
