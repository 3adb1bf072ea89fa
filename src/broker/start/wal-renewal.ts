/**
 * Uploads the broker's previous WAL and begins a new one. This runs at startup, after the metadata log is read and before the broker
 * registers. A WAL with a remote replica is written by one process only, so its replicas never have to be reconciled. Each new process
 * therefore recovers and uploads (evacuates) the previous WAL of its node id, and begins a WAL with a new id. The same happens when the
 * `wal` setting changes to a kind with a remote replica.
 *
 * Invariant: the WAL's space on the device is formatted only when the metadata log shows that no record depends on it.
 */

import { longestPauseMs } from "../../base/backoff.ts";
import { mistake, nonRetryable, Trouble } from "../../base/trouble.ts";
import { saveReplicas } from "../../cluster/replicas/found-replicas.ts";
import { judgeReplica } from "../../cluster/replicas/replica-status.ts";
import { findLargestRegion } from "../../cluster/sides/possible-holders.ts";
import { makeStartNoter } from "../../cluster/takeover/start-notes.ts";
import type { Config } from "../../config/config.ts";
import { DEFAULT_REGION_BYTES, deriveSizeLimits, REGION_COUNT } from "../../config/limits.ts";
import { LiveConfig } from "../../config/live-config.ts";
import { getTopicValue } from "../../config/topic-settings.ts";
import { getWalKind, isWalReachable, usesPeers } from "../../config/wal-kinds.ts";
import { Rescue } from "../../controller/gc/rescue.ts";
import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import { findSignOff } from "../../controller/takeover-rules.ts";
import { type EvacuationNews, WAL_IN_USE_EXIT_CODE } from "../../machine/evacuator-process.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isEmptyWalNoted } from "../../metadata/maps/broker-notes.ts";
import { isInUse, listHeldBy } from "../../metadata/takeovers/remote-wals.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { formatWal } from "../../storage/wal/open-wal.ts";
import { eraseReplicas, listRegions, readReplicaHeader } from "../../storage/wal/regions/regions.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../../storage/wal/wal-device.ts";
import { capacityBlocksOf, hasRemoteSide, type WalHeader } from "../../storage/wal/wal-format.ts";
import type { World } from "../world.ts";
import type { DeviceLock } from "./device-lock.ts";
import type { StartRetry } from "./start-retry.ts";
import { readOrFormatHeader } from "./start-steps.ts";

export interface RenewalStep {
  readonly config: Config;
  readonly world: World;
  readonly cluster: OpenedCluster;
  /** The WAL header that this process found on the configured device. */
  readonly header: WalHeader;
}

const BACKOFF = { firstPauseMs: 250, maxPauseMs: 10_000 };

/**
 * Starts the child process that recovers a WAL (the evacuator) ahead of time, if the device has a used WAL with a remote replica. Whether
 * that WAL needs recovery is known only once the metadata log is read. Starting the child now lets it read the log in parallel with this
 * process. Returns a function that ends the child if it was not needed.
 */
export function prepareEvacuator(config: Config, { evacuators }: World, header: WalHeader | undefined): () => void {
  if (header === undefined || !hasRemoteSide(header) || !config.getBoolean("takeover.standby.enable")) return () => {};
  evacuators.standBy(header.metadataSlot?.slot ?? 0);
  return () => evacuators.standBy(undefined);
}

/**
 * Uploads the replicas of other brokers' WALs that are on this device. This runs before this broker recovers its own WAL, to avoid a
 * deadlock: after a power cut, two brokers that store each other's replicas could each wait for the other. An unreadable device does not
 * abort the startup, because the broker tries again once it runs.
 */
export async function saveFoundReplicas({ world, cluster, header }: RenewalStep, device: WalDevice, retry: StartRetry): Promise<void> {
  if (!header.regionBlocks) return;
  try {
    const save = () => saveReplicas(device, header, cluster.image, { ...world, store: cluster.clusterStore });
    await retry.run("uploading the replicas of other brokers' WALs", save);
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    world.logger.warn(
      "wal.copy-upload-failed",
      `the replicas of other brokers' WALs on this device could not be uploaded: ${error.message}`,
      { code: error.code },
    );
  }
}

/**
 * Recovers and uploads this node's previous WAL, if it still has records that are needed. The device's lock is released during the
 * recovery, and is held again when this resolves. Returns `first`, updated with the current cluster metadata and WAL header.
 */
export async function clearFormerWal(first: RenewalStep, retry: StartRetry, lock: DeviceLock): Promise<RenewalStep> {
  let step = first;
  let mustEvacuate = mustEvacuateFirst(step);
  while (mustEvacuate) {
    await lock.release();
    const evacuated = await evacuateFormerWal(step, retry);
    const header = await readOrFormatHeader(step.config, step.world, await lock.take());
    // Read the metadata log again, because another process may have begun a new WAL on the device while it was unlocked. The metadata that
    // was read earlier does not list such a WAL. So the WAL would be mistaken for one that was already uploaded and removed.
    const cluster = await retry.run("reading the metadata log", () => evacuated.reopenAs(evacuated.nodeId));
    step = { ...step, cluster, header };
    mustEvacuate = cluster.previous?.walId === header.walId && mustEvacuateFirst(step);
  }
  return step;
}

/** Returns whether the WAL of this node's last registration must be recovered and uploaded (evacuated) before this process registers. */
function mustEvacuateFirst({ config, world, cluster, header }: RenewalStep): boolean {
  const { image, previous } = cluster;
  if (previous === undefined || !holdsRecords(image, previous.walId)) return false;
  if (image.getRemoteWal(previous.walId) !== undefined) return true;
  if (config.walRemote === undefined) return false;
  const member = image.getMember(previous.nodeId);
  return previous.walId === header.walId || (member !== undefined && isWalReachable(member, world.describeProcess(config).machineId));
}

/**
 * Starts a child process that recovers and uploads this node's previous WAL, and retries until that succeeds. The caller must not hold the
 * device's lock. Returns the cluster with fresh metadata. Rejects with the error "broker-alive" if this node's previous process is still
 * running.
 */
async function evacuateFormerWal(step: RenewalStep, retry: StartRetry): Promise<OpenedCluster> {
  const { config, world, header } = step;
  let { cluster } = step;
  const { nodeId } = cluster;
  const onStatus = makeStartNoter({ nodeId, walId: cluster.previous!.walId }, { ...world, store: cluster.clusterStore });
  for (let failures = 1; mustEvacuateFirst({ ...step, cluster }); failures++) {
    const isOnDevice = cluster.previous?.walId === header.walId;
    const message = `the records that broker ${nodeId} left in its previous WAL are uploaded before it starts`;
    world.logger.info("broker.waiting", message, { walId: cluster.previous?.walId });
    const device = isOnDevice ? { devicePlace: world.describeProcess(config).walPlace } : {};
    let attemptEpoch: number | undefined;
    const onNews = (news: EvacuationNews): void => {
      attemptEpoch = news.attemptEpoch;
    };
    const order = { nodeId, mayLeaveUnassigned: true, witness: { nodeId }, ...device };
    const exitCode = await world.evacuators.evacuate(order, { onNews, onStatus, relay: async () => undefined });
    cluster = await retry.run("reading the metadata log", () => cluster.reopenAs(nodeId));
    const signOff = findSignOff(cluster.image, nodeId, attemptEpoch);
    if (signOff !== undefined) await cluster.submit(signOff);
    const { previous, image } = cluster;
    if (exitCode === 0 || previous === undefined) continue;
    if (exitCode === WAL_IN_USE_EXIT_CODE && !isOnDevice && isRunning(previous)) throw alive(nodeId);
    // If the previous WAL is on another device and has no replica, start without it. Its partitions stay offline until that device is
    // attached.
    if (!isOnDevice && image.getRemoteWal(previous.walId) === undefined) break;
    await world.clock.sleep(longestPauseMs(BACKOFF, failures));
  }
  return cluster;
}

/**
 * Formats a new WAL on the device, and returns its header. If neither the existing WAL nor the configured one has a remote replica, the
 * existing WAL is kept, and its header is returned.
 */
export async function renewWal(step: RenewalStep, device: WalDevice, retry: StartRetry): Promise<WalHeader> {
  const { config, world, cluster, header } = step;
  const { image } = cluster;
  if (config.walRemote === undefined && !hasRemoteSide(header)) return header;
  if (isUnknownWal(image, header) || holdsRecords(image, header.walId)) throw stillNeeded(config, header);
  // The new WAL header keeps the cluster id and node id (`claimedBy`) of the old one. A blank device gets a node id only after this broker
  // has registered, because another broker may register with the same id first.
  const { claimedBy } = header;
  const regionBlocks = (await keepsRegions(step, device)) ? header.regionBlocks : chooseRegionBlocks(config, device);
  const tools = { ...world, store: cluster.clusterStore };
  await retry.run("comparing the device with the takeover of its WAL", async () => {
    if (hasRemoteSide(header)) await new Rescue(tools).run({ device, header }, image);
    if (regionBlocks !== header.regionBlocks) await saveReplicas(device, header, image, tools);
  });
  if (regionBlocks !== header.regionBlocks) await eraseReplicas(device, regionBlocks);
  const layout = regionBlocks === undefined ? { claimedBy } : { claimedBy, regionBlocks, maxBytes: fitToPeers(step, regionBlocks) };
  return formatWal(device, world.crc32c, world.random, layout);
}

/**
 * Returns a size limit for the new WAL, or undefined if it needs none. Another broker will store the WAL's replica in a fixed-size region
 * of its device. So the WAL must not be larger than the largest region that any other broker has. The limit does not shrink the regions on
 * this broker's device, so a later restart can use the full size again.
 */
function fitToPeers({ config, world, cluster }: RenewalStep, regionBlocks: number): number | undefined {
  if (!usesPeers(config) || config.isSet("wal.region.bytes")) return undefined;
  const own = { nodeId: cluster.nodeId, rack: config.rack, machineId: world.describeProcess(config).machineId };
  const [ownBytes, peerBytes] = [regionBlocks * WAL_BLOCK_BYTES, findLargestRegion(cluster.image, own)];
  if (peerBytes === undefined || peerBytes >= ownBytes) return undefined;
  const allowedBytes = findLargestAllowedBatch(config, cluster);
  if (findLargestBatch(config, peerBytes) < Math.min(allowedBytes, findLargestBatch(config, ownBytes))) {
    const reason = `no peer can store this WAL's replica, and a smaller WAL would reject batches of ${allowedBytes} bytes; enlarge the peers' devices, or lower max.message.bytes`;
    world.logger.warn("config.warning", reason, { key: "wal" });
    return undefined;
  }
  const message = `the WAL takes ${peerBytes} of its ${ownBytes} bytes, because no peer can store a larger replica; to use all, restart this broker when a peer has a device of its size`;
  world.logger.warn("wal.size-limited", message, { walBytes: peerBytes, regionBytes: ownBytes });
  return peerBytes;
}

function findLargestBatch(config: Config, regionBytes: number): number {
  const walCapacityBytes = capacityBlocksOf(regionBytes) * WAL_BLOCK_BYTES;
  const maxFrameBytes = config.getNumber("socket.request.max.bytes");
  return deriveSizeLimits({ ringCapacityBytes: config.ringCapacityBytes, walCapacityBytes, maxFrameBytes }).largestBatchBytes;
}

/**
 * Returns the highest `max.message.bytes` of any topic, or the broker's default if that is higher. This early in the start, `config` lacks
 * the dynamic settings, so they are read from the metadata here.
 */
function findLargestAllowedBatch(config: Config, { image, nodeId }: OpenedCluster): number {
  const live = new LiveConfig(config);
  live.follow(image.getConfigs(ConfigResourceType.BROKER, ""), image.getConfigs(ConfigResourceType.BROKER, String(nodeId)));
  let largest = getTopicValue(new Map(), "max.message.bytes", live);
  for (const { configs } of image.topics()) largest = Math.max(largest, getTopicValue(configs, "max.message.bytes", live));
  return largest;
}

export function isDeviceNeeded(image: ClusterImage, { walId, claimedBy }: WalHeader): boolean {
  return claimedBy !== undefined && (holdsRecords(image, walId) || listHeldBy(image.remoteWals(), claimedBy.nodeId).length > 0);
}

/**
 * Returns whether the metadata log does not know this WAL, although it has been used and has no remote replica. The log never forgets such
 * a WAL, so this one may hold records that are not in this bucket. A WAL with a remote replica is different: it is removed from the log a
 * while after it was retired, so its absence is normal.
 */
export function isUnknownWal(image: ClusterImage, header: WalHeader): boolean {
  return !hasRemoteSide(header) && header.walEpoch > 0 && image.getWal(header.walId) === undefined;
}

export function holdsRecords(image: ClusterImage, walId: string): boolean {
  const remoteWal = image.getRemoteWal(walId);
  if (remoteWal !== undefined) return isInUse(remoteWal);
  const broker = image.brokers().find((each) => each.walId === walId);
  return image.hasPartitionsOf(walId) && (broker === undefined || !isEmptyWalNoted(image, broker));
}

/**
 * Returns whether the device's regions must keep their size. They must if one of them holds a replica of another broker's WAL that the
 * metadata log lists or may yet list.
 */
async function keepsRegions({ config, world, cluster, header }: RenewalStep, device: WalDevice): Promise<boolean> {
  for (const region of listRegions(device, header.regionBlocks)) {
    const replica = await readReplicaHeader(region, world.crc32c);
    if (typeof replica === "string" || judgeReplica(cluster.image, replica).kind === "obsolete") continue;
    if (config.walRemote === undefined) throw holdsReplica(replica.walId);
    return true;
  }
  return false;
}

/**
 * Returns the size of a region in blocks. A device is divided into equal regions so that it can also store other brokers' WAL replicas.
 * Returns 0 if the device is not divided, and undefined if the WAL has no remote replica.
 */
function chooseRegionBlocks(config: Config, device: WalDevice): number | undefined {
  if (!usesPeers(config)) return config.walRemote && 0;
  return Math.floor(sizeRegions(config, device) / WAL_BLOCK_BYTES);
}

/**
 * Returns the size in bytes of each region. With `auto:` or `peer:`, the device is divided into equal regions, one for this broker's WAL
 * and the others for replicas of other brokers' WALs. Throws Trouble "wal-device-too-small".
 */
export function sizeRegions(config: Config, device: Pick<WalDevice, "capacityBytes" | "description">): number {
  const mostBytes = device.capacityBytes / REGION_COUNT;
  if (!config.isSet("wal.region.bytes")) return Math.min(mostBytes, DEFAULT_REGION_BYTES);
  const regionBytes = config.getNumber("wal.region.bytes");
  if (regionBytes <= mostBytes) return regionBytes;
  throw mistake(
    "wal-device-too-small",
    `${device.description} has ${device.capacityBytes} bytes, and ${REGION_COUNT} regions of wal.region.bytes=${regionBytes} do not fit`,
    "lower wal.region.bytes, or use a larger device",
  );
}

function alive(nodeId: number): Trouble {
  return nonRetryable(
    "broker-alive",
    `node.id=${nodeId} is taken: a broker with it is alive`,
    "stop that broker, or give this one another node.id or none",
  );
}

function stillNeeded(config: Config, { walId }: WalHeader): Trouble {
  return mistake(
    "wal-still-needed",
    `${getWalKind(config.wal).describe()} holds the WAL ${walId}, which may have records that are not in this object store`,
    "check object.store; then start the broker once with its former `wal`, or finish `weir wal abandon`",
  );
}

function holdsReplica(walId: string): Trouble {
  return new Trouble({
    code: "wal-holds-copy",
    message: `the device holds a replica of WAL ${walId} of another broker, so it cannot become a device-only WAL yet`,
    remedy: "start this broker with its former `wal` once more, and stop it with SIGTERM",
    retryable: true,
  });
}
