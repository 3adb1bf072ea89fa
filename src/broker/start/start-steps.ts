/**
 * The checks of the WAL and the bucket during broker startup (steps 1 to 5 in `wire-up.ts`), and the errors with which a broker refuses to
 * start.
 */

import { keepTrouble, mayBeLate, mistake } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { getReplacedObjectRetentionMs, isMemoryMode, MEMORY_GARBAGE_GRACE_MS } from "../../config/memory-mode.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { type OpenClusterOptions, type OpenedCluster, openClusterMetadata } from "../../controller/open-cluster-metadata.ts";
import type { WalState } from "../../metadata/entities.ts";
import { type FoundClusterId, findClusterId } from "../../metadata/log/cluster-id.ts";
import { getRetention } from "../../metadata/undelete/topic-retention.ts";
import { getUndeleteMs } from "../../metadata/undelete/undelete-time.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { probeConditionalWrites } from "../../objectstore/probe-store.ts";
import { probeAndRace } from "../../objectstore/race-probe.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import { formatWal } from "../../storage/wal/open-wal.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import { hashText } from "../owned-partitions.ts";
import { listSweptBuckets } from "../wal/wanted-buckets.ts";
import type { World } from "../world.ts";
import { checkAskedId, getAskedId } from "./asked-id-check.ts";
import { refuseLivingPeer } from "./peer-check.ts";
import { probeSideStore } from "./probe-side-store.ts";
import type { StartRetry } from "./start-retry.ts";

/** Reads the WAL's header from the device. Returns undefined if there is no device yet, or if it is blank. */
export async function tryReadHeader(device: WalDevice | undefined, { crc32c }: World): Promise<WalHeader | undefined> {
  const read = device && (await readHeader(device, crc32c));
  return read?.kind === "valid" ? read.header : undefined;
}

/**
 * Reads the cluster's id from the object store, or chooses one for a new cluster. It then verifies that the store supports conditional
 * writes in the cluster's folder.
 */
export async function probeStore(config: Config, world: World, store: ObjectStore, retry: StartRetry): Promise<FoundClusterId> {
  const { random, crc32c } = world;
  const found = await retry.run("reading the cluster's id", () => findClusterId({ store, random, crc32c }));
  const { unfitForCluster, keptIn } = config.objectStore;
  if (!found.exists && unfitForCluster !== undefined) throw unfitForCluster;
  const folder = new ScopedStore(store, found.clusterId);
  // The probe normally also races several conditional writes against each other. That part is skipped for a store in memory or in a
  // directory. A directory store creates objects with link(2), which is atomic.
  const probe = keptIn === "memory" || keptIn === "directory" ? probeConditionalWrites : probeAndRace;
  await retry.run("probing conditional writes", () => probe(folder, random));
  await probeSideStore(config, world, found.clusterId, retry);
  return found;
}

export async function readOrFormatHeader(config: Config, world: World, device: WalDevice): Promise<WalHeader> {
  const read = await readHeader(device, world.crc32c);
  if (read.kind === "valid") return read.header;
  const kind = getWalKind(config.wal);
  if (kind.formatsItself) return formatWal(device, world.crc32c, world.random);
  throw mistake(
    "wal-not-formatted",
    `wal=${kind.describe()} has no Weir WAL header`,
    `run \`weir wal format ${kind.path}\` once for a new volume; if it should hold data, this is the wrong device`,
  );
}

export interface ClusterStep {
  readonly config: Config;
  readonly world: World;
  readonly store: ObjectStore;
  readonly header: WalHeader;
  readonly found: FoundClusterId;
  /** Throws if this broker must not take its node id, even after the id's present broker has stopped. */
  readonly checkNodeId: (cluster: OpenedCluster) => void;
}

export async function openCluster({ config, world, store, header, found, checkNodeId }: ClusterStep): Promise<OpenedCluster> {
  const { claimedBy } = header;
  const isShared = config.get("cluster.brokers") === "many";
  const isGiven = config.isSet("node.id") || config.isSet("broker.id");
  const nodeIdWithoutSetting = claimedBy?.nodeId ?? (isShared ? { ofWal: header.walId } : config.nodeId);
  const isInMemory = isMemoryMode(config);
  const options: OpenClusterOptions = {
    ...(isInMemory && { garbageGraceMs: MEMORY_GARBAGE_GRACE_MS }),
    // `world` holds the broker's outside dependencies, such as the clock. The whole object is passed on, because the simulator also uses it
    // to set options of the metadata log, such as `snapshotEverySlots`.
    ...world,
    store,
    found,
    askedId: getAskedId(config),
    nodeId: isGiven ? config.nodeId : nodeIdWithoutSetting,
    allowSeveralBrokers: isShared,
    replacedRetentionMs: getReplacedObjectRetentionMs(config),
    uncleanedRetentionMs: config.getNumber("replaced.object.retention.ms"),
    undelete: { keptMs: getUndeleteMs(config), isInMemory, getRetention: (configs) => getRetention(config, configs) },
    sideStores: listSweptBuckets(config),
    sweepIntervalMs: config.getNumber("sweep.interval.ms"),
    ...(claimedBy === undefined ? {} : { walClusterId: claimedBy.clusterId }),
  };
  const cluster = await openClusterMetadata(options).catch((error: unknown) => {
    const trouble = keepTrouble(error);
    // If the object store is a directory, the cluster may seem missing only because the file system is not mounted yet. The error then says
    // that a restart may succeed.
    throw trouble.code === "cluster-missing" && config.objectStore.keptIn === "directory" ? mayBeLate(trouble) : trouble;
  });
  refuseOtherNode(cluster.nodeId, config, header);
  refuseBucketBehind(cluster, header, store);
  await checkAskedId(config, world, cluster, header);
  checkNodeId(cluster);
  const { clusterId } = cluster.image;
  if (cluster.previous !== undefined) {
    const { listeners, walId } = cluster.previous;
    await refuseLivingPeer({ clusterId, nodeId: cluster.nodeId, listeners }, world, walId === header.walId);
  }
  return cluster;
}

/**
 * Logs, for each WAL that this node used earlier, whether it was safely replaced or is missing. Returns the ids of the missing WALs.
 * `before` lists the earlier WALs that partitions needed before this broker registered. `after` lists those that partitions still need.
 * These are the missing ones. `dependentWalIds` lists other brokers' WALs whose replicas are on this node's earlier device.
 */
export function reportOtherWals(
  before: readonly WalState[],
  after: readonly WalState[],
  dependentWalIds: readonly string[],
  { logger, restoreCommand }: World,
): readonly string[] {
  const missing = new Set(after.map(({ walId }) => walId));
  for (const { walId, nodeId } of before) {
    if (missing.has(walId))
      logger.error(
        "wal.missing",
        `partitions are offline because the WAL with their newest records is not attached; if it is lost for good, stop this broker, run \`${restoreCommand}\` (while other brokers run: \`weir wal abandon ${walId}\`) and start it again`,
        { walId, nodeId },
      );
    else if (dependentWalIds.length > 0)
      logger.warn("broker.keeps-copies", "the WALs of other brokers still depend on their replicas on the old device, so keep it", {
        walIds: dependentWalIds.join(","),
      });
    else
      logger.info("wal.replaced", "everything of the old WAL is in the object store; its partitions continue with the new one", {
        walId,
        nodeId,
      });
  }
  return [...missing];
}

/**
 * Refuses the start if the WAL belongs to another node id. It runs before the registration, which would be useless with that WAL. `openWal`
 * checks again.
 */
function refuseOtherNode(nodeId: number, { wal }: Config, { walId, claimedBy }: WalHeader): void {
  if (claimedBy === undefined || claimedBy.nodeId === nodeId) return;
  const place = getWalKind(wal).describe();
  throw mistake(
    "wal-foreign",
    `wal=${place} (${walId}) belongs to node.id=${claimedBy.nodeId} of cluster ${claimedBy.clusterId}, and this broker has node.id=${nodeId}`,
    "give this broker a WAL of its own, or the node.id of this one",
  );
}

/**
 * Refuses to start the broker if the bucket is not the one that the WAL was used with, or is an older copy of it. The WAL's header records
 * the last metadata log entry (slot) that its broker saw. The bucket must have that entry, with the same content. This check runs before
 * anything is written, and `openWal` repeats it.
 */
function refuseBucketBehind({ image }: OpenedCluster, { walId, metadataSlot: seen }: WalHeader, store: ObjectStore): void {
  if (seen === undefined || seen.slot < image.slot) return;
  if (seen.slot === image.slot && seen.hash === hashText(image.hash)) return;
  throw mistake(
    "bucket-behind",
    `${store.description} ends at metadata slot ${image.slot}, and the WAL ${walId} has seen ${seen.slot === image.slot ? "another" : "slot"} ${seen.slot}`,
    "the bucket is an older copy or another one: point object.store at the one that this WAL was used with",
  );
}
