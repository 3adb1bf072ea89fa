/**
 * The places from which a failover can read a WAL: its device, or a replica in a bucket or on the broker that runs the failover.
 * A source is opened before the broker is fenced. It is closed to writes (*sealed*) after the fence is in the metadata log. Every kind of
 * source is then read like a device.
 *
 * A place without the WAL's header counts as unreachable, never as an empty WAL. Otherwise a wrong path would lose acknowledged records.
 * A failover needs no source only if the WAL was never opened, or if no partition depends on it.
 */
import { keepTrouble, mistake, nonRetryable, Trouble } from "../base/trouble.ts";
import type { Undo } from "../broker/undo.ts";
import { tryFindNewAddress } from "../broker/wal/wanted-buckets.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { parseWal } from "../config/storage-urls.ts";
import type { TakeoverSource } from "../controller/changes.ts";
import type { SealedReplica } from "../machine/evacuation-order.ts";
import { findRemoteWalTrouble } from "../machine/network-file-system.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import type { WalPosition } from "../storage/types.ts";
import { readHeader } from "../storage/wal/header-store.ts";
import { MemoryWalDevice } from "../storage/wal/memory-wal-device.ts";
import { formatWal } from "../storage/wal/open-wal.ts";
import { BucketSeal, readSideHeader } from "../storage/wal/sides/bucket-seal.ts";
import { SealedSide } from "../storage/wal/sides/sealed-side.ts";
import { openUploadedReplica, type UploadedReplica } from "../storage/wal/sides/uploaded-replica.ts";
import { CLUSTER_STORE } from "../storage/wal/sides/wal-side.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import { hasRemoteSide, type WalHeader } from "../storage/wal/wal-format.ts";

export interface WalSource {
  /**
   * Names the WAL replica that the failover reads. The controller rejects the failover if the WAL has switched to another replica since.
   */
  readonly claim: TakeoverSource;
  readonly header: WalHeader;
  /**
   * True if this replica can prove where the failed broker's WAL ends, after `seal` has blocked further writes to it. If false, `seal` does
   * not modify the replica, so it is safe to read the replica even before the failed broker is fenced.
   */
  readonly notesEnd: boolean;
  /**
   * True if the WAL replica was found under another bucket address than the one in the metadata log. The bucket that was found may be only
   * a copy of the original, and so may lack the newest WAL objects.
   */
  readonly isMoved?: boolean;
  /**
   * Blocks further writes to this replica of a failed broker's WAL, and returns a device that reads it. `from` is the WAL position up to
   * which the broker had uploaded its records when it was fenced.
   */
  seal(from: WalPosition): Promise<WalDevice>;
}

export interface SourceStep {
  readonly config: Config;
  readonly world: World;
  readonly image: ClusterImage;
  /** The failed broker, whose WAL is to be read. */
  readonly broker: BrokerState;
  /** Collects the WAL devices and object store clients that one failover attempt opens, and closes them when the attempt ends. */
  readonly undo: Undo;
}

const EMPTY_SIDE_BYTES = 16 * 1024 ** 2;
/**
 * The deadline for reading a WAL replica's header from a bucket other than the cluster's own. It is short because a bucket whose zone is
 * down never responds. The failover can retry later, or may need only the failed broker's disk.
 */
const OTHER_BUCKET_CALL = { deadlineMs: 5_000 };

/**
 * Opens and locks the WAL's device, which proves that its broker has stopped. Rejects with Trouble "wal-device-busy" if the broker is
 * alive, and with "wal-foreign" if the device holds another WAL.
 */
export async function reachDevice({ world, image, broker, undo }: SourceStep, place: string): Promise<WalSource> {
  const { nodeId, walId } = broker;
  const remote = await findRemoteWalTrouble(nodeId, { walPlace: place }, world);
  if (remote !== undefined) throw remote;
  const device = closeOnce(await world.openWalDevice(parseWal(place, `the registration of broker ${nodeId}`)), undo);
  const read = await readHeader(device, world.crc32c);
  const header = read.kind === "valid" && read.header.walId === walId ? read.header : undefined;
  if (header?.claimedBy?.clusterId === image.clusterId && header.claimedBy.nodeId === nodeId)
    return { claim: { kind: "device" }, header, notesEnd: false, seal: async () => device };
  await device.close();
  throw mistake(
    "wal-foreign",
    `${device.description} is not the WAL ${walId} of broker ${nodeId}`,
    "start the broker with its own WAL: its partitions wait for that",
  );
}

/**
 * Opens the replica of a failed broker's WAL that is stored in a bucket. The bucket address in the metadata log is tried first, because the
 * broker writes there if it is in fact still running. If that fails and the settings have a newer address, the newer one is tried. Rejects
 * with a Trouble if the replica cannot be opened.
 */
export async function reachBucket(step: SourceStep, sideNumber: number, storePlace: string): Promise<WalSource> {
  const source = await reachAddress(step, sideNumber, storePlace).catch(keepTrouble);
  if (!(source instanceof Trouble)) return source;
  const newPlace = tryFindNewAddress(step.config, storePlace);
  if (newPlace === undefined) throw source;
  const moved = await reachAddress(step, sideNumber, newPlace).catch(keepTrouble);
  if (moved instanceof Trouble) throw isSideGone(source) ? moved : source;
  const message = `WAL ${step.broker.walId} is read from ${newPlace}, because its former address fails: ${source.message}`;
  step.world.logger.warn("takeover.side-unreachable", message, { code: source.code });
  return { ...moved, isMoved: true };
}

/** Whether the error says that the WAL's replica or its bucket does not exist, as opposed to being unavailable. */
export function isSideGone({ code }: Trouble): boolean {
  return code === "wal-not-reachable" || code === "store-no-bucket";
}

async function reachAddress({ world, image, broker, undo }: SourceStep, sideNumber: number, storePlace: string): Promise<WalSource> {
  const store = undo.add(await world.openSideStore(storePlace));
  const place = { store: new ScopedStore(store, image.clusterId), walId: broker.walId, sideNumber };
  const header = await readSideHeader(place, world, storePlace === CLUSTER_STORE ? undefined : OTHER_BUCKET_CALL);
  const side = undo.add(new BucketSeal(place, header, world));
  side.readAhead(image.getWal(broker.walId)?.committed.lsn ?? 0);
  return { claim: { kind: "side", number: sideNumber }, header, notesEnd: true, seal: (from) => side.seal(from) };
}

/**
 * Opens the replica of a failed broker's WAL that a second broker stores on its own disk. The second broker has stopped writing to the
 * replica, but still holds the lock on the disk. So the disk is opened read-only.
 */
export async function reachReplica({ world, broker, undo }: Omit<SourceStep, "config">, copy: SealedReplica): Promise<WalSource> {
  const { devicePlace, offsetBytes, sideNumber } = copy;
  const device = closeOnce(await world.openWalDevice(parseWal(devicePlace, "the holder"), { isReadOnly: true }), undo);
  const region = {
    description: `the WAL replica at byte ${offsetBytes} of ${device.description}`,
    read: (offset: number, length: number) => device.read(offsetBytes + offset, length),
    close: () => device.close(),
  };
  const read = await readHeader(region, world.crc32c);
  const header = read.kind === "valid" && read.header.walId === broker.walId && hasRemoteSide(read.header) ? read.header : undefined;
  if (header?.side?.number !== sideNumber) {
    const message = `${region.description} is not replica ${sideNumber} of WAL ${broker.walId}`;
    throw nonRetryable("wal-not-reachable", message);
  }
  return showReplica(new SealedSide(region, header, world.crc32c), sideNumber);
}

/** Opens a WAL replica that another broker has uploaded to the bucket. `store` is scoped to the cluster's prefix. */
export async function reachUploadedReplica(
  { crc32c }: World,
  store: ObjectStore,
  copy: UploadedReplica,
  sideNumber: number,
): Promise<WalSource> {
  return showReplica(await openUploadedReplica(copy, { store, crc32c }), sideNumber);
}

function showReplica(side: SealedSide, number: number): WalSource {
  const { header } = side;
  return { claim: { kind: "side", number }, header, notesEnd: header.side?.endLsn !== undefined, seal: async () => side };
}

/** Returns an empty replica in memory. It stands in for a WAL that was never opened, or on which no partition depends. */
export async function reachNothing({ world, broker }: Pick<SourceStep, "world" | "broker">): Promise<WalSource> {
  const device = new MemoryWalDevice(EMPTY_SIDE_BYTES);
  const header = await formatWal(device, world.crc32c, world.random, { walId: broker.walId, regionBlocks: 0 });
  const seal = async (first: WalPosition) => new SealedSide(device, { ...header, side: { number: 1, first } }, world.crc32c);
  return { claim: { kind: "none" }, header, notesEnd: true, seal };
}

/** Wraps a WAL device so that only the first `close` takes effect. Both the WAL and the failover's cleanup (`undo`) call `close`. */
function closeOnce(device: WalDevice, undo: Undo): WalDevice {
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closing ??= device.close();
    return closing;
  };
  undo.push(close);
  return {
    description: device.description,
    capacityBytes: device.capacityBytes,
    write: (bytes, offset) => device.write(bytes, offset),
    read: (offset, length) => device.read(offset, length),
    flush: () => device.flush(),
    close,
  };
}
