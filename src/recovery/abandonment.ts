/**
 * `weir wal abandon`: reopens the partitions of a WAL that is lost for good.
 *
 * Records that were acknowledged and not uploaded are lost. Consumers may have read some of them, so their offsets must not be assigned
 * again. Each partition therefore continues after a gap (`partition/offset-gap.ts`). For example:
 * 1. The bucket has offsets 0 to 99. The lost WAL had offsets 100 to 120, and a consumer has read up to 110.
 * 2. This command appends empty batches from offset 100 on, which cover far more offsets than the WAL can have had.
 * 3. New records come after that gap, so the consumer misses none of them.
 *
 * A transaction may be open where the gap begins. If its commit can be proven, this command writes the commit marker after the gap. It does
 * so at once, because the coordinator's log may be rewritten before a broker asks for the outcome. The partitions' next leaders end all
 * other transactions.
 *
 * This process registers under the node id of the WAL's broker, which must not run (`liveness.ts`). It uses a temporary WAL in memory. Once
 * the gaps are in the object store, the partitions go to the other brokers, or wait until their own broker starts with any WAL. If this
 * process is killed before that, the partitions depend on the temporary WAL. Repeating the command abandons that WAL too.
 */

import { assert } from "../base/assert.ts";
import { mistake, Trouble } from "../base/trouble.ts";
import { getAskedId } from "../broker/start/asked-id-check.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { deriveMemoryWalBytes } from "../config/limits.ts";
import { MEMORY_WAL, tryWalKindAt } from "../config/wal-kinds.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { listServing } from "../metadata/broker-status.ts";
import type { WalState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { isEmptyWalNoted } from "../metadata/maps/broker-notes.ts";
import { findWalPlace } from "../metadata/maps/wal-places.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { patchOffsetAndEpoch } from "../partition/batch/batch-layout.ts";
import { makeMarker } from "../partition/batch/control-batch.ts";
import { MAX_EMPTY_OFFSETS, makeEmptyBatch, NO_TIMESTAMP } from "../partition/batch/empty-batch.ts";
import { BATCH_PARTITIONS } from "../partition/hand-over.ts";
import { countSkippedOffsets } from "../partition/offset-gap.ts";
import type { LocalStorage } from "../storage/local-storage.ts";
import { type StreamId, type StreamKey, streamKey, toWalPosition } from "../storage/types.ts";
import { MemoryWalDevice } from "../storage/wal/memory-wal-device.ts";
import { formatWal } from "../storage/wal/open-wal.ts";
import { noteWalEnd } from "../storage/wal/sides/wal-ends.ts";
import { type ActingBroker, actAsBroker } from "./act-as-broker.ts";
import { evacuate } from "./evacuation.ts";
import { findCluster, getStartRetry } from "./existing-cluster.ts";
import { Liveness } from "./liveness.ts";
import { listOpenTransactions, type TransactionAtGap } from "./open-transactions.ts";
import { findRecoverable, type RecoverableWal } from "./remote-remains.ts";

export interface LostPartition extends StreamId {
  readonly topic: string;
  /** The offset at which the uploaded records end. Any records from this offset on are lost. */
  readonly committedEndOffset: number;
  /** How many offsets the partition skips after the loss of its WAL, so that no new record gets the offset of a lost record. */
  readonly skippedOffsets: number;
}

export interface Loss {
  readonly nodeId: number;
  readonly partitions: readonly LostPartition[];
  readonly transactions: readonly TransactionAtGap[];
  /** Describes the remote replica from which the lost WAL is recovered, if there is one. No records are lost in that case. */
  readonly recoverable?: RecoverableWal;
}

export interface AbandonRequest {
  readonly walId: string;
  /** `weir wal abandon` passes this callback a description of what would be lost with the WAL. If it returns false, nothing is changed. */
  readonly accept: (loss: Loss) => boolean;
  /** True if the operator gave `--force`. The WAL is then given up even if a safety check cannot tell whether it or its broker exists. */
  readonly isForced?: boolean;
}

/** Gives up a lost WAL and accepts the loss of its records. If a remote replica still has them, recovers them from there instead. */
export async function abandonWal(config: Config, world: World, { walId, accept, isForced = false }: AbandonRequest): Promise<void> {
  const undo = new Undo();
  try {
    const cluster = await (await findCluster(world, undo, getAskedId(config)))(config.nodeId);
    const { image } = cluster;
    const { nodeId } = findWal(image, walId);
    const broker = image.getBroker(nodeId);
    const liveness = new Liveness({ config, world, cluster, isForced, remedy: "stop it first, and start it again afterwards" });
    if (broker !== undefined) await liveness.refuseRunning(broker);
    const recoverable = await findRecoverable({ config, world, cluster, isForced }, walId);
    if (recoverable !== undefined) {
      if (accept({ nodeId, partitions: [], transactions: [], recoverable })) await evacuate(config, world, { nodeId });
      return;
    }
    if (broker?.walId === walId || image.hasPartitionsOf(walId)) await liveness.refusePresent(walId, nodeId);
    const walIds = [...new Set([walId, ...listUnfinished(image, nodeId)])];
    const partitions = walIds.flatMap((id) => listPartitions(image, id));
    const transactions = await listOpenTransactions({ config, world, cluster, walIds });
    // If the metadata lists a remote replica for the lost WAL, the loss must be recorded even if no partition depends on that WAL.
    // Otherwise no broker could start again with the node id of the WAL's owner.
    const isNeeded = partitions.length > 0 || awaitsHandOver(image, nodeId) || isInUse(image.getRemoteWal(walId));
    if (!accept({ nodeId, partitions, transactions }) || !isNeeded) return;
    await liveness.refuseWriting();
    const expectedEpoch = broker?.brokerEpoch;
    const step = { config, world, walIds, transactions, expectedEpoch, isClusterLost: false };
    const current = await getStartRetry(world).run("reading the metadata log", () => cluster.reopenAs(nodeId));
    await continueWithout({ ...step, cluster: current });
  } finally {
    await undo.run();
  }
}

/**
 * The command `weir wal abandon` moves the partitions of a lost WAL to a temporary WAL in its own memory. If the command is interrupted,
 * that WAL is lost too. This lists such temporary WALs on which partitions still depend.
 */
function listUnfinished(image: ClusterImage, nodeId: number): readonly string[] {
  const broker = image.getBroker(nodeId);
  const finishedId = broker !== undefined && isEmptyWalNoted(image, broker) ? broker.walId : undefined;
  const walIds = [...image.wals()].filter((wal) => wal.nodeId === nodeId).map(({ walId }) => walId);
  return walIds.filter((walId) => walId !== finishedId && image.hasPartitionsOf(walId) && isInMemory(image, walId));
}

function isInMemory(image: ClusterImage, walId: string): boolean {
  return image.getRemoteWal(walId) === undefined && tryWalKindAt(findWalPlace(image, walId)) === MEMORY_WAL;
}

/**
 * Whether a run of `weir wal abandon` has left its last step undone, which is to move the lost WAL's partitions to other brokers. The
 * result is true only if a broker is running that could take them now.
 */
function awaitsHandOver(image: ClusterImage, nodeId: number): boolean {
  const broker = image.getBroker(nodeId);
  if (broker === undefined || !isEmptyWalNoted(image, broker) || !isInMemory(image, broker.walId)) return false;
  return image.hasPartitionsOf(broker.walId) && listServing(image).length > 0;
}

export interface ContinueStep {
  readonly config: Config;
  readonly world: World;
  /** Access to the cluster's metadata. This process uses it to register with the node id of the dead broker whose WALs are lost. */
  readonly cluster: OpenedCluster;
  readonly walIds: readonly string[];
  readonly transactions: readonly TransactionAtGap[];
  /**
   * The broker epoch that the lost WAL's broker had when it was found dead. If the broker has restarted since, its epoch differs. The
   * operation then fails instead of fencing a live broker.
   */
  readonly expectedEpoch: number | undefined;
  /** True if the cluster has no running broker that could take over the lost WAL's partitions. The next broker to start gets them all. */
  readonly isClusterLost: boolean;
}

/**
 * Gives up a dead broker's lost WALs, and brings their partitions back online without the records that were not uploaded. The caller must
 * have checked that the broker is dead. Rejects with a Trouble, Weir's type for expected errors.
 */
export async function continueWithout(step: ContinueStep): Promise<void> {
  const { config, world, cluster, walIds, expectedEpoch, isClusterLost } = step;
  const { nodeId } = cluster;
  const listLost = (): readonly StreamId[] => walIds.flatMap((walId) => listPartitions(cluster.image, walId));
  const lostBefore = listLost();
  const device = new MemoryWalDevice(deriveMemoryWalBytes(config.ringCapacityBytes));
  const header = await formatWal(device, world.crc32c, world.random);
  const wal = { seal: async () => device, header, place: MEMORY_WAL.describe() };
  const undo = new Undo();
  let metadata: BrokerMetadata;
  try {
    let isWalEmpty = false;
    const getSignOff = () => ({ signOff: true, isWalEmpty, waitsForStore: isWalEmpty });
    const acting = await actAsBroker({ config, world, cluster, wal, expectedEpoch, getSignOff }, undo);
    metadata = acting.metadata;
    // The partitions that depend on the lost WAL are listed a second time. Running brokers may have assigned new partitions to the dead
    // broker between the first listing and the moment when this process registered under its node id.
    const lost = new Map([...lostBefore, ...listLost()].map((id) => [streamKey(id), id]));
    isWalEmpty = await Promise.race([reopenPartitions(acting, lost, step), acting.fenced]);
  } finally {
    await undo.run();
  }
  if (!isClusterLost && awaitsHandOver(metadata.image, nodeId)) {
    const message =
      "no other broker has responded; the partitions of the abandoned WAL are offline until a broker starts, or until this command is repeated";
    world.logger.warn("recovery.unassigned", message, { nodeId });
  }
  if (!listUnfinished(metadata.image, nodeId).includes(header.walId)) return;
  throw new Trouble({
    code: "abandon-incomplete",
    message: `the last step could not be recorded in the object store, so partitions of broker ${nodeId} are still offline`,
    remedy: "repeat the command",
    retryable: true,
  });
}

/**
 * Brings the partitions of a lost WAL back online. Appends empty batches that skip the offsets which the lost records may have had, and
 * then reassigns the partitions. Returns whether all the appended batches were uploaded to the object store.
 */
async function reopenPartitions(acting: ActingBroker, lost: ReadonlyMap<StreamKey, StreamId>, step: ContinueStep): Promise<boolean> {
  const { metadata, storage, ownership, handOver } = acting;
  const { world, cluster, walIds, transactions, isClusterLost } = step;
  const commits = Map.groupBy(
    transactions.filter(({ outcome }) => outcome === "commit"),
    (transaction) => streamKey(transaction),
  );
  for (const walId of walIds) {
    await noteAssumedEnd(walId, metadata.image, step);
    await metadata.abandonWal(walId);
  }
  for (const [key, id] of lost) await skipOffsets(id, commits.get(key) ?? [], { metadata, storage, world });
  await storage.flushToObjects();
  const ids = [...ownership.list()];
  if (!isClusterLost && listServing(metadata.image).length > 0) {
    for (let first = 0; first < ids.length; first += BATCH_PARTITIONS) await handOver.handOver(ids.slice(first, first + BATCH_PARTITIONS));
    if (!ownsPartitions(metadata.image, cluster.nodeId)) await acting.leave();
  }
  return storage.isAllCommitted(ids);
}

/**
 * Stores a lost WAL's assumed end in the bucket. That is the position up to which the WAL was uploaded. If a replica of the WAL turns up
 * later, its records beyond that position are saved for the operator to inspect.
 */
async function noteAssumedEnd(walId: string, image: ClusterImage, { world, cluster }: ContinueStep): Promise<void> {
  if (!isInUse(image.getRemoteWal(walId))) return;
  const end = { position: toWalPosition(findWal(image, walId).committed), isKnown: false };
  await getStartRetry(world).run("noting the end of the WAL", () => noteWalEnd(cluster.clusterStore, walId, end));
}

function findWal(image: ClusterImage, walId: string): WalState {
  const wal = image.getWal(walId);
  if (wal !== undefined) return wal;
  throw mistake("wal-unknown", `cluster ${image.clusterId} has no WAL ${walId}`, "`wal.missing` in the log of its broker names the WAL");
}

export function listPartitions(image: ClusterImage, walId: string): readonly LostPartition[] {
  return [...image.topics()].flatMap(({ topicId, name: topic, partitions }) =>
    partitions.flatMap(({ ownerWalId, committedEndOffset }, partition) =>
      ownerWalId === walId
        ? [{ topicId, topic, partition, committedEndOffset, skippedOffsets: countSkippedOffsets(image, topicId, partition) }]
        : [],
    ),
  );
}

/** Whether the broker leads any partition, including those that depend on one of its former WALs. */
function ownsPartitions(image: ClusterImage, nodeId: number): boolean {
  return [...image.topics()].some(({ partitions }) => partitions.some(({ ownerNodeId }) => ownerNodeId === nodeId));
}

interface SkipStep {
  readonly metadata: BrokerMetadata;
  readonly storage: LocalStorage;
  readonly world: World;
}

/**
 * Appends empty batches to a partition to fill the offsets of the records that were lost with a WAL. Then appends a commit marker for each
 * transaction in `commits`. No other broker can append meanwhile, because giving up the WAL raised the partition's leader epoch.
 */
async function skipOffsets({ topicId, partition }: StreamId, commits: readonly TransactionAtGap[], step: SkipStep): Promise<void> {
  const { metadata, storage, world } = step;
  const view = metadata.image.getPartition(topicId, partition);
  // The partition is missing from the metadata if its topic was deleted after the lost WAL's partitions were listed.
  if (view === undefined) return;
  const skippedOffsets = countSkippedOffsets(metadata.image, topicId, partition);
  if (skippedOffsets === 0) return;
  const { leaderEpoch, committedEndOffset } = view;
  // Cap the log start offset at the end of the uploaded records. The empty batches that fill the lost offsets must begin exactly there. A
  // DeleteRecords request may have moved the log start offset further, into the records that were lost with the WAL.
  const logStartOffset = Math.min(view.logStartOffset, committedEndOffset);
  // The process that gives up a lost WAL saves no snapshot of the partition's state. The partition's next leader rebuilds the state by
  // replaying the batches that this process appends.
  const checkpointSource = { takeCheckpoint: () => undefined };
  const stream = storage.openStream({ topicId, partition }, { leaderEpoch, committedEndOffset, logStartOffset, checkpointSource });
  assert(stream.nextOffset === committedEndOffset, `the gap begins at ${stream.nextOffset}, not at ${committedEndOffset}`);
  const append = async (source: Uint8Array, offsets: number, maxTimestampMs: number): Promise<void> => {
    const reservation = await storage.reserve(source.length, 1);
    const baseOffset = stream.nextOffset;
    patchOffsetAndEpoch(source, baseOffset, leaderEpoch);
    const place = { baseOffset, lastOffset: baseOffset + offsets - 1, maxTimestampMs, leaderEpoch };
    stream.append({ ...place, source, start: 0, end: source.length }, reservation);
    reservation.release();
  };
  while (stream.nextOffset < committedEndOffset + skippedOffsets) {
    const batch = makeEmptyBatch({ baseOffset: stream.nextOffset, offsets: MAX_EMPTY_OFFSETS, leaderEpoch }, world.crc32c);
    await append(batch, MAX_EMPTY_OFFSETS, NO_TIMESTAMP);
  }
  for (const commit of commits) {
    // Write the commit marker only if the partition's uploaded records still end where they ended when the open transactions were listed.
    // If the end has moved, a late upload from the dead broker has added records. Those may begin a new transaction of the same producer,
    // which the marker would wrongly commit.
    if (commit.committedEndOffset !== committedEndOffset) continue;
    const nowMs = world.clock.latestWallMs();
    await append(makeMarker({ ...commit, isCommit: true, transactionVersion: 0 }, nowMs, false, world.crc32c), 1, nowMs);
  }
}
