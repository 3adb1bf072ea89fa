/** The hosts and clients of the ordinary cluster, and what the steps read from them. README.md describes it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../support/certificates.ts";
import { canLimitMemory, LimitedMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { hasLoadClients, noLoadClients } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type Host, KAFKA_PORT, RELAY_PORTS, type Settings } from "../hosts/host.ts";
import { Hosts, WAL_FILE, whyNoHosts, ZONES } from "../hosts/hosts.ts";
import { DISK, type Machine } from "../hosts/machine.ts";
import { buildOrdinaryClients, type Leader, type Load, OrdinaryClients } from "./clients.ts";

export const MEMORY_BYTES = 2 * 1024 ** 3;
export const LOGIN = { user: "admin", password: "ordinary-password" };
/** These are on every machine. */
export const FILES = { authority: `${DISK}/ca.pem`, weir: `${DISK}/admin.properties`, java: `${DISK}/java.properties` };

const SCRAM = ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512"];
/** The settings of `weir` and of librdkafka. */
export const OWN_LOGIN = [...SCRAM, `ssl.ca.location=${FILES.authority}`, `sasl.username=${LOGIN.user}`, `sasl.password=${LOGIN.password}`];
export const JAVA_LOGIN = [
  ...[...SCRAM, "ssl.truststore.type=PEM", `ssl.truststore.location=${FILES.authority}`],
  `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${LOGIN.user}" password="${LOGIN.password}";`,
];

/** Those of docs/production.md, step 4. Its derived defaults are written out, so that earlier releases run with the same values. */
export const PRODUCTION: Settings = {
  "zone.relay.ports": RELAY_PORTS,
  "machine.capacity": "130000000",
  listeners: `SASL_SSL://:${KAFKA_PORT}`,
  "peer.listener": ":9192",
  "http.listener": "https://0.0.0.0:8080",
  "sasl.enabled.mechanisms": "SCRAM-SHA-512",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:admin",
};

export interface ClusterOptions extends Load {
  /** The size of each WAL file, which also holds the replicas. production.md has 16GiB. */
  readonly walSize: string;
  /** Each zone has a fast bucket. Brokers use them only if a setting names them. */
  readonly hasZoneBuckets?: boolean;
  readonly executable?: string | undefined;
  readonly settings?: Settings;
  say(line: string): void;
}

export const FULL_SIZE = { slowTopics: 30, fastPartitions: 12, fastBytesPerSecond: 2e6, walSize: "16GiB", patienceSeconds: 300 };

export function whyNoOrdinaryCluster(): string | undefined {
  return whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients) ?? (canLimitMemory ? undefined : noLimitedMemory);
}

export class OrdinaryCluster {
  readonly hosts: Hosts;
  readonly options: ClusterOptions;
  /** The first three hosts, as a DNS name would list them. The hosts' load balancer would hide the clients' addresses, and so their zones. */
  readonly bootstrap: string;
  readonly clients: OrdinaryClients;
  readonly findings: string[] = [];
  /** Of each broker that starts from now on. */
  timers: Settings = {};
  readonly #authority: TestAuthority;
  readonly #memories = new Map<Host, LimitedMemory>();

  private constructor(hosts: Hosts, authority: TestAuthority, options: ClusterOptions) {
    [this.hosts, this.#authority, this.options] = [hosts, authority, options];
    this.bootstrap = [1, 2, 3].map((member) => `${hosts.addressOf(member)}:${KAFKA_PORT}`).join();
    for (const machine of [hosts.clients, ...ZONES.map((zone) => hosts.clientsIn(zone))]) this.#install(machine);
    const access = { authority: join(hosts.clients.diskPath, "ca.pem"), login: `${LOGIN.user}:${LOGIN.password}` };
    this.clients = new OrdinaryClients(hosts, options, { bootstrap: this.bootstrap, ...access });
  }

  /** No host runs yet. */
  static async create(options: ClusterOptions): Promise<OrdinaryCluster> {
    await buildOrdinaryClients();
    const authority = new TestAuthority();
    const place = {
      zones: true,
      fastBuckets: options.hasZoneBuckets === true,
      bucketSpeed: "standard",
      bucketAuthority: authority,
    } as const;
    return new OrdinaryCluster(await Hosts.create({ wal: "auto", ...place }), authority, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.clients[Symbol.dispose]();
    await this.hosts[Symbol.asyncDispose]();
    for (const memory of this.#memories.values()) memory[Symbol.dispose]();
  }

  /** Starts a host in each zone, and creates the topics. No record is written yet. */
  async start(): Promise<void> {
    await Promise.all(ZONES.map((zone) => this.addHost(zone)));
    await this.clients.tell("create");
    await this.waitWhole();
  }

  async addHost(zone: string): Promise<Host> {
    const host = await this.hosts.add(zone);
    const { key, cert } = this.#authority.issue(host.name, { addresses: [host.address, this.hosts.clients.address] });
    writeFileSync(join(host.diskPath, "broker.pem"), key + cert);
    this.#install(host);
    host.https = { ca: this.#authority.cert, login: `${LOGIN.user}:${LOGIN.password}` };
    this.#memories.set(host, new LimitedMemory(MEMORY_BYTES));
    await this.startBroker(host);
    return host;
  }

  startBroker(host: Host): Promise<void> {
    const { executable, walSize } = this.options;
    const settings = {
      ...PRODUCTION,
      "zone.buckets": undefined,
      "zone.subnets": ZONES.map((zone) => `${zone}=${this.hosts.clientsIn(zone).address}/32`).join(),
      wal: `mirror:file:${WAL_FILE}?size=${walSize},auto:`,
      "ssl.keystore.location": `${DISK}/broker.pem`,
      ...this.timers,
      ...this.options.settings,
    };
    const variables = [`AWS_CA_BUNDLE=${FILES.authority}`, `KAFKA_CLIENT_USERS=${LOGIN.user}`, `KAFKA_CLIENT_PASSWORDS=${LOGIN.password}`];
    return host.start({
      settings: Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== "")),
      wrapper: [...this.#memories.get(host)!.wrapper, "env", ...variables],
      ...(executable && { executable }),
    });
  }

  /** Kills all brokers at once, and starts them again. The first ones take the others' partitions, which are then moved back. */
  async restartAll(timers = this.timers): Promise<void> {
    const places = new Map((await this.listLeaders()).map((leader) => [nameOf(leader), leader.nodeId]));
    this.timers = timers;
    await Promise.all(this.hosts.present.map((host) => host.kill()));
    await Promise.all(this.hosts.present.map((host) => this.startBroker(host)));
    await this.waitUntil("the partitions are back", () =>
      this.tryPlace((leaders) => leaders.map((leader) => ({ ...leader, nodeId: places.get(nameOf(leader))! }))),
    );
  }

  async listLeaders(): Promise<Leader[]> {
    return (await this.clients.tell("leaders")).filter(({ topic }) => /^(orders|stock|clicks)/.test(topic));
  }

  /** Moves the partitions that `plan` returns to their new leaders. Returns whether all were there already. */
  async tryPlace(plan: (leaders: readonly Leader[]) => readonly Leader[]): Promise<boolean> {
    const leaders = await this.listLeaders();
    const places = new Map(leaders.map((leader) => [nameOf(leader), leader.nodeId]));
    const moves = plan(leaders).filter((move) => move.nodeId !== places.get(nameOf(move)));
    for (const [to, moved] of Map.groupBy(moves, ({ nodeId }) => nodeId)) await this.move(moved, to);
    return moves.length === 0;
  }

  /** Runs a command of `weir` as the administrator. */
  weir(...args: readonly string[]): Promise<string> {
    return this.hosts.weir([...args, "--command-config", FILES.weir]);
  }

  waitUntil(what: string, condition: () => Promise<boolean>): Promise<number> {
    return waitUntil(what, condition, { limitMs: 1000 * this.options.patienceSeconds, everyMs: 500 });
  }

  /**
   * Waits until each WAL has its replica on that side, and gives each broker a third of each topic. The balancer evens out the work, and
   * would leave the brokers with very different numbers of slow partitions.
   */
  async waitWhole(side: "peer" | "other-bucket" = "peer"): Promise<void> {
    const nodeIds = this.hosts.present.map(findNodeId);
    await this.waitUntil("the cluster is whole", async () => {
      const isEven = await this.tryPlace((leaders) =>
        [...Map.groupBy(leaders, ({ topic }) => topic).values()].flatMap((ofTopic) => planEvenShares(ofTopic, nodeIds)),
      );
      const metrics = await Promise.all(this.hosts.present.map((host) => host.get("/metrics")));
      return isEven && metrics.every(({ text }) => text.includes(`\nweir_wal_side{kind="${side}"} 1`));
    });
  }

  /** Waits until the clients of the first zone get a relay's port for every broker of the other zones, if relays have ports. */
  async waitRoutes(): Promise<void> {
    const { settings = {} } = this.options;
    if (settings["zone.relay"] === "none" || settings["zone.relay.ports"] === "") return;
    const list = ["kcat", "-L", "-b", `${this.hostIn(ZONES[0]).address}:${KAFKA_PORT}`, ...OWN_LOGIN.flatMap((each) => ["-X", each])];
    await this.waitUntil("every broker has its relay", async () => {
      const { stdout } = await this.hosts.clientsIn(ZONES[0]).run(list);
      const relayed = [...stdout.matchAll(/ broker \d+ at \S+:(\d+)/g)].filter(([, port]) => Number(port) !== KAFKA_PORT);
      return relayed.length === this.hosts.present.filter(({ zone }) => zone !== ZONES[0]).length;
    });
  }

  /** The zone's oldest host. */
  hostIn(zone: string): Host {
    return this.hosts.present.find((host) => host.zone === zone)!;
  }

  async move(partitions: readonly Leader[], toNodeId: number): Promise<void> {
    await this.weir("cluster", "move", ...partitions.map(nameOf), "--to", `${toNodeId}`);
  }

  /** The sum over all brokers. */
  async readMetric(name: string): Promise<number> {
    return (await Promise.all(this.hosts.present.map((host) => host.readMetric(name)))).reduce((sum, value) => sum + value, 0);
  }

  /** The GETs of segment objects since the start. */
  async readGets(): Promise<{ readonly count: number; readonly bytes: number }> {
    const { bucket } = this.hosts;
    return { count: (await bucket.readCounts())["GET data"] ?? 0, bytes: (await bucket.readBytes())["GET data"] ?? 0 };
  }

  /** The objects that uploads have written, and how many of them no merge has read. */
  async countUploads(): Promise<{ readonly all: number; readonly unmerged: number }> {
    const all = Object.keys(await this.hosts.bucket.readSizes()).filter((key) => /\/data\/.*-(cut|part)[a-j]+(-raw)?$/.test(key)).length;
    return { all, unmerged: this.hosts.all.flatMap(listMerges).reduce((left, count) => left - count, all) };
  }

  /** Of the broker with its children. A host that is still being added has none. */
  readMemoryBytes(host: Host): number {
    return this.#memories.get(host)?.readUsedBytes() ?? 0;
  }

  /** Findings about processes that have crashed, or that the kernel has killed for lack of memory. */
  listHarms(): string[] {
    return [...this.#memories].flatMap(([host, memory]) => [
      ...(memory.countKills() > 0 ? [`${host.name} ran out of memory`] : []),
      ...host.exitCodes.filter((code) => code !== 0).map((code) => `the broker of ${host.name} ended with ${code}`),
      ...(host.log().match(/^.* broker\.crashed .{0,400}/gm) ?? []),
    ]);
  }

  #install({ diskPath }: Machine): void {
    const bootstrap = `bootstrap.servers=${this.hosts.bootstrap}`;
    writeFileSync(join(diskPath, "ca.pem"), this.#authority.cert);
    writeFileSync(join(diskPath, "admin.properties"), [bootstrap, ...OWN_LOGIN].join("\n"));
    writeFileSync(join(diskPath, "java.properties"), [bootstrap, ...JAVA_LOGIN].join("\n"));
  }
}

/** Returns the partitions that must move, each with its new leader. */
function planEvenShares(leaders: readonly Leader[], nodeIds: readonly number[]): Leader[] {
  const counts = new Map(nodeIds.map((nodeId) => [nodeId, 0]));
  const mostCount = Math.ceil(leaders.length / nodeIds.length);
  const tryGive = (nodeId: number): boolean =>
    (counts.get(nodeId) ?? mostCount) < mostCount && !!counts.set(nodeId, counts.get(nodeId)! + 1);
  return leaders.filter(({ nodeId }) => !tryGive(nodeId)).map((each) => ({ ...each, nodeId: nodeIds.find(tryGive)! }));
}

export const nameOf = ({ topic, partition }: Leader): string => `${topic}:${partition}`;

export function findNodeId(host: Host): number {
  return Number([...host.log().matchAll(/ broker\.started .*?nodeId=(\d+)/g)].at(-1)?.[1]);
}

/** The number of uploaded objects in each merge of this host. */
export function listMerges(host: Host): number[] {
  return [...host.log().matchAll(/ merge\.done .*?inputCount=(\d+)/g)].map(([, count]) => Number(count));
}
