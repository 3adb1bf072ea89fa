/**
 * One run of one seed: boots a broker, lets clients work while a nemesis breaks things, heals everything, and demands that each client's operations end and that
 * a reader of the whole log finds what was acknowledged.
 */
import { assert } from "../../src/base/assert.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { BucketAudit } from "./checkers/bucket-audit.ts";
import { type Finding, History, type LogModel } from "./checkers/history.ts";
import { checkRot } from "./checkers/rot-check.ts";
import { Disasters } from "./faults/disasters.ts";
import { Nemesis } from "./faults/nemesis.ts";
import { NodeNemesis } from "./faults/node-nemesis.ts";
import { SimOperator } from "./faults/sim-operator.ts";
import { runOutsider } from "./faults/sim-outsider.ts";
import { getScenario, type Scenario } from "./scenarios.ts";
import { SimConsumerGroups } from "./workloads/consumer-groups/sim-consumer-group.ts";
import { SimRecovery } from "./workloads/recovery/sim-recovery.ts";
import { SimAdmin } from "./workloads/sim-admin.ts";
import { ConnectionLost, type SimConnection } from "./workloads/sim-client.ts";
import { type ClientPlace, createSimTopic, deleteSimTopic, insist, readEnd, SimConsumer, SimProducer } from "./workloads/sim-clients.ts";
import { fetchCommitted, GroupModel, SimGroupMember } from "./workloads/sim-group.ts";
import { type HostAndPort, SimRoutes } from "./workloads/sim-routes.ts";
import { SimTables } from "./workloads/tables/sim-tables.ts";
import { SimTransactions } from "./workloads/transactions/sim-transactions.ts";
import { CALM, Faults, STORMY } from "./world/faults.ts";
import { Pace } from "./world/pace.ts";
import type { SimProcess } from "./world/process.ts";
import { Scheduler } from "./world/scheduler.ts";
import { type SimBrokers, SimCluster } from "./world/sim-cluster.ts";
import { SimNetwork } from "./world/sim-network.ts";
import { SimNodes } from "./world/sim-nodes.ts";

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
}

/** After the faults have healed, every operation must have ended by then. Repeats of a failing write or lost commit back off to a few seconds. */
const LIVENESS_BOUND_MS = 120_000;
const AUDIT_EVERY_MS = 7_000;
/** An audit reads all metadata, so a long run is audited as often as a short one, not as much more often as it is longer. */
const MAX_AUDITS = 20;
/** The longest that a request which its sender has given up may still be on its way to the bucket. */
const LATE_REQUEST_MS = 21_000;
/** After a start: the longest grace period of a scenario, and the sweep. */
const SWEEP_MS = 15_000;
/** Of 100 runs, so many end with a bit flipped on the volume. */
const ROT_PERCENT = 60;
const TOPICS = ["alpha", "beta"];
const PAIRED: ReadonlySet<string> = new Set(["producer", "consumer", "member"]);
/** From one operation to the next of clients that come and go with a topic of their own; they are not counted. */
const CHURN_PAUSE_MS = 200;
const LARGEST_CHURN_GAP_MS = 8_000;
/** Of the one that reads from all brokers. It need not read each record as soon as it is there. */
const ROAMER_PAUSE_MS = 150;

export function runSimulation(options: SimOptions): SimResult {
  return new Simulation(options).run();
}

class Simulation {
  private readonly options: SimOptions;
  private readonly scenario: Scenario;
  private readonly scheduler: Scheduler;
  private readonly random: SeededRandom;
  private readonly faults: Faults;
  private readonly network: SimNetwork;
  private readonly history: History;
  private readonly brokers: SimBrokers;
  /** The same brokers, where they are one node or several. */
  private readonly cluster: SimCluster | undefined;
  private readonly nodes: SimNodes | undefined;
  private readonly nemesis: Nemesis | NodeNemesis;
  private readonly audit: BucketAudit;
  private readonly producers: SimProducer[] = [];
  private readonly consumers: SimConsumer[] = [];
  private readonly members: SimGroupMember[] = [];
  private readonly admins: SimAdmin[] = [];
  private readonly transactions: SimTransactions;
  private readonly tables: SimTables;
  private readonly consumerGroups: SimConsumerGroups;
  /** Both exist in scenarios with the recovery commands. */
  readonly #recovery: SimRecovery | undefined;
  readonly #disasters: Disasters | undefined;
  private operator: SimOperator | undefined;
  private group: GroupModel | undefined;
  private readonly unfinished = new Set<string>();
  private isOver = false;
  private auditsEnded = 0;
  private healedMs = 0;
  private clientCount = 0;
  /** Clients that stay. */
  private readonly paces: Pace[] = [];
  private readonly lastingPlaces = new Map<string, ClientPlace>();
  private load: Load = { windowMs: 0, clients: 0, leastOperations: 0, faults: 0, moves: 0, takeovers: 0 };

  constructor(options: SimOptions) {
    this.options = options;
    this.scenario = getScenario(options.scenario);
    this.scheduler = new Scheduler(options.seed, options.wantsTrace);
    this.random = new SeededRandom(options.seed ^ 0x5eed);
    this.faults = new Faults({ ...CALM });
    this.faults.storeLatencyMs = this.scenario.storeLatencyMs ?? this.faults.storeLatencyMs;
    this.network = new SimNetwork(this.faults);
    this.history = new History(this.scheduler);
    this.history.isCalm = this.scenario.rates === CALM;
    const { scheduler, random, faults, network, history } = this;
    const parts = { scheduler, random, faults, network, history };
    const launcherOptions = {
      ...parts,
      seed: random.nextInt(2 ** 31),
      sizes: this.scenario.pickSizes(random),
      crashesAreFindings: options.crashesAreFindings ?? true,
      largestSkewMs: this.scenario.largestSkewMs,
    };
    const { nodes, everyMs } = this.scenario;
    if (nodes === undefined) {
      this.brokers = this.cluster = new SimCluster(launcherOptions);
      this.nemesis = new Nemesis({ ...parts, cluster: this.cluster, scenario: this.scenario });
    } else {
      this.brokers = this.nodes = new SimNodes(launcherOptions, nodes);
      this.nemesis = new NodeNemesis({ ...parts, cluster: this.nodes, actions: nodes.actions, everyMs, untouched: nodes.untouched ?? 0 });
    }
    this.transactions = new SimTransactions({
      workers: this.scenario.transactionWorkers,
      random,
      history,
      lasting: (name) => this.lasting(name, 0),
      place: (name) => this.place(name),
      begin: (name, work) => this.begin(name, work),
    });
    this.tables = new SimTables({
      count: this.scenario.tableClients ?? 0,
      partitions: this.scenario.partitions,
      changesTopics: this.scenario.changesTables ?? false,
      history,
      lasting: (name) => this.lasting(name, 0),
      place: (name) => this.place(name),
      begin: (name, work) => this.begin(name, work),
    });
    this.consumerGroups = new SimConsumerGroups({
      subscribers: this.scenario.subscribers,
      mixedSubscribers: this.scenario.mixedSubscribers,
      isCooperative: options.seed % 2 === 1,
      haste: this.scenario.haste,
      history,
      lasting: (name) => this.lasting(name, 0),
      place: (name) => this.place(name),
      begin: (name, work) => this.begin(name, work),
      restart: () => this.brokers.restart("takeover"),
    });
    if (this.nodes !== undefined && nodes?.disasters !== undefined) {
      const begin = (name: string, work: Promise<void>): void => this.begin(name, work);
      const recovery = new SimRecovery({ history, client: this.lasting("recovery", 0), keeper: this.place("keeper"), begin });
      this.#recovery = recovery;
      this.#disasters = new Disasters({
        ...launcherOptions,
        plan: nodes.disasters,
        process: this.nodes.makeProcess("disasters", "disasters"),
        cluster: this.nodes,
        announce: (loss) => recovery.announce(loss),
      });
    }
    const auditor = this.brokers.makeProcess("auditor", "auditor");
    // What an auditor finds is no client's finding.
    this.audit = new BucketAudit(this.brokers.bucket, auditor, (anomaly, detail) => {
      if (options.crashesAreFindings ?? true) history.find(anomaly, detail);
    });
  }

  /** Reads the bucket every few seconds, each time within one event. */
  private auditOften(): void {
    const everyMs = Math.max(AUDIT_EVERY_MS, (this.minutes * 60_000) / MAX_AUDITS);
    this.scheduler.post(undefined, everyMs, "audit", () => {
      if (this.isOver) return;
      const before = this.auditsEnded;
      void Promise.all([this.audit.run(), this.nodes?.audit()]).then(() => this.auditsEnded++);
      this.scheduler.post(undefined, 0, "audit.check", () => assert(this.auditsEnded === before + 1, "an audit takes no time"));
      this.auditOften();
    });
  }

  run(): SimResult {
    const rejections: unknown[] = [];
    this.drive().catch((error: unknown) => rejections.push(error));
    const deadlineMs = this.minutes * 60_000 + 4 * LIVENESS_BOUND_MS;
    while (!this.isOver && this.history.findings.length < 5) {
      if (rejections.length > 0) throw rejections[0];
      if (!this.scheduler.step()) {
        this.history.find("stuck", "nothing is due any more");
        break;
      }
      if (this.scheduler.nowMs > deadlineMs) {
        this.history.find("stuck", `the run does not end; unfinished: ${[...this.unfinished].join(", ")}`);
        break;
      }
    }
    return this.result();
  }

  private get minutes(): number {
    return this.options.minutes ?? 2;
  }

  private async drive(): Promise<void> {
    const driver = this.place("driver");
    this.brokers.start();
    while (this.nodes?.isWhole === false) await driver.process.clock.sleep(20);
    for (const topic of TOPICS) await createSimTopic(driver, topic, this.scenario.partitions);
    await this.transactions.prepare(driver);
    await this.tables.prepare(driver);
    await this.consumerGroups.prepare(driver);
    await this.#recovery?.prepare(driver);
    this.startClients();
    this.auditOften();
    this.faults.rates = { ...STORMY, ...this.scenario.rates };
    this.nemesis.start();
    if (this.#disasters !== undefined) this.begin("disasters", this.#disasters.run());
    if (this.scenario.churnsTopics) this.begin("churn", this.churn());
    const beginMs = this.scheduler.nowMs;
    await driver.process.clock.sleep(this.minutes * 60_000);
    this.load = {
      windowMs: this.scheduler.nowMs - beginMs,
      clients: this.paces.length,
      leastOperations: Math.min(...this.paces.map((pace) => pace.operations)),
      faults: this.faultCount,
      moves: this.nodes?.moves ?? 0,
      takeovers: this.nodes?.takeovers ?? 0,
    };
    await this.heal(driver.process);
    await this.finish(driver);
    this.isOver = true;
  }

  private startClients(): void {
    // Readers of these topics expect every offset. Where WALs are lost, the topics stay empty.
    const topics = this.#disasters === undefined ? TOPICS : [];
    const logs = topics.flatMap((topic) =>
      Array.from({ length: this.scenario.partitions }, (_, partition) => this.history.log(topic, partition)),
    );
    const parts = this.apart(logs);
    for (let index = 0; index < this.scenario.producers * parts.length; index++) {
      const { largePercent, evenBatchBytes } = this.scenario;
      const producer = new SimProducer(
        this.lasting("producer", index),
        index + 1,
        parts[index % parts.length] ?? logs,
        largePercent,
        evenBatchBytes,
      );
      this.producers.push(producer);
      this.begin(`producer-${index}`, producer.run());
    }
    for (let index = 0; index < this.scenario.consumers * parts.length; index++) {
      const own = parts[index] ?? logs.filter(() => this.random.chance(60));
      const consumer = new SimConsumer(this.lasting("consumer", index), `consumer-${index}`, own.length === 0 ? logs : own);
      this.consumers.push(consumer);
      this.begin(`consumer-${index}`, consumer.run());
    }
    for (let index = 0; index < this.scenario.admins; index++) {
      const admin = new SimAdmin(this.lasting("admin", index), `admin-${index}`);
      this.admins.push(admin);
      this.begin(`admin-${index}`, admin.run());
    }
    for (let index = 0; index < this.scenario.visitors; index++) this.begin(`visitors-${index}`, this.visit(index, logs));
    if (this.scenario.members > 0) this.startMembers(logs);
    this.transactions.start();
    this.tables.start();
    this.consumerGroups.start();
    this.#recovery?.start();
    if (this.scenario.nodes !== undefined) {
      if (this.consumers.length > 0) this.startRoamer(logs);
      this.operator = new SimOperator(this.place("operator"), this.scenario.nodes);
      this.begin("operator", this.operator.run());
      if (this.nodes !== undefined) this.startUninvited(this.nodes);
    }
  }

  /** Processes that must not become part of the cluster. */
  private startUninvited(nodes: SimNodes): void {
    const { network, faults, scenario } = this;
    if (scenario.nodes?.earlierFormat !== undefined) nodes.startFirstRelease();
    if (scenario.nodes?.hasOutsider !== true) return;
    const process = nodes.makeProcess("outsider", "outsider");
    const isOver = (): boolean => this.nemesis.isOver;
    this.begin("outsider", runOutsider({ process, network, faults, topic: TOPICS[0]!, readImage: () => nodes.image, isOver }));
  }

  /** Reads from all brokers, as most consumers do. */
  private startRoamer(logs: readonly LogModel[]): void {
    // Where one client does everything, at its pace.
    const place = this.scenario.clients === undefined ? this.place("roamer", ROAMER_PAUSE_MS) : this.lasting("consumer", 0);
    const roamer = new SimConsumer(place, "roamer", logs);
    this.consumers.push(roamer);
    this.begin("consumer of all brokers", roamer.run());
  }

  private startMembers(logs: readonly LogModel[]): void {
    this.group = new GroupModel("sim-group", logs);
    for (let index = 0; index < this.scenario.members; index++) {
      const member = new SimGroupMember(this.lasting("member", index), `member-${index}`, this.group);
      this.members.push(member);
      this.begin(`member-${index}`, member.run());
    }
  }

  /** What was acknowledged as committed is answered, also by a coordinator that begins anew. */
  private async checkCommitted(driver: ClientPlace): Promise<void> {
    const { group } = this;
    if (group === undefined || this.members.length === 0) return;
    const check = async (connection: SimConnection): Promise<void> => {
      const committed = await fetchCommitted(connection, group, group.logs);
      const answers = [...committed];
      if (!driver.isCurrent(connection.host, group) || answers.some(([, { errorCode }]) => errorCode !== 0)) {
        await driver.process.clock.sleep(100);
        throw new ConnectionLost("again");
      }
      for (const [log, { offset }] of answers) {
        const due = group.getAcknowledged(log);
        if (offset < due)
          log.find("nonmonotonic-offset", `the group's committed offset is ${offset} at the end, and ${due} was acknowledged`);
      }
    };
    await insist(driver, check, group);
  }

  /** Topics that come and go: produced to, read and deleted again. */
  private async churn(): Promise<void> {
    for (let round = 1; !this.nemesis.isOver; round++) {
      const place = this.place(`churn-${round}`, CHURN_PAUSE_MS);
      const topic = `churn-${round}`;
      await createSimTopic(place, topic, 1);
      const log = this.history.log(topic, 0);
      const producer = new SimProducer(place, 1000 + round, [log]);
      const producing = producer.run();
      await place.process.clock.sleep(2000 + this.random.nextFloat() * 8000);
      producer.stop();
      await producing;
      await this.readWhole(place, log);
      await deleteSimTopic(place, topic);
      await place.process.clock.sleep(this.random.nextFloat() * LARGEST_CHURN_GAP_MS);
      place.process.kill("done");
    }
  }

  /** Idempotent producers with ids of their own that come and go. */
  private async visit(index: number, logs: readonly LogModel[]): Promise<void> {
    for (let round = 1; !this.nemesis.isOver; round++) {
      const place = this.place(`visitor-${index}-${round}`);
      const producer = new SimProducer(place, 10_000 * (index + 1) + round, logs);
      const producing = producer.run();
      await place.process.clock.sleep(300 + this.random.nextFloat() * 3000);
      producer.stop();
      await producing;
      place.process.kill("done");
    }
  }

  private async heal(driver: SimProcess): Promise<void> {
    this.scheduler.remember("everything heals");
    this.history.disturbedMs = this.scheduler.nowMs;
    this.nemesis.stop();
    this.#disasters?.stop();
    this.faults.heal();
    this.network.heal(this.scheduler.nowMs);
    this.healedMs = this.scheduler.nowMs;
    this.brokers.wake();
    this.nodes?.upgrade();
    await driver.clock.sleep(1);
  }

  /** Every operation ends, and the whole log is there, also for a process that begins with volume and bucket alone. */
  private async finish(driver: ClientPlace): Promise<void> {
    for (const producer of this.producers) producer.stop();
    for (const member of this.members) member.stop();
    for (const admin of this.admins) admin.stop();
    this.transactions.stop();
    this.tables.stop();
    this.#recovery?.stop();
    this.operator?.stop();
    await this.consumerGroups.settle(driver);
    this.consumerGroups.stop();
    const sleep = (ms: number): Promise<void> => driver.process.clock.sleep(ms);
    const endMs = this.scheduler.nowMs + LIVENESS_BOUND_MS;
    const isBusy = (): boolean => [...this.unfinished].some((name) => !name.startsWith("consumer"));
    while (isBusy() && this.scheduler.nowMs < endMs) await sleep(250);
    if (isBusy())
      this.history.find("stuck", `${[...this.unfinished].join(", ")} did not end within ${LIVENESS_BOUND_MS} ms after the faults`);
    await this.readOn(driver);
    await this.checkCommitted(driver);
    // Over the sessions that they have: a restart would found new ones.
    while (this.unfinished.size > 0 && this.scheduler.nowMs < endMs + LIVENESS_BOUND_MS) await sleep(250);
    if (this.unfinished.size > 0) this.history.find("stuck", `${[...this.unfinished].join(", ")} did not end`);
    for (const consumer of this.consumers) consumer.checkComplete();
    await this.tables.checkEnd(driver);
    await this.transactions.whenEnded(driver);
    await this.#recovery?.checkEnd(driver);
    await this.operator?.settle();
    await sleep(Math.max(0, this.healedMs + LATE_REQUEST_MS - this.scheduler.nowMs));
    this.brokers.restart("last restart");
    await this.readEverything(driver);
    await this.checkCommitted(driver);
    for (const admin of this.admins) await admin.check();
    await this.tables.checkEnd(driver);
    await this.transactions.checkEnd(driver);
    await this.#recovery?.checkEnd(driver);
    await this.consumerGroups.checkEnd(driver);
    await sleep(SWEEP_MS);
    // No client sees them.
    if (this.options.crashesAreFindings ?? true) {
      while (this.brokers.listLeftovers().length > 0 && this.scheduler.nowMs < endMs + LIVENESS_BOUND_MS) await sleep(250);
      for (const name of this.brokers.listLeftovers()) this.history.find("stuck", `${name} was replaced and has not stopped`);
    }
    await this.audit.run(true);
    await this.nodes?.audit();
    const { cluster, faults, random } = this;
    const logs = [...this.history.logs.values()].filter((log) => TOPICS.includes(log.topic));
    if (cluster !== undefined && random.chance(ROT_PERCENT))
      await checkRot({ cluster, faults, logs, random, place: (name) => this.place(name) });
  }

  /** Consumers go on to where the logs end now; where there are none, somebody reads it all. */
  private async readOn(driver: ClientPlace): Promise<void> {
    if (this.consumers.length === 0) return this.readEverything(driver);
    const ends = await this.readEnds(driver);
    for (const consumer of this.consumers) consumer.stopAt(ends);
  }

  /** All logs from their beginning, with one reader, as a new consumer does. */
  private async readEverything(driver: ClientPlace): Promise<void> {
    const ends = await this.readEnds(driver);
    for (const logs of this.apart([...ends.keys()])) {
      const reader = new SimConsumer(driver, "reader of all", logs);
      reader.stopAt(ends);
      await reader.run();
      reader.checkComplete();
    }
  }

  /** What one client can reach over one connection. */
  private apart(logs: readonly LogModel[]): readonly (readonly LogModel[])[] {
    return this.nodes === undefined ? [logs] : logs.map((log) => [log]);
  }

  private async readEnds(driver: ClientPlace): Promise<Map<LogModel, number>> {
    const ends = new Map<LogModel, number>();
    for (const log of this.history.logs.values()) if (TOPICS.includes(log.topic)) ends.set(log, await readEnd(driver, log));
    return ends;
  }

  /** Reads a log from its beginning and checks that nothing is missing. */
  private async readWhole(place: ClientPlace, log: LogModel): Promise<void> {
    const end = await readEnd(place, log);
    const reader = new SimConsumer(place, `reader of ${log.name}`, [log]);
    reader.stopAt(new Map([[log, end]]));
    await reader.run();
    reader.checkComplete();
  }

  /** The place of a client that stays for the whole run; see `Scenario.pairsClients`. */
  private lasting(role: string, index: number): ClientPlace {
    const { pairsClients, clients = Number.POSITIVE_INFINITY } = this.scenario;
    const name = pairsClients && PAIRED.has(role) ? `client-${index % clients}` : `${role}-${index}`;
    const known = this.lastingPlaces.get(name);
    if (known !== undefined) return known;
    const place = this.place(name);
    this.paces.push(place.pace);
    this.lastingPlaces.set(name, place);
    return place;
  }

  private place(name: string, pauseMs = this.scenario.pauseMs): ClientPlace {
    const process = this.brokers.makeProcess(name, `client-${++this.clientCount}`);
    const pace = new Pace(process, pauseMs);
    const pickHost = (): HostAndPort => this.brokers.pickHost(process.random);
    return {
      process,
      network: this.network,
      history: this.history,
      pace,
      done: (operation) => {
        pace.operations++;
        this.history.done(operation);
      },
      pickHost,
      routes: this.nodes === undefined ? undefined : new SimRoutes(process, this.network, pickHost),
      isCurrent: (host, target) => this.brokers.isCurrent(host, target),
      isUntouched: (host) => !this.nemesis.isOver && this.listUntouched().includes(host),
    };
  }

  private listUntouched(): readonly string[] {
    return this.nodes?.nodes.slice(0, this.scenario.nodes?.untouched ?? 0).map(({ host }) => host) ?? [];
  }

  private begin(name: string, work: Promise<void>): void {
    this.unfinished.add(name);
    work.then(
      () => this.unfinished.delete(name),
      (error: unknown) => this.history.find("crash", `${name}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`),
    );
  }

  private get faultCount(): number {
    return this.faults.strikes.total + this.faults.crashPoints.total;
  }

  private result(): SimResult {
    const { seed } = this.options;
    const { findings, operationCount, operations } = this.history;
    const faults = this.faultCount;
    const virtual = formatTime(this.scheduler.nowMs);
    const verdict = findings.length === 0 ? "ok" : "FAILED";
    return {
      seed,
      scenario: this.scenario.name,
      virtualMs: this.scheduler.nowMs,
      operations: operationCount,
      operationsByKind: operations,
      faults,
      load: this.load,
      strikes: this.faults.strikes.counts,
      crashPoints: this.faults.crashPoints.counts,
      traceHash: this.scheduler.traceHash,
      findings,
      recent: this.scheduler.getRecent(),
      line: `seed ${seed}: ${virtual}, ${operationCount} operations, ${faults} faults, trace ${this.scheduler.traceHash}, ${verdict}`,
    };
  }
}

function formatTime(ms: number): string {
  const seconds = Math.floor(ms / 1000);
  return `${Math.floor(seconds / 60)}m${String(seconds % 60).padStart(2, "0")}s`;
}
