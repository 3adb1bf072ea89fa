/**
 * Hosts for a cluster, with a bucket and a machine for clients, in a network of their own. README.md shows how a test uses them.
 * The test's process stays outside. Nothing is left when it ends, also if it is killed.
 */
import { spawn } from "node:child_process";
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import type { TestAuthority } from "../../support/certificates.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { addCounts, BUCKET_ENVIRONMENT, Bucket, type BucketSpeed, type RequestCounts } from "./bucket.ts";
import { Gateway } from "./gateway.ts";
import { type BrokerOptions, Host, HTTP_PORT, KAFKA_PORT, type Settings } from "./host.ts";
import { DISK, Machine } from "./machine.ts";
import { canMakeNamespaces, noNamespaces } from "./namespaces.ts";
import { type Crossing, Network } from "./network.ts";

/** The fast buckets have this number and the next two. */
const FAST_BUCKETS_MEMBER = 247;
/** The machines for clients in the zones have this number and the next two. */
const ZONE_CLIENTS_MEMBER = 250;
const BUCKET_MEMBER = 253;
const CLIENTS_MEMBER = 254;
export const WAL_FILE = `${DISK}/wal`;
const DEVICE = `file:${WAL_FILE}?size=1GiB`;

export const ZONES = ["zone-a", "zone-b", "zone-c"] as const;
/** With `HostsOptions.zones`. */
const ZONES_BUCKET = { getMs: 25, putMs: 50 };
/** The cluster's objects are below this prefix of the bucket. */
export const CLUSTER_PREFIX = "weir";

export const walSettings = {
  s3: { wal: "s3:" },
  peer: { wal: `mirror:${DEVICE},peer:` },
  "mirror-s3": { wal: `mirror:${DEVICE},s3:` },
  express: { wal: "express:" },
  "mirror-express": { wal: `mirror:${DEVICE},express:` },
  auto: { wal: `mirror:${DEVICE},auto:` },
  device: { wal: DEVICE, "cluster.brokers": "many", "advertised.host": "route" },
} as const satisfies Record<string, Settings>;

export type WalKind = keyof typeof walSettings;
export const walKinds = Object.keys(walSettings) as readonly WalKind[];

export const remoteWalKinds = walKinds.filter((kind) => kind !== "device");
/** The remote kinds that need no fast buckets. Programs run these by default. */
export const plainWalKinds = remoteWalKinds.filter((kind) => !hasFastBuckets({ wal: kind }));

function isExpress(wal: string | undefined): boolean {
  return wal?.endsWith("express:") === true;
}

export function parseWalKind(text: string): WalKind {
  const kind = walKinds.find((candidate) => candidate === text);
  if (kind === undefined) throw new Error(`no WAL kind "${text}"; there is ${walKinds.join(", ")}`);
  return kind;
}

/** Why hosts cannot run here, or undefined. */
export function whyNoHosts(): string | undefined {
  if (!hasWeir) return weirMissing;
  return canMakeNamespaces() ? undefined : noNamespaces;
}

export interface HostsOptions extends BrokerOptions {
  readonly wal: WalKind;
  /** How long the bucket takes for a request. The default is 20. */
  readonly bucketLatencyMs?: number;
  /** A model of `s3-latency.ts` for the cluster's bucket, instead of that time. */
  readonly bucketSpeed?: Extract<BucketSpeed, string>;
  /** The cluster's bucket is behind HTTPS, with a certificate from this authority. Brokers then need `AWS_CA_BUNDLE`. */
  readonly bucketAuthority?: TestAuthority;
  /** Each zone has its own part of the network and a machine for clients. The bucket takes 50 ms for a PUT, and 25 ms otherwise. */
  readonly zones?: boolean;
  /** Large packets, for limits of tens of MB a second. */
  readonly fastNetwork?: boolean;
  /**
   * Each zone has a fast bucket, and brokers have `zone.buckets`. All buckets then take the times of their model in `s3-latency.ts`.
   * Default: only for the kinds with `express:` or `auto:`.
   */
  readonly fastBuckets?: boolean;
}

interface Parts {
  readonly folder: string;
  readonly network: Network;
  readonly bucket: Bucket;
  readonly fastBuckets: ReadonlyMap<string, Bucket>;
  readonly clients: Machine;
  readonly zoneClients: ReadonlyMap<string, Machine>;
  readonly gateway: Gateway;
  readonly cleanup: AsyncDisposableStack;
}

export class Hosts {
  readonly bucket: Bucket;
  /** By zone. They are in no zone of the network, so their bytes do not count as crossing. */
  readonly fastBuckets: ReadonlyMap<string, Bucket>;
  /** The machine for clients and commands. */
  readonly clients: Machine;
  /** HOST:PORT of a load balancer before the brokers that are ready. */
  readonly bootstrap: string;
  /** Every host that was added, also the lost ones. */
  readonly all: Host[] = [];
  readonly #parts: Parts;
  readonly #options: HostsOptions;

  private constructor(parts: Parts, options: HostsOptions) {
    this.bucket = parts.bucket;
    this.fastBuckets = parts.fastBuckets;
    this.clients = parts.clients;
    this.bootstrap = parts.gateway.bootstrap;
    this.#parts = parts;
    this.#options = options;
  }

  /** A bucket and a machine for clients, and no host yet. */
  static async create(options: HostsOptions): Promise<Hosts> {
    await using cleanup = new AsyncDisposableStack();
    const folder = cleanup.use(new TemporaryFolder("hosts")).path;
    cleanup.use(removeAfterExit(folder));
    const zones = options.zones === true ? ZONES : [];
    const network = cleanup.use(await Network.create(zones, options.fastNetwork));
    const zoneClients = new Map<string, Machine>();
    for (const [index, zone] of zones.entries()) {
      network.place(ZONE_CLIENTS_MEMBER + index, zone);
      zoneClients.set(zone, cleanup.use(new Machine(`clients-${zone}`, ZONE_CLIENTS_MEMBER + index, network, folder)));
    }
    for (const machine of zoneClients.values()) await machine.boot();
    const store = cleanup.use(new Machine("bucket", BUCKET_MEMBER, network, folder));
    const clients = cleanup.use(new Machine("clients", CLIENTS_MEMBER, network, folder));
    await clients.boot();
    const [bucket, gateway] = await Promise.all([
      Bucket.start(store, folder, chooseSpeed(options), options.bucketAuthority),
      Gateway.start(clients, folder),
    ]);
    cleanup.use(gateway);
    const fastBuckets = new Map<string, Bucket>();
    for (const [index, zone] of (hasFastBuckets(options) ? ZONES : []).entries()) {
      const machine = cleanup.use(new Machine(`bucket-${zone}`, FAST_BUCKETS_MEMBER + index, network, folder));
      fastBuckets.set(zone, await Bucket.start(machine, folder, "fast"));
    }
    return new Hosts({ folder, network, bucket, fastBuckets, clients, zoneClients, gateway, cleanup: cleanup.move() }, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((host) => host[Symbol.asyncDispose]()));
    await this.#parts.cleanup.disposeAsync();
  }

  /** The hosts that are not lost. */
  get present(): Host[] {
    return this.all.filter((host) => host.state !== "lost");
  }

  /** The machine for clients in a zone. `clients`, the load balancer and the bucket are in no zone. */
  clientsIn(zone: string): Machine {
    const machine = this.#parts.zoneClients.get(zone);
    if (machine === undefined) throw new Error(`there is no machine for clients in "${zone}"`);
    return machine;
  }

  /** For `LoadOptions`: the load is one process, which opens each client's connections on the machine of that client's zone. */
  get zonedLoad(): { readonly wrapper: readonly string[]; readonly zones: Readonly<Record<string, string>> } {
    const { network, zoneClients } = this.#parts;
    const zones = Object.fromEntries([...zoneClients].map(([zone, { member }]) => [zone, network.namespaceOf(member)]));
    return { wrapper: network.wrap(this.clients.member), zones };
  }

  /** What the interfaces between the zones have counted. */
  readCrossings(): Crossing[] {
    return this.#parts.network.readCrossings();
  }

  /** Of the host that is added as the nth, from 1. */
  addressOf(nth: number): string {
    return this.#parts.network.addressOf(nth);
  }

  /** Of all fast buckets together. */
  async readFastCounts(): Promise<RequestCounts> {
    return addCounts(...(await Promise.all([...this.fastBuckets.values()].map((bucket) => bucket.readCounts()))));
  }

  /** Boots an empty host with a new address. Its broker is not started. The default zone is the one with the fewest hosts. */
  async add(zone: string = this.#getSmallestZone()): Promise<Host> {
    const { folder, network, gateway } = this.#parts;
    const member = this.all.length + 1;
    if (member >= FAST_BUCKETS_MEMBER) throw new Error(`the network has addresses for only ${FAST_BUCKETS_MEMBER - 1} hosts`);
    network.place(member, zone);
    const settings = {
      "object.store": this.bucket.urlOf(CLUSTER_PREFIX),
      "zone.buckets": [...this.fastBuckets].map(([name, bucket]) => `${name}=${bucket.urlOf(CLUSTER_PREFIX)}`).join(",") || undefined,
      listeners: `PLAINTEXT://:${KAFKA_PORT}`,
      "http.listener": `0.0.0.0:${HTTP_PORT}`,
      ...walSettings[this.#options.wal],
      ...this.#options.settings,
    };
    const host = new Host({ member, zone, network, gateway, folder, defaults: { ...this.#options, settings } });
    this.all.push(host);
    await host.boot();
    return host;
  }

  /** Adds hosts and starts their brokers at the same time. Resolves when all are ready. */
  async start(count: number): Promise<Host[]> {
    const added = await Promise.all(Array.from({ length: count }, () => this.add()));
    await Promise.all(added.map((host) => host.start()));
    return added;
  }

  /**
   * Whether every mirror with `peer:` has a holder, if there is another host, and every WAL with `express:` has a fast bucket. Both begin
   * in the cluster's bucket, and return to it while nothing else qualifies.
   */
  async hasHolders(): Promise<boolean> {
    const shows = async (host: Host, sample: string, value = 1): Promise<boolean> =>
      (await host.getAll("/metrics")).every(({ text }) => text.includes(`\n${sample} ${value}`));
    const hasHolder = (host: Host): Promise<boolean> | boolean => {
      if (isExpress(host.wal)) return shows(host, "weir_wal_side_fast");
      if (host.wal === walSettings.auto.wal) return shows(host, "weir_wal_mirror_degraded", 0);
      return host.wal !== walSettings.peer.wal || this.present.length === 1 || shows(host, 'weir_wal_side{kind="peer"}');
    };
    return (await Promise.all(this.present.map(hasHolder))).every((has) => has);
  }

  /** Whether the load balancer accepts connections. */
  setBootstrapOpen(isOpen: boolean): Promise<void> {
    return this.#parts.gateway.setOpen(isOpen);
  }

  /** Whether the load balancer sends new connections to HOST:PORT. By itself it does from a broker's first readiness until its end. */
  setBootstrapTarget(target: string, isHealthy: boolean): void {
    this.#parts.gateway.setTarget(target, isHealthy);
  }

  /** Packets from one machine to the other get lost. */
  cut(from: Machine, to: Machine): Promise<void> {
    return this.#parts.network.cut(from.member, to.member);
  }

  /** As `Network.limit`. */
  limit(machine: Machine, bytesPerSecond: number): Promise<void> {
    return this.#parts.network.limit(machine.member, bytesPerSecond);
  }

  /** Ends all cuts. */
  heal(): Promise<void> {
    return this.#parts.network.heal();
  }

  /** Runs a command of `weir` on the clients' machine, and resolves with its output. Throws if it fails. */
  weir(args: readonly string[], stdin = ""): Promise<string> {
    return mustRunTool([...this.clients.wrapper, weirExecutable, ...args], { stdin, environment: BUCKET_ENVIRONMENT });
  }

  /** Copies the logs of all hosts to a folder below build/, and returns that folder. */
  keepLogs(name: string): string {
    const folder = join(repositoryRoot, "build", "chaos", `hosts-${name}`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    for (const { logPath } of this.all) copyFileSync(logPath, join(folder, basename(logPath)));
    return folder;
  }

  #getSmallestZone(): string {
    const count = (zone: string): number => this.present.filter((host) => host.zone === zone).length;
    return ZONES.reduce((smallest, zone) => (count(zone) < count(smallest) ? zone : smallest));
  }
}

function hasFastBuckets({ fastBuckets, wal }: HostsOptions): boolean {
  return fastBuckets ?? (wal === "auto" || isExpress(walSettings[wal].wal));
}

/** Of the cluster's bucket. */
function chooseSpeed(options: HostsOptions): BucketSpeed {
  if (options.bucketSpeed !== undefined) return options.bucketSpeed;
  if (hasFastBuckets(options)) return "cluster";
  const { zones, bucketLatencyMs = 20 } = options;
  return zones === true ? ZONES_BUCKET : { getMs: bucketLatencyMs, putMs: bucketLatencyMs };
}

/** Removes the folder if this process is killed. The second of delay lets the hosts' processes end first. */
function removeAfterExit(folder: string): Disposable {
  const janitor = spawn("sh", ["-c", 'read line; sleep 1; rm -rf "$0"', folder], { detached: true, stdio: ["pipe", "ignore", "ignore"] });
  return { [Symbol.dispose]: () => janitor.kill() };
}
