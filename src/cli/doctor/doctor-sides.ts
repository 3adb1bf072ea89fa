/**
 * The checks of `weir doctor` for the places that hold WAL replicas: the WAL's bucket, and the buckets in the setting `zone.buckets`. If
 * the setting `wal` includes `peer:`, this broker's device is checked too, because it stores the replicas of other brokers. The checks
 * delete their test objects.
 */

import { renderBytes } from "../../base/text/render-bytes.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { sizeRegions } from "../../broker/start/wal-renewal.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { REGION_COUNT } from "../../config/limits.ts";
import { readVolumeLimits, readVolumeTotal } from "../../config/machine-share.ts";
import { findSideStore } from "../../config/storage-urls.ts";
import { getWalKind, usesPeers } from "../../config/wal-kinds.ts";
import { GP3_BASELINE } from "../../flow/volume/allowance.ts";
import type { Addon } from "../../native/addon.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import { deleteAll, listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { openNativeWalDevice } from "../../storage/wal/native-wal-device.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import { checkConditionalWrites, inTime, nameWrites } from "./doctor-checks.ts";
import { checkBucketKey } from "./doctor-encryption.ts";
import { type Check, failed, failedBy, ok, unknown, warning } from "./doctor-rows.ts";
import { openScratchFile } from "./doctor-scratch.ts";

const STORE_DEADLINE = { deadlineMs: 5_000 } as const;
const PUT_COUNT = 10;
const PUT_BYTES = 64 * 1024;
/** The PUT latency above which a zone bucket is no better than a general purpose bucket. */
const SLOW_ZONE_PUT_MS = 20;
/**
 * With `peer:`, the WAL device is divided into regions: one for this broker's WAL, and one for each replica of another broker's WAL. A
 * region smaller than this size causes a warning, because it is full after a few seconds without uploads to the object store.
 */
const SMALL_REGION_BYTES = 256 * 1024 ** 2;
const TRANSFER_BYTES = 1024 ** 2;
const TRANSFER_DEPTH = 4;
const MOST_TRANSFERS = 256;
const LONGEST_TRANSFER_MS = 1_000;
const TOLERATED_SHARE = 0.9;

interface BucketRole {
  /** The text with which the names of this bucket's checks begin, such as "WAL bucket". */
  readonly name: string;
  readonly setting: string;
  readonly slowPutMs: number;
  readonly slowRemedy: string;
}

const WAL_BUCKET: BucketRole = {
  name: "WAL bucket",
  setting: "wal",
  /**
   * The PUT latency above which the bucket counts as slow. It is the longest time that the WAL waits before it sends a PUT a second time.
   */
  slowPutMs: 250,
  slowRemedy: "an acknowledgement from this bucket waits for such a PUT; use a bucket in this region",
};

type BucketWorld = Pick<World, "openSideStore" | "clock" | "random">;

/** Checks the bucket that holds the WAL replica. For `peer:` and `express:` it checks the cluster's bucket, which is their fallback. */
export async function checkSideBucket({ walRemote, objectStore }: Config, world: World, clusterId: string): Promise<readonly Check[]> {
  if (walRemote === undefined) return [];
  const store = walRemote.kind === "bucket" ? walRemote.store : CLUSTER_STORE;
  return checkBucket(WAL_BUCKET, store, findSideStore(store, objectStore), world, clusterId);
}

/**
 * Checks all zone buckets, because a broker may have to recover a WAL or read relayed records from any of them. They are checked one after
 * another, so that the measured PUTs do not delay each other.
 */
export async function checkZoneBuckets(
  { zoneBuckets, objectStore }: Pick<Config, "zoneBuckets" | "objectStore">,
  world: BucketWorld,
  clusterId: string,
): Promise<readonly Check[]> {
  const rows: Check[] = [];
  for (const { zone, store } of zoneBuckets) {
    const place = findSideStore(store, objectStore);
    const kind = place.vendor.zoneBucketPrices === undefined ? "a bucket" : "a directory bucket";
    const slowRemedy = `acknowledgements and relayed records wait for such a PUT; use ${kind} in this region, or a faster server`;
    const role = { name: `zone bucket ${zone}`, setting: "zone.buckets", slowPutMs: SLOW_ZONE_PUT_MS, slowRemedy };
    rows.push(...(await checkBucket(role, store, place, world, clusterId)));
  }
  return rows;
}

async function checkBucket(role: BucketRole, store: string, place: StorePlace, world: BucketWorld, clusterId: string): Promise<Check[]> {
  // An object store's error always names the setting `object.store` in its remedy. That name is replaced by the setting that configures
  // this bucket.
  const blame = (row: Check): Check => ({ ...row, remedy: row.remedy?.replaceAll("object.store", role.setting) ?? null });
  let bucket: ObjectStore | undefined;
  try {
    bucket = await world.openSideStore(store);
    return (await probeBucket(role, new ScopedStore(bucket, clusterId), place, world)).map(blame);
  } catch (error) {
    return [blame(failedBy(role.name, error, `check ${role.setting}, the credentials and the route to that bucket`))];
  } finally {
    await bucket?.close();
  }
}

/** Rejects if objects cannot be created, read or listed. */
async function probeBucket(
  role: BucketRole,
  store: ObjectStore,
  place: StorePlace,
  { clock, random }: BucketWorld,
): Promise<readonly Check[]> {
  const folder = `probe/doctor-${Buffer.from(random.fillBytes(new Uint8Array(8))).toString("hex")}/`;
  const bytes = random.fillBytes(new Uint8Array(PUT_BYTES));
  const keys: string[] = [];
  const tookMs: number[] = [];
  try {
    while (keys.length < PUT_COUNT) {
      const [key, startedMs] = [`${folder}${keys.length}`, clock.monotonicMs()];
      await store.createOnce(key, bytes, STORE_DEADLINE);
      keys.push(key);
      tookMs.push(clock.monotonicMs() - startedMs);
    }
    // The first object is overwritten with a plain `put`, because only the response to that call shows how the bucket is encrypted. A
    // failure is ignored, because the bucket need not allow overwrites.
    await store.put(`${folder}0`, bytes, { ...STORE_DEADLINE, isSingleAttempt: true }).catch(ignoreTrouble);
    await store.get(`${folder}0`, undefined, STORE_DEADLINE);
    await countObjects(store, folder);
  } catch (error) {
    if (keys.length > 0) await checkDeletion(role, store, place, folder, keys);
    throw error;
  }
  const conditional = await checkConditionalWrites(`${role.name} conditional writes`, store, random);
  const reached = ok(role.name, `${store.description}: objects can be created, read and listed`);
  return [
    reached,
    conditional,
    await checkDeletion(role, store, place, folder, keys),
    judgePutLatency(tookMs, role),
    ...checkBucketKey(`${role.name} encryption`, store),
  ];
}

async function checkDeletion(
  role: BucketRole,
  store: ObjectStore,
  { permissions }: StorePlace,
  folder: string,
  keys: readonly string[],
): Promise<Check> {
  const [check, remedy] = [`${role.name} delete`, `allow ${permissions.delete}; without it the bucket keeps every produced byte`];
  try {
    await deleteAll(store, keys, STORE_DEADLINE);
    const left = await countObjects(store, folder);
    return left === 0 ? ok(check, "allowed") : failed(check, `the store still lists ${left} of ${keys.length} deleted keys`, remedy);
  } catch (error) {
    return failedBy(check, error, remedy);
  }
}

async function countObjects(store: ObjectStore, folder: string): Promise<number> {
  return (await Array.fromAsync(listWholeFolder(store, folder))).flat().length;
}

export function judgePutLatency(tookMs: readonly number[], { name, slowPutMs, slowRemedy } = WAL_BUCKET): Check {
  const sorted = tookMs.toSorted((left, right) => left - right).map(Math.round);
  const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
  const detail = `PUTs of ${PUT_BYTES / 1024} KiB: median ${median} ms, slowest ${sorted.at(-1)} ms of ${sorted.length}`;
  if (median <= slowPutMs) return ok(`${name} latency`, detail);
  return warning(`${name} latency`, detail, slowRemedy);
}

/**
 * Checks the size and the throughput of a device that also stores other brokers' WAL replicas (`peer:`). Returns no rows if the device is
 * missing, because `checkDevice` reports that.
 */
export async function checkHolderDevice(config: Config, world: World, addon: Addon, isRunning: boolean): Promise<readonly Check[]> {
  const { path, createSizeBytes = 0 } = getWalKind(config.wal);
  if (!usesPeers(config) || path === undefined) return [];
  try {
    const found = addon.inspectDevice(path);
    const capacityBytes = found.capacityBytes || createSizeBytes;
    if (capacityBytes === 0) return [];
    return [judgeRegions(config, capacityBytes), await checkThroughput(config, world, addon, isRunning)];
  } catch (error) {
    return [failedBy("device throughput", error, "check the path and the permissions of this user")];
  }
}

export function judgeRegions(config: Config, capacityBytes: number): Check {
  let regionBytes: number;
  try {
    regionBytes = sizeRegions(config, { capacityBytes, description: getWalKind(config.wal).describe() });
  } catch (error) {
    return failedBy("regions", error, "use a larger device");
  }
  const detail = `${renderBytes(regionBytes)} for this WAL and for each of ${REGION_COUNT - 1} WAL replicas, of ${renderBytes(capacityBytes)}`;
  if (regionBytes >= SMALL_REGION_BYTES) return ok("regions", detail);
  return warning("regions", detail, "producers wait when a region is full; use a device of 16 GiB, with the same size on every broker");
}

async function checkThroughput(config: Config, world: World, addon: Addon, isRunning: boolean): Promise<Check> {
  const stated = readVolumeTotal(config, "wal.volume.bytes.per.second");
  const walCount = readVolumeLimits(config)?.walCount;
  if (stated !== undefined) return judgeThroughput(stated.value, `by ${stated.setting}`, walCount);
  if (isRunning)
    return unknown("device throughput", "not measured beside a running broker; the device needs twice the producers' traffic", null);
  const { path = "", filePath } = getWalKind(config.wal);
  if (filePath === undefined) {
    // On a raw block device only reads are measured, because writes would destroy the records of the WAL. Reads are enough, because a
    // volume has one throughput limit for reads and writes.
    const device = openNativeWalDevice(addon, { path, kind: "block", writeDepth: 1, readOnly: true });
    const span = Math.floor(device.capacityBytes / TRANSFER_BYTES);
    const rate = await measureRate((index) => device.read((index % span) * TRANSFER_BYTES, TRANSFER_BYTES), world);
    await device.close();
    return judgeThroughput(rate, "in reads");
  }
  const device = openScratchFile(addon, world.random, filePath, {
    createSizeBytes: TRANSFER_DEPTH * TRANSFER_BYTES,
    writeDepth: TRANSFER_DEPTH,
  });
  const bytes = world.allocateRing(TRANSFER_BYTES);
  const rate = await measureRate((_, worker) => device.write(bytes, worker * TRANSFER_BYTES), world);
  await device.close();
  return judgeThroughput(rate, `in ${nameWrites(filePath, "writes")}`, walCount);
}

/** Measures the throughput of `transfer` in bytes per second. Several workers run, each with one transfer in flight. */
async function measureRate(transfer: (index: number, worker: number) => Promise<unknown>, world: World): Promise<number> {
  const { clock } = world;
  const startedMs = clock.monotonicMs();
  let count = 0;
  const runWorker = async (_: unknown, worker: number): Promise<void> => {
    while (count < MOST_TRANSFERS && clock.monotonicMs() - startedMs < LONGEST_TRANSFER_MS) {
      await inTime(transfer(count++, worker), world, "a transfer of 1 MiB");
    }
  };
  await Promise.all(Array.from({ length: TRANSFER_DEPTH }, runWorker));
  return (count * TRANSFER_BYTES * 1000) / (clock.monotonicMs() - startedMs);
}

/**
 * Returns the row of `weir doctor`'s report about a volume's throughput. `bytesPerSecond` is the rate of the whole volume, which holds the
 * WALs of `walCount` brokers.
 */
export function judgeThroughput(bytesPerSecond: number, source: string, walCount = 1): Check {
  const [whole, half] = [bytesPerSecond, bytesPerSecond / 2].map((rate) => Math.round(rate / 1e6));
  const detail = `${whole} MB/s ${source}; with one replica of another WAL, that carries ${half} MB/s from producers${
    walCount > 1 ? ` to the ${walCount} brokers on this volume together` : ""
  }`;
  if (bytesPerSecond >= TOLERATED_SHARE * GP3_BASELINE.bytes) return ok("device throughput", detail);
  return warning(
    "device throughput",
    detail,
    `give the volume twice the throughput that producers send to ${walCount > 1 ? "this machine" : "one broker"}`,
  );
}
