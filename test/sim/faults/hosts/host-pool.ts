/**
 * Provides hosts as an autoscaling group does, and keeps the promise that the last copy of a WAL is never destroyed.
 *
 * Whether a volume holds a last copy cannot be known when its host is lost, because a change of sides may still be on its way to the log.
 * So a lost volume is put aside. It returns on a new host only if the log lists a copy that was lost too. Nobody can tell that from a
 * long outage of the host. A volume whose broker has stopped with exit code 0 is destroyed, whatever it holds.
 */
import { REGION_COUNT } from "../../../../src/config/limits.ts";
import { isInUse } from "../../../../src/metadata/takeovers/remote-wals.ts";
import { hasRemoteSide } from "../../../../src/storage/wal/wal-format.ts";
import type { SeededRandom } from "../../../unit/support/seeded-random.ts";
import type { Faults } from "../../world/faults.ts";
import type { SimProcess } from "../../world/process.ts";
import { SimDisk } from "../../world/sim-disk.ts";
import { type HostSpec, hasDevice, hasRegions, type SimHost, type SimHosts, type WalKindName } from "../../world/sim-hosts.ts";
import { readCopyHeaders, readOwnHeader } from "../../world/volume-content.ts";

export interface PoolPlan {
  readonly count: number;
  /** 0: no broker has a `broker.rack`. */
  readonly zones: number;
  /** Each new host takes one of them. */
  readonly kinds: readonly WalKindName[];
  /** Of 100 hosts, so many have a `node.id`. Their replacements have the same. */
  readonly namedPercent: number;
}

interface LostVolume {
  readonly host: SimHost;
  readonly walId: string;
  readonly lostMs: number;
}

/** Brokers without `node.id` take ids above the highest one, and must not reach the next given one. */
const NODE_ID_STEP = 1_000;
const CHECK_EVERY_MS = 4_000;
/** Longer than a slot of the metadata log can be on its way. */
const KEEP_MS = 60_000;

export function nameZone(index: number): string {
  return `zone-${index}`;
}

export class HostPool {
  readonly #plan: PoolPlan;
  readonly #hosts: SimHosts;
  readonly #faults: Faults;
  readonly #process: SimProcess;
  readonly #random: SeededRandom;
  readonly #diskBytes: number;
  readonly #lostVolumes = new Set<LostVolume>();
  /** `WAL id/side number` */
  readonly #lostCopies = new Set<string>();

  constructor(plan: PoolPlan, hosts: SimHosts, faults: Faults, walBytes: number) {
    this.#plan = plan;
    this.#hosts = hosts;
    this.#faults = faults;
    this.#process = hosts.makeProcess("pool", "pool");
    this.#random = this.#process.random;
    this.#diskBytes = walBytes * (plan.kinds.some(hasRegions) ? REGION_COUNT : 1);
  }

  start(): void {
    const { count, zones, namedPercent } = this.#plan;
    for (let index = 0; index < count; index++) {
      const zone = zones === 0 ? undefined : nameZone(index % zones);
      this.#add({ kind: this.pickKind(), zone, nodeId: this.#random.chance(namedPercent) ? NODE_ID_STEP * (index + 1) : undefined });
    }
    this.#watchLostVolumes();
  }

  /** No replacement is missing. */
  get isFull(): boolean {
    return this.#hosts.hosts.length >= this.#plan.count;
  }

  pickKind(): WalKindName {
    return this.#random.pick(this.#plan.kinds);
  }

  /** The host is lost now, and another one takes its place after `afterMs`. */
  replace(host: SimHost, afterMs: number): void {
    if (host.state === "lost") return;
    this.#hosts.lose(host);
    const { kind, zone, nodeId } = host;
    const disk = host.hasStoppedCleanly ? new SimDisk(this.#diskBytes, true) : host.disk;
    const header = readOwnHeader(disk);
    const isOnlyCopy = hasDevice(kind) && (kind === "device" || (header?.claimedBy !== undefined && !hasRemoteSide(header)));
    if (isOnlyCopy) {
      this.#faults.strikes.hit("volume.moved");
      this.#process.clock.schedule(afterMs, () => this.#add({ kind, zone, nodeId, disk }));
      return;
    }
    if (header !== undefined) this.#lostVolumes.add({ host, walId: header.walId, lostMs: this.#process.scheduler.nowMs });
    for (const { walId, side } of readCopyHeaders(disk)) this.#lostCopies.add(`${walId}/${side?.number}`);
    this.#process.clock.schedule(afterMs, () => {
      const { hosts } = this.#hosts;
      const isWanted = nodeId === undefined ? !this.isFull : hosts.every((other) => other.nodeId !== nodeId);
      if (isWanted) this.#add({ kind: nodeId === undefined ? this.pickKind() : kind, zone, nodeId });
    });
  }

  /** The replacement of a host that still runs. One with the same `node.id` or volume has to wait for its end. */
  addAheadOf({ kind, zone, nodeId, state }: SimHost): void {
    const isWanted = state !== "lost" && nodeId === undefined && kind !== "device" && this.#hosts.hosts.length <= this.#plan.count;
    if (isWanted) this.#add({ kind: this.pickKind(), zone });
  }

  #add(spec: HostSpec): void {
    this.#hosts.add({ ...spec, disk: spec.disk ?? new SimDisk(this.#diskBytes, true) });
  }

  #watchLostVolumes(): void {
    for (const lost of this.#lostVolumes) {
      const remoteWal = this.#hosts.image?.getRemoteWal(lost.walId);
      if (isInUse(remoteWal) && this.#lostCopies.has(`${lost.walId}/${remoteWal.side.number}`)) this.#giveBack(lost);
      else if (!isInUse(remoteWal) && this.#process.scheduler.nowMs - lost.lostMs > KEEP_MS) this.#lostVolumes.delete(lost);
    }
    this.#process.clock.schedule(CHECK_EVERY_MS, () => this.#watchLostVolumes());
  }

  #giveBack(lost: LostVolume): void {
    const { name, kind, zone, nodeId, disk } = lost.host;
    this.#lostVolumes.delete(lost);
    this.#faults.strikes.hit("volume.returned");
    this.#process.scheduler.remember(`the volume of ${name} returns, because it holds the last copy of WAL ${lost.walId}`);
    // A replacement with the same node id has nothing. It cannot register before that WAL is retired.
    for (const host of this.#hosts.hosts.filter((each) => nodeId !== undefined && each.nodeId === nodeId)) this.#hosts.lose(host);
    this.#add({ kind, zone, nodeId, disk });
  }
}
