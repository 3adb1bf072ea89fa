/**
 * Brokers on hosts of their own. A host has a boot id, an address, a zone and a volume, and its supervisor starts the broker again when
 * it has ended. Each boot has another boot id and address. The volume has the same path on every host.
 *
 * A host that is lost or has crashed is silent: nobody gets a reset from its address.
 */

import type { World } from "../../../src/broker/world.ts";
import type { Config } from "../../../src/config/config.ts";
import { REGION_COUNT } from "../../../src/config/limits.ts";
import type { BrokerState } from "../../../src/metadata/entities.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { isInUse, listHeldBy } from "../../../src/metadata/takeovers/remote-wals.ts";
import { CLUSTER_STORE } from "../../../src/storage/wal/sides/wal-side.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { listRemains } from "../checkers/fast-bucket-remains.ts";
import { OwnershipWatch } from "../checkers/ownership-watch.ts";
import { RouteWatch } from "../checkers/route-watch.ts";
import { isBornDead, SideAudit } from "../checkers/side-audit.ts";
import type { HostAndPort, Target } from "../workloads/sim-routes.ts";
import { BrokerLauncher, type Incarnation, KAFKA_PORT, type LauncherOptions } from "./broker-launcher.ts";
import { FastBucket, renderZoneBuckets } from "./fast-bucket.ts";
import { type SimProcess, WALL_BASE_MS } from "./process.ts";
import { SimCloud } from "./sim-cloud.ts";
import type { SimBrokers } from "./sim-cluster.ts";
import { SimDisk } from "./sim-disk.ts";
import { type Boot, SimMachines } from "./sim-machines.ts";
import { makeSimConfig } from "./sim-world.ts";
import { readOwnHeader } from "./volume-content.ts";
import { WatchedBucket } from "./watched-bucket.ts";

export const WAL_PATH = "/var/lib/weir/wal";
/** Of a volume that an operator has attached for a command. */
export const ATTACHED_PATH = "/mnt/attached";
export const SECOND_BUCKET = "s3://second/sides";
const DEVICE = `file:${WAL_PATH}`;

/** The values of the setting `wal`. */
export const WAL_KINDS = {
  s3: "s3:",
  "s3-second": SECOND_BUCKET,
  peer: `mirror:${DEVICE},peer:`,
  "mirror-s3": `mirror:${DEVICE},s3:`,
  "mirror-second": `mirror:${DEVICE},${SECOND_BUCKET}`,
  express: "express:",
  "mirror-express": `mirror:${DEVICE},express:`,
  device: DEVICE,
  auto: `mirror:${DEVICE},auto:`,
} as const;
export type WalKindName = keyof typeof WAL_KINDS;

export function hasDevice(kind: WalKindName): boolean {
  return WAL_KINDS[kind].includes(DEVICE);
}

/** Its volume also stores the replicas of other WALs. */
export const hasRegions = (kind: WalKindName): boolean => kind === "peer" || kind === "auto";
export const usesFastBuckets = (kind: WalKindName): boolean => kind.endsWith("express") || kind === "auto";

export interface HostSpec {
  readonly kind: WalKindName;
  /** `broker.rack`. Default: none. */
  readonly zone?: string | undefined;
  /** `node.id`. Default: none. */
  readonly nodeId?: number | undefined;
  /** More of its broker's configuration, `key=value`. */
  readonly settings?: readonly string[] | undefined;
  /** Default: a blank one. */
  readonly disk?: SimDisk | undefined;
  /** The name of a host with which it shares its boot id, so that their brokers count as those of one machine. */
  readonly beside?: string | undefined;
}

export interface SimHost {
  readonly name: string;
  readonly zone: string | undefined;
  readonly nodeId: number | undefined;
  readonly cloud: SimCloud;
  readonly beside: string | undefined;
  /** Of the next start. */
  kind: WalKindName;
  settings: readonly string[];
  disk: SimDisk;
  address: string;
  bootId: string;
  state: "up" | "frozen" | "down" | "lost";
  /** The supervisor does not start the broker. */
  isHeld: boolean;
  current: Incarnation | undefined;
  /** Its last broker has promised that nothing depends on the volume, and none has started since. */
  hasStoppedCleanly: boolean;
}

export class SimHosts implements SimBrokers {
  readonly bucket: WatchedBucket;
  readonly secondBucket: WatchedBucket;
  /** All brokers have them in `zone.buckets`, unless the settings of their host have another value. */
  readonly fastBuckets: readonly FastBucket[];
  readonly launcher: BrokerLauncher;
  readonly machines: SimMachines;
  /** Without those that are lost. */
  readonly hosts: SimHost[] = [];
  /** Called when a broker's process has been launched, and when one has ended. */
  readonly startListeners = new Set<(host: SimHost, process: SimProcess) => void>();
  readonly endListeners = new Set<(host: SimHost, process: SimProcess) => void>();
  /** Called with the image of each new slot, at the moment at which the slot is written. */
  readonly imageListeners = new Set<(image: ClusterImage) => void>();
  /** The WALs of which the nemesis has deleted objects. */
  readonly damagedWals: Set<string>;
  /** Of the objects that were garbage when they were created, in the cluster's folder. */
  readonly lateKeys = new Set<string>();
  /** How often a partition got another owner. */
  moves = 0;
  /** Brokers that start from now on ask the `cloud` of their host. */
  readsNotices = false;
  readonly routes: RouteWatch;
  readonly #options: LauncherOptions;
  readonly #ownership: OwnershipWatch;
  readonly #sideAudits: readonly SideAudit[];
  /** By address: the volume of the host that had it. */
  readonly #volumeNames = new Map<string, string>();
  readonly #namesOfDisks = new WeakMap<SimDisk, string>();
  #hostCount = 0;
  #bootCount = 0;
  #startCount = 0;

  /** `fastZones`: the zones that have a fast bucket. */
  constructor(options: LauncherOptions, hasStandby = false, fastZones: readonly string[] = []) {
    const { history, crashesAreFindings } = options;
    this.#options = options;
    this.launcher = new BrokerLauncher(options);
    const { clock } = this.makeProcess("bucket", "bucket");
    this.bucket = new WatchedBucket(clock);
    this.secondBucket = this.launcher.secondBucket = new WatchedBucket(clock);
    this.fastBuckets = this.launcher.fastBuckets = fastZones.map((zone) => new FastBucket(zone, clock));
    const onCreated = (key: string): void => {
      if (this.image !== undefined && isBornDead(key, this.image)) this.lateKeys.add(key);
    };
    for (const { watchers } of [this.bucket, this.secondBucket, ...this.fastBuckets]) watchers.push({ onCreated });
    this.machines = new SimMachines({ ...options, launcher: this.launcher, bucket: this.bucket, hasStandby, endsWithParent: true });
    const find = (anomaly: string, detail: string): void => {
      if (crashesAreFindings) history.find(anomaly, detail);
    };
    this.damagedWals = this.launcher.damagedWals;
    this.#sideAudits = [this.bucket, this.secondBucket, ...this.fastBuckets].map(
      (bucket) => new SideAudit(bucket, (store) => this.#findBucket(store) === bucket, find),
    );
    this.#ownership = new OwnershipWatch(this.bucket, this.makeProcess("observer", "observer"), find, () => {
      history.disturbedMs = history.nowMs;
      this.moves++;
    });
    this.routes = new RouteWatch(history);
    this.#ownership.onImage = (image) => {
      this.routes.follow(image);
      for (const listener of [...this.imageListeners]) listener(image);
    };
  }

  /** What the bucket says now. */
  get image(): ClusterImage | undefined {
    return this.#ownership.image;
  }

  get takeovers(): number {
    return this.machines.takeovers;
  }

  /** The broker of every host serves. */
  get isWhole(): boolean {
    return this.hosts.every(({ current }) => current?.broker !== undefined);
  }

  makeProcess(name: string, host: string): SimProcess {
    return this.launcher.makeProcess(name, host);
  }

  /** As a DNS name would: it lists the hosts that are switched on, however they are. */
  pickHost(random: SeededRandom): HostAndPort {
    const listed = this.hosts.filter(({ state }) => state !== "down");
    return { host: listed.length === 0 ? "nowhere" : random.pick(listed).address, port: KAFKA_PORT };
  }

  isCurrent(address: string, target?: Target): boolean {
    if (target === undefined) return this.#tryFindRegistration(address) !== undefined;
    const broker = this.image?.getBroker(this.#ownership.getOwner(target) ?? -1);
    return broker !== undefined && isAt(broker, address);
  }

  /** See `ClientPlace.findTenure`. */
  nameTenure(topic: string, partition: number): string | undefined {
    const owner = this.tryFindOwner({ topic, partition })?.current?.process;
    return owner && `${owner.name} in leader epoch ${this.#ownership.tryGetTenure(topic, partition)?.leaderEpoch}`;
  }

  /** Each zone has a relay for each running broker of the other zones. */
  get hasAllRoutes(): boolean {
    return this.hosts.every((owner) => {
      const nodeId = this.tryGetRegistration(owner)?.nodeId;
      return nodeId === undefined || this.hosts.every(({ zone = "" }) => zone === owner.zone || this.routes.has(zone, nodeId));
    });
  }

  /** A broker with a device-only WAL keeps its leader epochs when its volume gets another address. */
  nameBroker(address: string): string {
    return this.#volumeNames.get(address) ?? address;
  }

  /** The registration with the host's address. Undefined before its broker has registered, and after it was fenced. */
  tryGetRegistration({ address }: SimHost): BrokerState | undefined {
    return this.#tryFindRegistration(address);
  }

  /** The host of a broker that the log lists as running. */
  tryFindHost(nodeId: number | undefined): SimHost | undefined {
    const broker = this.image?.getBroker(nodeId ?? -1);
    return broker && this.hosts.find(({ address }) => isAt(broker, address));
  }

  tryFindOwner(target: Target): SimHost | undefined {
    return this.tryFindHost(this.#ownership.getOwner(target));
  }

  /** The host that holds the listed copy of this host's WAL. */
  tryFindHolder(host: SimHost): SimHost | undefined {
    const place = this.image?.getRemoteWal(this.tryGetRegistration(host)?.walId ?? "")?.side.place;
    return place?.kind === "peer" ? this.tryFindHost(place.nodeId) : undefined;
  }

  /** The fast bucket that has the listed side of this host's WAL. */
  tryFindFastBucket(host: SimHost): FastBucket | undefined {
    const place = this.image?.getRemoteWal(this.tryGetRegistration(host)?.walId ?? "")?.side.place;
    return this.fastBuckets.find(({ store }) => place?.kind === "bucket" && place.store === store);
  }

  /** Whether the log names something on this volume: a WAL that may hold records, or a copy. */
  isNeeded(disk: SimDisk): boolean {
    const { image } = this;
    const header = readOwnHeader(disk);
    if (image === undefined || header?.claimedBy === undefined) return false;
    if (listHeldBy(image.remoteWals(), header.claimedBy.nodeId).length > 0) return true;
    const remoteWal = image.getRemoteWal(header.walId);
    return remoteWal === undefined ? image.hasPartitionsOf(header.walId) : isInUse(remoteWal);
  }

  /** A new host, whose broker starts at once. */
  add({ kind, zone, nodeId, settings = [], disk, beside }: HostSpec): SimHost {
    const host: SimHost = {
      ...{ name: `host-${++this.#hostCount}`, kind, zone, nodeId, settings, beside, cloud: new SimCloud(this.#options.scheduler) },
      disk: disk ?? new SimDisk(this.#options.sizes.diskBytes * (hasRegions(kind) ? REGION_COUNT : 1), true),
      ...{ address: "", bootId: "", state: "down", isHeld: false, current: undefined, hasStoppedCleanly: false },
    };
    this.hosts.push(host);
    this.boot(host);
    return host;
  }

  /** The power fails. The volume stays. */
  crash(host: SimHost): void {
    if (host.state === "down" || host.state === "lost") return;
    host.state = "down";
    this.#options.scheduler.remember(`${host.name} (${host.address}) is switched off`);
    this.#options.network.silence(host.address);
    for (const process of this.machines.listProcesses(host.bootId)) process.kill("host lost");
  }

  /** The host and its volume are gone. */
  lose(host: SimHost): void {
    if (host.state === "lost") return;
    this.crash(host);
    host.state = "lost";
    this.hosts.splice(this.hosts.indexOf(host), 1);
  }

  /** Does nothing unless the host is down. */
  boot(host: SimHost): void {
    if (host.state !== "down") return;
    const number = ++this.#bootCount;
    const bootId = this.hosts.find(({ name }) => name === host.beside)?.bootId ?? `boot-${number}`;
    Object.assign(host, { state: "up", bootId, address: `10.0.${number >> 8}.${number & 0xff}` });
    const volumeName = this.#namesOfDisks.get(host.disk) ?? `the volume of ${host.name}`;
    this.#namesOfDisks.set(host.disk, volumeName);
    this.#volumeNames.set(host.address, volumeName);
    this.startBroker(host);
  }

  /** `stopsClocks`: as in a paused virtual machine, the monotonic clock does not count the time until `thaw`. */
  freeze(host: SimHost, stopsClocks = false): void {
    if (host.state !== "up") return;
    host.state = "frozen";
    for (const process of this.machines.listProcesses(host.bootId)) process.pause(stopsClocks);
  }

  thaw(host: SimHost): void {
    if (host.state !== "frozen") return;
    host.state = "up";
    for (const process of this.machines.listProcesses(host.bootId)) process.wake();
    this.#startLater(host);
  }

  /** SIGTERM. */
  drain({ current }: SimHost): void {
    if (current !== undefined) this.launcher.drain(current);
  }

  /** Does nothing if the broker runs, or the host does not. */
  startBroker(host: SimHost, isAfterNotice = false): void {
    if (host.state !== "up" || host.current !== undefined) return;
    const process = this.makeProcess(`${host.name}.${++this.#startCount}`, host.address);
    const { bucket } = this;
    const isOnDevice = hasDevice(host.kind);
    const machine = this.machines.join(process, this.#bootOf(host), isOnDevice ? DEVICE : "memory:");
    const settings = this.#listSettings(host);
    const disk = isOnDevice ? host.disk : undefined;
    const notices = this.readsNotices ? { cloud: host.cloud, isAfterNotice } : {};
    const step = { process, nodeId: host.nodeId, bucket, disk, machine, settings, ...notices };
    const incarnation = this.launcher.launch({ ...step, onTrouble: () => {} });
    host.current = incarnation;
    host.hasStoppedCleanly = false;
    process.deathListeners.add(() => {
      this.#options.faults.crashPoints.hit((process.crashPoint ?? "unknown").replace(/^fenced: .*/, "fenced"));
      host.current = undefined;
      host.hasStoppedCleanly = incarnation.isClean;
      for (const listener of [...this.endListeners]) listener(host, process);
      if (incarnation.hasLeft) this.#options.scheduler.post(undefined, 0, "process.run-again", () => this.startBroker(host, true));
      else this.#startLater(host);
    });
    for (const listener of [...this.startListeners]) listener(host, process);
  }

  /** A process for a command that an operator gives on this host. `getWorld` is called within the process. */
  makeCommand(
    name: string,
    host: SimHost,
    attached?: SimDisk,
  ): { readonly process: SimProcess; readonly config: Config; readonly getWorld: () => World } {
    const process = this.makeProcess(`${name}.${++this.#startCount}`, host.address);
    const boot = this.#bootOf(host, attached);
    return { process, config: boot.makeConfig(host.address, 0), getWorld: this.machines.joinCommand(process, boot) };
  }

  wake(): void {
    this.machines.crashesEvacuators = false;
    for (const bucket of this.fastBuckets) bucket.slowness = 1;
    const hadNotices = this.readsNotices;
    this.readsNotices = false;
    for (const host of this.hosts) {
      host.isHeld = false;
      host.cloud.hangs = false;
      host.cloud.withdraw();
      // It may be held for another minute.
      if (hadNotices && host.current?.broker === undefined) host.current?.process.kill("at rest");
      this.thaw(host);
      this.boot(host);
      for (const process of this.machines.listProcesses(host.bootId)) process.wake();
      this.startBroker(host);
    }
  }

  restart(why: string): void {
    for (const { current } of this.hosts) current?.process.kill(why);
  }

  listLeftovers(): readonly string[] {
    const zombies = this.hosts.filter((host) => host.current?.broker !== undefined && this.tryGetRegistration(host) === undefined);
    return zombies.map(({ name }) => name);
  }

  /** Takes no time. Answers the objects of sides and of fast buckets that a sweep must still delete. */
  async audit(): Promise<readonly string[]> {
    const { image } = this;
    if (image === undefined) return [];
    const unswept = await Promise.all([
      ...this.#sideAudits.map((audit) => audit.run(image, this.damagedWals)),
      ...this.fastBuckets.map((bucket) => listRemains(bucket, image, WALL_BASE_MS + this.#options.scheduler.nowMs)),
    ]);
    return [...new Set(unswept.flat())].filter((key) => !this.lateKeys.has(key));
  }

  /** `store`: as in `SidePlace`. */
  #findBucket(store: string): WatchedBucket {
    return store === CLUSTER_STORE ? this.bucket : (this.fastBuckets.find((fast) => fast.store === store) ?? this.secondBucket);
  }

  #listSettings({ kind, zone, settings }: SimHost): readonly string[] {
    const rack = zone === undefined ? [] : [`broker.rack=${zone}`];
    const buckets = this.fastBuckets.length === 0 ? [] : [`zone.buckets=${renderZoneBuckets(this.fastBuckets)}`];
    return [`wal=${WAL_KINDS[kind]}`, "cluster.brokers=many", ...rack, ...buckets, ...settings];
  }

  #tryFindRegistration(address: string): BrokerState | undefined {
    return this.image?.brokers().findLast((broker) => isAt(broker, address));
  }

  #bootOf(host: SimHost, attached?: SimDisk): Boot {
    const settings = this.#listSettings(host);
    return {
      machineId: host.bootId,
      tryFindDisk: (walPath) => ({ [WAL_PATH]: host.disk, [ATTACHED_PATH]: attached })[walPath],
      makeConfig: (address) => makeSimConfig(address, KAFKA_PORT, host.nodeId, this.#options.sizes, settings),
    };
  }

  #startLater(host: SimHost): void {
    const { random } = this.launcher;
    const delayMs = 20 + random.nextFloat() * (random.chance(10) ? 3000 : 300);
    this.#options.scheduler.post(undefined, delayMs, "supervisor.start", () => {
      if (!host.isHeld) this.startBroker(host);
    });
  }
}

function isAt({ isFenced, listeners }: BrokerState, address: string): boolean {
  return !isFenced && listeners[0]?.host === address;
}
