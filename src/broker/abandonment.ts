/**
 * Opens the partitions of a WAL that is lost for good again: `weir wal abandon`. What was acknowledged and not uploaded is lost with it. Consumers may have read
 * some of that, so no offset of it may come again: each partition goes on SKIPPED_OFFSETS behind its committed end. Batches without records cover the offsets
 * between, so nothing that reads a partition meets a gap.
 *
 * This process registers as the WAL's broker, which must not run, with a WAL in memory. Once the empty batches are in the object store, nothing depends on that WAL
 * any more: the partitions go to the other brokers, or wait for the next start of their own one, with whatever WAL. If this process ends before, they depend on
 * its WAL instead of the lost one, and that one is abandoned in the same way.
 */
import { Trouble } from "../base/trouble.ts";
import type { Config } from "../config/config.ts";
import { deriveMemoryWalBytes } from "../config/limits.ts";
import { LiveConfig } from "../config/live-config.ts";
import { parseWal } from "../config/places.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { hasSignedOff } from "../controller/registration.ts";
import { readMemberNote } from "../metadata/cluster-format.ts";
import type { BrokerState, WalState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { MAX_EMPTY_OFFSETS, makeEmptyBatch, NO_TIMESTAMP } from "../partition/empty-batch.ts";
import type { LocalStorage } from "../storage/local-storage.ts";
import type { StreamId } from "../storage/types.ts";
import { readHeader } from "../storage/wal/header-store.ts";
import { MemoryWalDevice } from "../storage/wal/memory-wal-device.ts";
import { formatWal } from "../storage/wal/open-wal.ts";
import { BATCH_PARTITIONS } from "./departure.ts";
import { findCluster, refused, watchFence } from "./existing-cluster.ts";
import { listServing } from "./membership.ts";
import { limitSizes, openOwnWal, ownPartitions } from "./owned-partitions.ts";
import { refuseLivingPeer } from "./peer-check.ts";
import { Undo } from "./undo.ts";
import type { World } from "./world.ts";

/** More than a WAL can hold of one partition. */
export const SKIPPED_OFFSETS = 2 ** 32;

export interface LostPartition extends StreamId {
  readonly topic: string;
  /** Records from here on are lost, if there were any. */
  readonly committedEndOffset: number;
}

export interface Loss {
  readonly nodeId: number;
  readonly partitions: readonly LostPartition[];
}

export interface AbandonRequest {
  readonly walId: string;
  /** Asked before anything is changed; false: nothing is. */
  readonly accept: (loss: Loss) => boolean;
  /** No broker is left to take the partitions. The next one that starts gets them, whichever it is. */
  readonly isClusterLost?: boolean;
}

/** Rejects with a Trouble. */
export async function abandonWal(startConfig: Config, world: World, request: AbandonRequest): Promise<void> {
  const { walId, accept, isClusterLost = false } = request;
  const config = new LiveConfig(startConfig);
  const undo = new Undo();
  try {
    const open = await findCluster(world, undo);
    const { nodeId } = findWal((await open(config.nodeId)).image, walId);
    const cluster = await open(nodeId);
    const { clusterId } = cluster.image;
    if (cluster.previous !== undefined) await refuseLiving({ clusterId, image: cluster.image, broker: cluster.previous, walId, world });
    const partitions = listPartitions(cluster.image, walId);
    if (!accept({ nodeId, partitions }) || (partitions.length === 0 && !isClusterLost)) return;

    const device = new MemoryWalDevice(deriveMemoryWalBytes(config.ringCapacityBytes));
    const header = await formatWal(device, world.crc32c, world.random);
    limitSizes(config, world, header);
    const place = { ...world.describeProcess(config), walPlace: "memory:", peerHost: "", peerPort: 0, fingerprint: "" };
    const metadata = await cluster.register({ walId: header.walId, rack: cluster.previous?.rack, listeners: [], member: place });
    const fenced = watchFence(metadata);
    let isWalEmpty = false;
    undo.push(() => metadata.close({ signOff: true, isWalEmpty }));
    const owned = { config, world, nodeId, metadata, wasKnown: false };
    const opened = await openOwnWal({ ...owned, device });
    // `skipOffsets` opens the partitions.
    const step = { ...owned, clusterStore: cluster.clusterStore, opened, hasClients: false };
    const { storage, partitions: registry, ownership, handOver } = ownPartitions(step);
    undo.push(() => storage.close());
    undo.push(async () => registry.close());

    const work = async (): Promise<void> => {
      await metadata.abandonWal(walId);
      for (const partition of partitions) await skipOffsets(partition, metadata, storage, world);
      await storage.flushToObjects();
      const ids = [...ownership.list()];
      if (!isClusterLost && listServing(metadata.image).length > 0) {
        for (let first = 0; first < ids.length; first += BATCH_PARTITIONS)
          await handOver.handOver(ids.slice(first, first + BATCH_PARTITIONS));
        if (!ownsPartitions(metadata.image, nodeId)) await metadata.leave("evacuated");
      }
      isWalEmpty = storage.isAllCommitted(ids);
    };
    await Promise.race([work(), fenced]);
  } finally {
    await undo.run();
  }
}

function findWal(image: ClusterImage, walId: string): WalState {
  const wal = image.getWal(walId);
  if (wal !== undefined) return wal;
  throw refused("wal-unknown", `cluster ${image.clusterId} has no WAL ${walId}`, "`wal.missing` in the log of its broker names the WAL");
}

export function listPartitions(image: ClusterImage, walId: string): readonly LostPartition[] {
  return [...image.parts.topicsById.values()].flatMap(({ topicId, name: topic, partitions }) =>
    partitions.flatMap(({ ownerWalId, committedEndOffset }, partition) =>
      ownerWalId === walId ? [{ topicId, topic, partition, committedEndOffset }] : [],
    ),
  );
}

/** Also such as depend on another WAL of the broker. */
function ownsPartitions(image: ClusterImage, nodeId: number): boolean {
  return [...image.parts.topicsById.values()].some(({ partitions }) => partitions.some(({ ownerNodeId }) => ownerNodeId === nodeId));
}

interface LivingStep {
  readonly clusterId: string;
  readonly image: ClusterImage;
  readonly broker: BrokerState;
  readonly walId: string;
  readonly world: World;
}

/** The registration would end the broker. And a WAL that is there is better recovered. */
export async function refuseLiving({ clusterId, image, broker, walId, world }: LivingStep): Promise<void> {
  const { nodeId, listeners } = broker;
  const member = image.getMember(nodeId) ?? readMemberNote(image, nodeId)?.member;
  const isNear = member !== undefined && world.neighbours.isNear(member);
  const condition = isNear && !hasSignedOff(broker) ? world.neighbours.look(member) : "unknown";
  if (condition === "running" || condition === "stopped")
    throw refused(
      "broker-alive",
      `broker ${nodeId}, to which WAL ${walId} belongs, is running`,
      "stop it first, and start it again afterwards",
    );
  await refuseLivingPeer({ clusterId, nodeId, listeners }, world.transport, world.clock);
  if (isNear && broker.walId === walId && (await isWalThere(member.walPlace, walId, world)))
    throw refused(
      "wal-present",
      `WAL ${walId} is not lost: it is at ${member.walPlace}`,
      `start broker ${nodeId} with it, or move it away if it cannot be used`,
    );
}

async function isWalThere(walPlace: string, walId: string, world: World): Promise<boolean> {
  try {
    const device = await world.openWalDevice(parseWal(walPlace, "the broker's registration"));
    try {
      const read = await readHeader(device, world.crc32c);
      return read.kind === "valid" && read.header.walId === walId;
    } finally {
      await device.close();
    }
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    // Somebody has it open.
    return error.code === "wal-device-busy";
  }
}

/** Nobody else may have appended: the partition has a term of its own here. */
async function skipOffsets(
  { topicId, partition }: StreamId,
  metadata: BrokerMetadata,
  storage: LocalStorage,
  { crc32c }: World,
): Promise<void> {
  const id = { topicId, partition };
  const view = metadata.image.getPartition(topicId, partition);
  // Deleted meanwhile.
  if (view === undefined) return;
  const { term, committedEndOffset } = view;
  // DeleteRecords may have moved the log start into the lost tail. The gap begins at the committed end all the same.
  const logStartOffset = Math.min(view.logStartOffset, committedEndOffset);
  // The next owner reads these batches like all others.
  const stream = storage.openStream(id, {
    term,
    committedEndOffset,
    logStartOffset,
    checkpointSource: { takeCheckpoint: () => undefined },
  });
  for (let skipped = 0; skipped < SKIPPED_OFFSETS; skipped += MAX_EMPTY_OFFSETS) {
    const baseOffset = committedEndOffset + skipped;
    const source = makeEmptyBatch({ baseOffset, offsets: MAX_EMPTY_OFFSETS, term }, crc32c);
    const reservation = await storage.reserve(source.length, 1);
    const place = { baseOffset, lastOffset: baseOffset + MAX_EMPTY_OFFSETS - 1, maxTimestampMs: NO_TIMESTAMP, term };
    stream.append({ ...place, source, start: 0, end: source.length }, reservation);
    reservation.release();
  }
}
