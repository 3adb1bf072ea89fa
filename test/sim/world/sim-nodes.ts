/**
 * Several brokers of one machine and one bucket, each with a volume that is locked while its process lives. A supervisor starts a dead one again, sooner or later;
 * what happens to its partitions meanwhile is up to the others. An evacuation is a process like any other.
 */

import type { World } from "../../../src/broker/world.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { DATA_PREFIX } from "../../../src/metadata/log/keys.ts";
import { lowerFormat } from "../../unit/support/lower-format.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { OwnershipWatch } from "../checkers/ownership-watch.ts";
import type { HostAndPort, Target } from "../workloads/sim-routes.ts";
import { BrokerLauncher, type Incarnation, KAFKA_PORT, type LauncherOptions } from "./broker-launcher.ts";
import type { SimProcess } from "./process.ts";
import type { SimBrokers } from "./sim-cluster.ts";
import { SimDisk } from "./sim-disk.ts";
import { type Boot, SimMachines } from "./sim-machines.ts";
import { makeSimConfig } from "./sim-world.ts";
import { WatchedBucket } from "./watched-bucket.ts";

/** Of 100 runs, so many have a broker that is alone on its machine: nobody takes over from it, and it from nobody. */
const APART_PERCENT = 25;
const RETURN_EVERY_MS = 2_000;
const UPLOAD_WITHIN_MS = 10_000;

export interface SimNode {
  readonly nodeId: number;
  readonly host: string;
  /** The boot id of its machine. */
  machineId: string;
  readonly walPath: string;
  /** The volume that is mounted. */
  disk: SimDisk;
  /** Its own volume, while a blank one is mounted in its place. */
  unmounted: SimDisk | undefined;
  current: Incarnation | undefined;
  /** Nobody starts it before. */
  awayUntilMs: number;
  /** Nobody starts it while this is above 0: an operator keeps it stopped. */
  holds: number;
  /** Nobody starts it any more. */
  isGivenUp: boolean;
}

interface NodesOptions {
  readonly count: number;
  readonly startsOnce?: boolean;
  readonly hasStandby?: boolean;
  readonly migratesAtMs?: number;
  readonly hostPrefix?: string | undefined;
}

export class SimNodes implements SimBrokers {
  readonly bucket: WatchedBucket;
  readonly nodes: readonly SimNode[];
  readonly launcher: BrokerLauncher;
  readonly machines: SimMachines;
  private readonly options: LauncherOptions;
  private readonly random: SeededRandom;
  private readonly ownership: OwnershipWatch;
  #boots = 0;
  /** See `Scenario.nodes`. */
  private readonly startsOnce: boolean;
  private starts = 0;
  /** How often a partition got another owner. */
  moves = 0;

  constructor(
    options: LauncherOptions,
    { count, startsOnce = false, hasStandby = false, migratesAtMs, hostPrefix = "node" }: NodesOptions,
  ) {
    this.startsOnce = startsOnce;
    const sizes = { ...options.sizes, settings: [...(options.sizes.settings ?? []), "cluster.brokers=many"] };
    this.options = { ...options, sizes };
    this.launcher = new BrokerLauncher(this.options);
    this.launcher.hasPages = migratesAtMs === undefined;
    this.random = this.launcher.random;
    this.bucket = new WatchedBucket(this.makeProcess("bucket", "bucket").clock);
    this.machines = new SimMachines({ ...this.options, launcher: this.launcher, bucket: this.bucket, hasStandby, endsWithParent: false });
    const { history, crashesAreFindings } = options;
    const find = (anomaly: string, detail: string): void => {
      if (crashesAreFindings) history.find(anomaly, detail);
    };
    this.ownership = new OwnershipWatch(this.bucket, this.makeProcess("observer", "observer"), find, () => {
      history.disturbedMs = history.nowMs;
      this.moves++;
    });
    const isOneApart = this.random.chance(APART_PERCENT);
    this.nodes = Array.from({ length: count }, (_, index) => {
      const nodeId = index + 1;
      const machineId = isOneApart && nodeId === count ? "another machine" : "sim";
      const place = { nodeId, host: `${hostPrefix}-${nodeId}`, machineId, walPath: `/volumes/${nodeId}` };
      return {
        ...place,
        disk: new SimDisk(sizes.diskBytes, true),
        unmounted: undefined,
        current: undefined,
        awayUntilMs: 0,
        holds: 0,
        isGivenUp: false,
      };
    });
  }

  makeProcess(name: string, host: string): SimProcess {
    return this.launcher.makeProcess(name, host);
  }

  pickHost(random: SeededRandom): HostAndPort {
    return { host: random.pick(this.nodes).host, port: KAFKA_PORT };
  }

  isCurrent(host: string, target?: Target): boolean {
    const node = this.nodes.find((each) => each.host === host);
    if (node === undefined) return false;
    return target === undefined ? node.current?.broker !== undefined : node.nodeId === this.ownership.getOwner(target);
  }

  get takeovers(): number {
    return this.machines.takeovers;
  }

  /** Every broker serves. */
  get isWhole(): boolean {
    return this.nodes.every(({ current }) => current?.broker !== undefined);
  }

  /** What the bucket says now. */
  get image(): ClusterImage | undefined {
    return this.ownership.image;
  }

  /** See `ClientPlace.followLog`. */
  followLog(): () => boolean {
    const slot = this.ownership.image?.slot ?? 0;
    return () => this.nodes.every(({ current }) => (current?.world.readGauge("weir_metadata_slot") ?? slot) >= slot);
  }

  start(): void {
    for (const node of this.nodes) this.startNode(node);
  }

  /**
   * All processes die at the first upload after `atMs`, which leaves an orphan. What they have stored becomes a cluster of a format before
   * pages. The next starts migrate it.
   */
  async migrate(atMs: number): Promise<void> {
    const { clock } = this.makeProcess("migration", "operator");
    await clock.sleep(atMs);
    const upload = Promise.withResolvers<void>();
    this.bucket.watchers.push({ onCreated: (key) => void (key.startsWith(DATA_PREFIX) && upload.resolve()) });
    await Promise.race([upload.promise, clock.sleep(UPLOAD_WITHIN_MS)]);
    for (const node of this.nodes) this.hold(node);
    this.restart("upgrade");
    for (const { machineId } of this.nodes) for (const process of this.machines.listProcesses(machineId)) process.kill("upgrade");
    await lowerFormat(this.bucket, this.image!.clusterId, clock);
    this.launcher.hasPages = true;
    for (const node of this.nodes) this.release(node);
  }

  wake(): void {
    this.machines.crashesEvacuators = false;
    for (const node of this.nodes) {
      node.current?.process.wake();
      node.awayUntilMs = 0;
      if (node.current === undefined && !node.isGivenUp && node.holds === 0) this.startNode(node);
    }
  }

  restart(why: string): void {
    for (const { current } of this.nodes) current?.process.kill(why);
  }

  /** A process that was replaced has lost its volume's lock, so it is dead. */
  listLeftovers(): readonly string[] {
    return [];
  }

  /** SIGTERM. */
  drain({ current }: SimNode): void {
    if (current !== undefined) this.launcher.drain(current);
  }

  /**
   * The process dies, and its volume is not there when it starts again: a blank one is. Its partitions wait. After a while somebody sees that: the broker is drained, so
   * that nothing lies on the blank volume, and gets its own back.
   */
  mountBlank(node: SimNode, forMs: number): void {
    if (node.unmounted !== undefined) return;
    this.options.faults.strikes.hit("wal.blank");
    node.current?.process.kill("volume lost");
    node.unmounted = node.disk;
    node.disk = new SimDisk(node.disk.bytes.length, true);
    this.options.scheduler.post(undefined, forMs, "operator.return-volume", () => this.returnVolume(node));
  }

  /** The broker dies, and a blank volume takes the place of its own for good. */
  loseVolume(node: SimNode): void {
    this.options.faults.strikes.hit("wal.lost");
    const lost = node.disk;
    node.disk = new SimDisk(lost.bytes.length, true);
    node.current?.process.kill("volume lost");
    lost.holdingProcess?.kill("volume lost");
  }

  /** All processes of the machine die, and it comes back with another boot id. */
  reboot(machineId: string): void {
    this.options.faults.strikes.hit("machine.reboot");
    for (const process of this.machines.listProcesses(machineId)) process.kill("reboot");
    const next = `boot-${++this.#boots}`;
    for (const node of this.nodes) if (node.machineId === machineId) node.machineId = next;
  }

  /** The supervisor does not start the broker again until `release`. */
  hold(node: SimNode): void {
    node.holds++;
  }

  release(node: SimNode): void {
    if (--node.holds === 0) this.#startLater(node);
  }

  /** A process for a command that an operator gives on this machine. `getWorld` is called within the process. */
  makeCommand(name: string, machineId: string): { readonly process: SimProcess; readonly getWorld: () => World } {
    const host = this.nodes.find((node) => node.machineId === machineId)?.host ?? "operator";
    const process = this.makeProcess(`${name}.${++this.starts}`, host);
    return { process, getWorld: this.machines.joinCommand(process, this.#bootOf(machineId)) };
  }

  private returnVolume(node: SimNode): void {
    if (node.unmounted === undefined) return;
    this.drain(node);
    this.options.scheduler.post(undefined, RETURN_EVERY_MS, "operator.return-volume", () => this.returnVolume(node));
  }

  async audit(): Promise<void> {
    await this.ownership.checkTails(
      this.nodes.flatMap(({ disk, unmounted }) => (unmounted === undefined ? [disk] : [disk, unmounted])),
      this.options.history.logs,
    );
  }

  private startNode(node: SimNode): void {
    const process = this.makeProcess(`broker-${node.nodeId}.${++this.starts}`, node.host);
    const { bucket } = this;
    const { nodeId, disk, walPath } = node;
    const machine = this.machines.join(process, this.#bootOf(node.machineId), `file:${walPath}`);
    const settings = this.options.sizes.hasZones === true ? [`broker.rack=zone-${nodeId}`] : [];
    const incarnation = this.launcher.launch({ process, nodeId, bucket, disk, machine, settings, onTrouble: () => {} });
    node.current = incarnation;
    process.deathListeners.add(() => this.died(node, process));
  }

  #bootOf(machineId: string): Boot {
    return {
      machineId,
      tryFindDisk: (walPath) => this.nodes.find((each) => each.walPath === walPath && each.machineId === machineId)?.disk,
      makeConfig: (host, nodeId) => makeSimConfig(host, KAFKA_PORT, nodeId, this.options.sizes),
    };
  }

  private died(node: SimNode, process: SimProcess): void {
    const { scheduler, faults } = this.options;
    faults.crashPoints.hit((process.crashPoint ?? "unknown").replace(/^fenced: .*/, "fenced"));
    node.current = undefined;
    node.isGivenUp = this.startsOnce && process.crashPoint === "start failed: wal-device-busy";
    if (node.isGivenUp) return;
    if (node.unmounted !== undefined && process.crashPoint === "drained" && this.ownership.isEmptyHanded(node.nodeId)) {
      node.disk = node.unmounted;
      node.unmounted = undefined;
      scheduler.remember(`${node.host} has its own volume again`);
    }
    this.#startLater(node);
  }

  #startLater(node: SimNode): void {
    const { scheduler } = this.options;
    const delayMs = 20 + this.random.nextFloat() * (this.random.chance(10) ? 3000 : 300);
    const startWhenDue = (): void => {
      if (node.current !== undefined || node.holds > 0) return;
      if (node.awayUntilMs <= scheduler.nowMs) this.startNode(node);
      else scheduler.post(undefined, node.awayUntilMs - scheduler.nowMs, "supervisor.start", startWhenDue);
    };
    scheduler.post(undefined, delayMs, "supervisor.start", startWhenDue);
  }
}
