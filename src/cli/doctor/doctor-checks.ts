/**
 * The basic checks of `weir doctor`: WAL device, bucket and clock. Each check returns rows for the command's table, and never rejects. The
 * checks delete their probe objects and their scratch file, although a directory store keeps the empty folders. On a formatted device they
 * write only block 3, which is reserved for probes (`storage/wal/wal-format.ts`).
 */

import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { renderBytes } from "../../base/text/render-bytes.ts";
import { mistake, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { WAL_WRITE_DEPTH } from "../../broker/system-world.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { readVolumeTotal } from "../../config/machine-share.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { describeMemoryRisk, findMemoryAt, isOnHiddenLayer } from "../../machine/memory-storage.ts";
import { findClusterId, remainsTrouble } from "../../metadata/log/cluster-id.ts";
import { listClusterRemains } from "../../metadata/log/cluster-remains.ts";
import type { Addon } from "../../native/addon.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import { deleteAll, type ObjectStore } from "../../objectstore/object-store.ts";
import { probeConditionalWrites } from "../../objectstore/probe-store.ts";
import { RACERS, raceCreates } from "../../objectstore/race-probe.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { readDeviceContent, refuseUnlessNewOrWal } from "../../storage/wal/content/device-content.ts";
import { countFlushes, describeQueue, readDeviceQueue } from "../../storage/wal/device-queue.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import { awaitWalDevice, openNativeWalDevice } from "../../storage/wal/native-wal-device.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../../storage/wal/wal-device.ts";
import { checkBucketKey } from "./doctor-encryption.ts";
import { type Check, failed, failedBy, ok, unknown, warning } from "./doctor-rows.ts";
import { openScratchFile } from "./doctor-scratch.ts";
import { measureVolume } from "./doctor-volume.ts";

const FLUSHES = 200;
const SCRATCH_BLOCK = 3;
/** The time after which a single read or write counts as hung. */
const HUNG_MS = 10_000;
const HUNG_REMEDY = "look at the kernel log and the volume's health; a volume that hangs must be detached or the machine restarted";
/** The flush latency above which a device cannot give single-digit millisecond acknowledgements. */
const SLOW_FLUSH_MS = 10;
const RACES = 5;
/**
 * The difference between this machine's clock and the object store's above which the check fails. AWS rejects request signatures only
 * beyond 15 minutes, but Weir needs a far smaller skew.
 */
const MAX_SKEW_MS = 60_000;
const WARN_SKEW_MS = 2_000;
const STORE_DEADLINE = { deadlineMs: 10_000 } as const;
const AFTER_WRITE = { ...STORE_DEADLINE, waitsForKey: true } as const;
const SINGLE_ATTEMPT = { ...AFTER_WRITE, isSingleAttempt: true } as const;
const CHECKSUMS = "checksums";

/**
 * Checks the WAL device and measures its latency. `clusterId` is the id of the cluster in the bucket, if that can be read. In the result,
 * `isRunning` means that a broker holds the device, so nothing was measured.
 */
export async function checkDevice(
  config: Config,
  world: World,
  addon: Addon,
  clusterId: string | undefined,
): Promise<{ readonly rows: readonly Check[]; readonly isRunning: boolean }> {
  const writing = { writeDepth: WAL_WRITE_DEPTH, writeMethod: config.walWriteMethod };
  const wal = getWalKind(config.wal);
  const idle = (...rows: Check[]) => ({ rows, isRunning: false });
  if (wal.path === undefined) {
    if (config.walRemote !== undefined) return idle(ok("device", "not needed: records are acknowledged when the WAL's bucket has them"));
    return idle(warning("device", "wal=memory: loses all records when the process ends", "use wal=block:DEVICE or wal=file:PATH"));
  }
  const place = `wal=${wal.describe()}`;
  try {
    await inTime(awaitWalDevice(addon, wal.path), world, `opening ${wal.path}`);
    const found = addon.inspectDevice(wal.path);
    const unformatted = (state: string) =>
      idle(failed("device", `${place} ${state}`, `run \`weir wal format ${wal.path}\` once for a new volume`));
    if (wal.filePath === undefined) {
      if (!found.exists) return unformatted("does not exist");
      const device = openNativeWalDevice(addon, { path: wal.path, kind: "block", ...writing });
      const content = await judgeContent(place, device, "block", world, clusterId);
      if (content === "wal") return idle(...(await measureOpen(place, wal.path, device, config, world)));
      await device.close();
      return unformatted(content === "blank" ? "holds nothing" : "holds data");
    }
    if (found.exists) {
      const file = openNativeWalDevice(addon, { path: wal.path, kind: "file", writeDepth: 1 });
      await judgeContent(place, file, "file", world, clusterId);
      await file.close();
    }
    // The write latency of a WAL file is that of its file system. So a scratch file next to the WAL file is measured, and the WAL is not
    // written.
    const scratch = openScratchFile(addon, world.random, wal.path, { createSizeBytes: 16 * WAL_BLOCK_BYTES, ...writing });
    const rows = await measureOpen(place, wal.path, scratch, config, world);
    if (!found.exists) await inTime(refuseFullDisk(place, wal.path, wal.createSizeBytes ?? 0), world, `looking at ${wal.path}`);
    return idle(...rows);
  } catch (error) {
    if (error instanceof Trouble && error.code === "wal-device-busy") {
      const detail = `${place} is in use by a running broker; see weir_wal_write_seconds in /metrics for its latency`;
      return { rows: [judgeDevice(wal.path, detail)], isRunning: true };
    }
    return idle(failedBy("device", error, "check the path and the permissions of this user"));
  }
}

/** Throws if the file system has less than `sizeBytes` free. A broker allocates the whole WAL file when it starts. */
export async function refuseFullDisk(place: string, path: string, sizeBytes: number): Promise<void> {
  const { blocks, bsize, bfree, bavail } = await statfs(dirname(path));
  const freeBytes = bsize * (process.geteuid?.() === 0 ? bfree : bavail);
  // Some file systems report no sizes.
  if (blocks === 0 || freeBytes >= sizeBytes) return;
  const message = `${place} needs ${renderBytes(sizeBytes)}, and its file system has ${renderBytes(freeBytes)} free`;
  throw mistake("wal-device-unsuitable", message, "free some space, or lower the size in wal=file:PATH?size=SIZE");
}

function judgeDevice(path: string, detail: string): Check {
  const memory = findMemoryAt(path);
  if (memory === undefined) return ok("device", detail);
  return warning("device", `${detail}; ${describeMemoryRisk("it", memory)}`, "put the WAL on a disk");
}

/** Describes the measured writes for a row's detail text, such as "durable writes" or "writes to memory". */
export const nameWrites = (path: string, what: string): string =>
  findMemoryAt(path) === undefined ? `durable ${what}` : `${what} to memory`;

/**
 * Returns what the WAL device contains, such as "wal" or "blank". Rejects if a broker would refuse to start with that content, for example
 * with the WAL of another cluster. Before it rejects, it closes the device, unless the device hangs.
 */
async function judgeContent(place: string, device: WalDevice, kind: "file" | "block", world: World, clusterId?: string): Promise<string> {
  const { capacityBytes, description } = device;
  const read: WalDevice["read"] = (offset, length) => inTime(device.read(offset, length), world, "a read");
  const content = await readDeviceContent({ capacityBytes, read }, kind, world.crc32c);
  try {
    refuseUnlessNewOrWal(place, content, kind === "file");
    const stored = content.kind === "wal" ? await readHeader({ description, read }, world.crc32c) : undefined;
    const owner = stored?.kind === "valid" ? stored.header.claimedBy : undefined;
    if (owner !== undefined && clusterId !== undefined && owner.clusterId !== clusterId) {
      const message = `${place} belongs to cluster ${owner.clusterId}, which object.store does not hold`;
      throw mistake("wal-foreign-cluster", message, "correct wal or object.store; a broker does not start like this");
    }
    return content.kind;
  } catch (error) {
    await inTime(device.close(), world, "closing");
    throw error;
  }
}

/**
 * Checks the file system of a `wal=file:` WAL, and returns a row if it is a network file system or an overlay. Returns no row for a local
 * file system or a block device.
 */
export async function checkFileSystem({ wal }: Config, world: World): Promise<readonly Check[]> {
  const { filePath } = getWalKind(wal);
  if (filePath === undefined) return [];
  // If the file system hangs, this check returns no row, because `checkDevice` reports the hang.
  const kind = await inTime(world.findNetworkFileSystem(filePath), world, `looking at ${filePath}`).catch(() => null);
  if (kind === null) return [];
  if (kind === undefined) {
    const detail = `wal=file:${filePath} is on an overlay, such as a container's own files, which may be in memory or be deleted with it`;
    return isOnHiddenLayer(filePath) ? [unknown("file system", detail, "put the WAL on a volume")] : [];
  }
  const detail = `wal=file:${filePath} is on ${kind}, where a free lock does not prove that a broker has ended; no other broker takes it over`;
  return [warning("file system", detail, "put the WAL on a local file system, or use wal=block:DEVICE")];
}

/** Measures the write latency and the IOPS of an open WAL device at `path`, and then closes the device. */
async function measureOpen(place: string, path: string, device: WalDevice, config: Config, world: World): Promise<readonly Check[]> {
  const queue = readDeviceQueue(path);
  const cache = queue === undefined ? "" : `, ${describeQueue(queue)}`;
  const rows = [judgeDevice(path, `${place}: ${device.description}${cache}`), await measureFlushes(path, device, world)];
  const block = world.allocateRing(WAL_BLOCK_BYTES);
  const write = (): Promise<void> => inTime(device.write(block, SCRATCH_BLOCK * WAL_BLOCK_BYTES), world, "a write");
  rows.push(
    await measureVolume({ write, depth: WAL_WRITE_DEPTH, clock: world.clock, statedIops: readVolumeTotal(config, "wal.volume.iops") }),
  );
  // If a measurement throws, the device deliberately stays open, because `close` would wait for a hung write. The process ends soon anyway.
  await device.close();
  return rows;
}

/** Awaits a device operation, and rejects with a Trouble if it takes longer than `HUNG_MS`. `what` names the operation in the message. */
export function inTime<Value>(operation: Promise<Value>, { clock }: World, what: string): Promise<Value> {
  return withDeadline(clock, HUNG_MS, operation, () => {
    const message = `the device hangs: ${what} has not finished for ${HUNG_MS / 1000} s`;
    throw new Trouble({ code: "wal-device-hung", message, remedy: HUNG_REMEDY, retryable: true });
  });
}

async function measureFlushes(path: string, device: WalDevice, world: World): Promise<Check> {
  const { clock, allocateRing } = world;
  const block = allocateRing(WAL_BLOCK_BYTES);
  const took: number[] = [];
  const before = readDeviceQueue(path);
  for (let index = 0; index < FLUSHES; index++) {
    const startedMs = clock.monotonicMs();
    await inTime(device.write(block, SCRATCH_BLOCK * WAL_BLOCK_BYTES), world, "a write");
    took.push(clock.monotonicMs() - startedMs);
  }
  const flushes = countFlushes(before, readDeviceQueue(path), FLUSHES);
  took.sort((left, right) => left - right);
  const p50 = took[Math.floor(FLUSHES * 0.5)] ?? 0;
  const p99 = took[Math.floor(FLUSHES * 0.99)] ?? 0;
  const detail = `${nameWrites(path, "4 KiB writes")}: p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms of ${FLUSHES}${
    flushes === undefined ? "" : `, ${flushes.toFixed(2)} flushes of the device's cache for each`
  }`;
  if (p99 <= SLOW_FLUSH_MS) return ok("flush latency", detail);
  return warning(
    "flush latency",
    detail,
    "each acknowledgement waits for such a write; use a faster volume, or stop other programs that write to it",
  );
}

/** Checks the bucket, the clock, permissions, conditional writes, listings and deletion with real requests. */
export async function checkStore(
  place: StorePlace,
  store: ObjectStore,
  { random }: World,
  crc32c: Addon["crc32c"],
): Promise<readonly Check[]> {
  const { permissions, unfitForCluster: unfit } = place;
  const rows: Check[] = [];
  let scoped: ObjectStore;
  try {
    const found = await findClusterId({ store, random, crc32c });
    scoped = new ScopedStore(store, found.clusterId);
    // A failed listing is ignored here, because the row "permission list" reports it.
    const remains = found.exists ? [] : await listClusterRemains(store).catch(() => []);
    if (remains.length > 0) rows.push(failedBy("bucket", remainsTrouble(store, remains), ""));
    else rows.push(ok("bucket", `${store.description}: ${found.exists ? `cluster ${found.clusterId}` : "no cluster yet"}`));
  } catch (error) {
    return [failedBy("bucket", error, "check object.store and the credentials"), ...nameCredentials(store)];
  }
  rows.push(...nameCredentials(store));
  rows.push(checkClock(store));
  const nonce = Buffer.from(random.fillBytes(new Uint8Array(8))).toString("hex");
  rows.push(...(await checkPermissions(scoped, nonce, permissions)));
  rows.push(...(unfit === undefined ? await checkManyKeys(scoped, nonce, place) : [failedBy("listing order", unfit, "")]));
  rows.push(await checkConditionalWrites("conditional writes", scoped, random));
  const canWrite = rows.some(({ check, verdict }) => check === "permission put" && verdict === "ok");
  if (canWrite) rows.push(...checkBucketKey("encryption", scoped), ...(await checkChecksum(place, scoped, nonce)));
  return rows;
}

/**
 * Returns the row that says where the object store's credentials come from. There is no row if the store needs no credentials, or if none
 * were found. In the second case the row `bucket` names the credential source that failed.
 */
function nameCredentials({ credentialSource }: ObjectStore): readonly Check[] {
  return credentialSource === undefined ? [] : [ok("credential source", credentialSource)];
}

/** Turns a passing `bucket` row into a warning if the objects are in memory. */
export function warnOfMemory(row: Check, { keptIn, logDir }: StorePlace): Check {
  if (row.check !== "bucket" || row.verdict !== "ok") return row;
  const remedy = "set object.store to a bucket, or to a folder on a disk";
  if (keptIn === "memory") return warning(row.check, `${row.detail}; all topics and records are lost when the process ends`, remedy);
  const memory = keptIn === "directory" ? findMemoryAt(logDir) : undefined;
  if (memory === undefined) return row;
  return warning(row.check, `${row.detail}; ${describeMemoryRisk("it", memory)}`, remedy);
}

export async function checkConditionalWrites(check: string, store: ObjectStore, random: World["random"]): Promise<Check> {
  try {
    await probeConditionalWrites(store, random, STORE_DEADLINE);
    for (let round = 0; round < RACES; round++) await raceCreates(store, random, STORE_DEADLINE);
    return ok(check, `creating an existing key is rejected, also when ${RACERS} creates race`);
  } catch (error) {
    return failedBy(check, error, "use a store that can create an object only if its key is absent");
  }
}

/**
 * Compares this machine's clock with the object store's. A skew above two seconds is a warning, and above a minute a failure. The function
 * is exported so that these thresholds can be tested.
 */
export function checkClock({ clockSkewMs, serverUrl }: Pick<ObjectStore, "clockSkewMs" | "serverUrl">): Check {
  if (clockSkewMs === undefined && serverUrl !== undefined)
    return unknown("clock", "the store's responses have no Date", "check that this machine runs an NTP client");
  if (clockSkewMs === undefined) return ok("clock", "not checked, because this store has no clock");
  const detail = `the store's clock is ${Math.abs(Math.round(clockSkewMs))} ms ${clockSkewMs < 0 ? "behind" : "ahead"} (its Date has a resolution of 1 s)`;
  if (Math.abs(clockSkewMs) > MAX_SKEW_MS) return failed("clock", detail, "run an NTP client; signatures and retention depend on the time");
  if (Math.abs(clockSkewMs) > WARN_SKEW_MS) return warning("clock", detail, "run an NTP client");
  return ok("clock", detail);
}

export async function checkPermissions(
  store: ObjectStore,
  nonce: string,
  permissions: StorePlace["permissions"],
): Promise<readonly Check[]> {
  const key = `probe/doctor-${nonce}`;
  const bytes = Buffer.from(`doctor ${nonce}\n`);
  const attempt = async (name: keyof typeof permissions, body: () => Promise<unknown>): Promise<Check> => {
    try {
      await body();
      return ok(`permission ${name}`, "allowed");
    } catch (error) {
      return failedBy(`permission ${name}`, error, `allow ${permissions[name]} on the bucket's prefix`);
    }
  };
  const put = await attempt("put", () => store.put(key, bytes, STORE_DEADLINE));
  let found: Uint8Array | undefined;
  let get = await attempt("get", async () => {
    found = await store.get(key, undefined, STORE_DEADLINE);
  });
  if (get.verdict === "ok" && !bytes.equals(found ?? new Uint8Array())) {
    get =
      put.verdict === "ok"
        ? failed(
            get.check,
            "the store does not return the object that it has just accepted",
            "look for a cache or a proxy before the store",
          )
        : unknown(get.check, "no object could be written to read it", null);
  }
  return [
    put,
    get,
    await attempt("list", () => store.list("probe/", undefined, STORE_DEADLINE)),
    await attempt("delete", () => deleteAll(store, [key], AFTER_WRITE)),
  ];
}

/** Key names in byte order. A store that sorts by folder, alphabetically or numerically would list them differently. */
const ORDERED_NAMES = ["10", "9", "B", "a-b", "a/b", "b"];

/**
 * Checks that listings are in byte order, and that bulk deletion works. Weir lists objects from a start key, and deletes them in batches.
 */
async function checkManyKeys(store: ObjectStore, nonce: string, { permissions, vendor }: StorePlace): Promise<readonly Check[]> {
  const folder = `probe/doctor-${nonce}/`;
  const keys = ORDERED_NAMES.map((name) => folder + name);
  const rows: Check[] = [];
  try {
    for (const key of keys.toReversed()) await store.put(key, Buffer.from(nonce), STORE_DEADLINE);
    const { objects, wasUnordered } = await store.list(folder, undefined, STORE_DEADLINE);
    const listed = objects.map(({ key }) => key.slice(folder.length)).join(" ");
    const remedy = "use a store that lists keys in byte order: brokers may start on this one, but reject a listing of several pages";
    if (wasUnordered === true) rows.push(failed("listing order", "keys are not listed in byte order", remedy));
    else if (listed === ORDERED_NAMES.join(" ")) rows.push(ok("listing order", "keys are listed in byte order"));
    else rows.push(failed("listing order", `of the keys ${ORDERED_NAMES.join(" ")} the store lists ${listed}`, remedy));
  } catch (error) {
    rows.push(failedBy("listing order", error, "see the object store's response"));
  }
  const remedy = `without it the bucket only grows: allow ${permissions.delete}, and check the store's documentation of ${vendor.bulkDelete ?? "deletions"}`;
  try {
    await deleteAll(store, keys, AFTER_WRITE);
    const { objects } = await store.list(folder, undefined, STORE_DEADLINE);
    const left = `the store confirmed ${keys.length} deletions and still lists ${objects.length} of the keys`;
    if (objects.length > 0) rows.push(failed("bulk delete", left, remedy));
    else if (vendor.bulkDelete === undefined) rows.push(ok("bulk delete", `${keys.length} keys were deleted, each by its own request`));
    else if (store.deletesSingly === true)
      rows.push(warning("bulk delete", `the store rejects ${vendor.bulkDelete}`, "expect a request for each object"));
    else rows.push(ok("bulk delete", `${keys.length} keys were deleted in one request`));
  } catch (error) {
    rows.push(failedBy("bulk delete", error, remedy));
  }
  return rows;
}

/**
 * Checks that an S3-compatible store verifies checksums, because some accept the checksum header and ignore it. It writes an object with a
 * wrong checksum, and expects a rejection. The caller must have shown that a correct write succeeds. Returns no row for a store without a
 * custom endpoint, such as AWS S3 itself.
 */
export async function checkChecksum(
  { server, checksum }: Pick<StorePlace, "server" | "checksum">,
  store: ObjectStore,
  nonce: string,
): Promise<readonly Check[]> {
  if (server === undefined || checksum === undefined) return [];
  const [key, name] = [`probe/doctor-${nonce}-checksum`, checksum.toUpperCase()];
  try {
    await store.put(key, Buffer.from(nonce), { ...SINGLE_ATTEMPT, hasWrongChecksum: true });
    const remedy = checksum === "md5" ? "try checksum=crc32c in the store's URL, or use https://" : "add checksum=md5 to the store's URL";
    return [
      warning(CHECKSUMS, `the store accepts an object with a wrong ${name}, so it would keep one that was damaged on its way`, remedy),
    ];
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    const isRefused = error.code === "store-checksum-mismatch" || error.code === "store-refused";
    if (isRefused) return [ok(CHECKSUMS, `an object with a wrong ${name} is rejected`)];
    return [unknown(CHECKSUMS, error.message, error.remedy ?? null)];
  } finally {
    await store.delete([key], SINGLE_ATTEMPT).catch(() => {});
  }
}
