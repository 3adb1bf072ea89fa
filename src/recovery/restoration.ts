/**
 * `weir restore`: brings back a cluster that has lost all its machines. The object store has everything that was uploaded.
 * Each lost WAL is abandoned (`abandonment.ts`), and each broker is recorded as stopped. The next broker that starts, on any machine, then
 * gets all partitions. Retention is paused, because the records may have expired during the outage.
 */
import { Trouble } from "../base/trouble.ts";
import { getAskedId } from "../broker/start/asked-id-check.ts";
import { migrateCluster } from "../broker/start/migration.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { isEmptyWalNoted } from "../metadata/maps/broker-notes.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { continueWithout, type LostPartition, listPartitions } from "./abandonment.ts";
import { evacuate } from "./evacuation.ts";
import { findCluster, getStartRetry } from "./existing-cluster.ts";
import { Liveness } from "./liveness.ts";
import { listOpenTransactions, type TransactionAtGap } from "./open-transactions.ts";
import { findRecoverable, type RecoverableWal, type RemainsStep } from "./remote-remains.ts";

export interface LostWal {
  readonly walId: string;
  readonly nodeId: number;
  readonly partitions: readonly LostPartition[];
}

export interface ClusterLoss {
  readonly clusterId: string;
  /**
   * The WALs that were lost with their brokers' machines and cannot be recovered from a replica. `weir restore` continues without their
   * records that had not been uploaded. If the list is empty, no record is lost.
   */
  readonly wals: readonly LostWal[];
  /** The WALs that are recovered from their remote replicas, without any loss. */
  readonly recoverable: readonly RecoverableWal[];
  readonly transactions: readonly TransactionAtGap[];
}

const REMEDY = "to continue without the write-ahead log of one broker, use `weir wal abandon`; to restore, stop all brokers first";

/**
 * Runs `weir restore`, which makes a cluster usable again from its bucket after all its machines were lost. `accept` is shown which records
 * would be lost, and nothing is changed if it returns false. Rejects if, for example, a broker is still alive or a supposedly lost WAL is
 * on this machine. With `isForced` (`--force`), the restore goes on even if a check cannot tell whether a broker or its WAL still exists.
 */
export async function restoreCluster(
  config: Config,
  world: World,
  accept: (loss: ClusterLoss) => boolean,
  { isForced = false } = {},
): Promise<void> {
  const undo = new Undo();
  try {
    const open = await findCluster(world, undo, getAskedId(config));
    const cluster = await open(config.nodeId);
    const { image } = cluster;
    const liveness = new Liveness({ config, world, cluster, isForced, remedy: REMEDY });
    const { wals, recoverable } = await findLostWals({ config, world, cluster, isForced }, liveness);
    const transactions = await listOpenTransactions({ config, world, cluster, walIds: wals.map(({ walId }) => walId) });
    if (!accept({ clusterId: image.clusterId, wals, recoverable, transactions })) return;
    await liveness.refuseWriting();
    await migrateCluster({ config, world, cluster }, getStartRetry(world));
    await getStartRetry(world).run("pausing retention", () => cluster.submit({ kind: "pause-retention" }));
    // The lost brokers' WALs are recovered from their replicas in parallel, because each recovery may first wait 10 s to see whether its
    // broker is still alive.
    const evacuations = await Promise.allSettled(recoverable.map(({ nodeId }) => evacuate(config, world, { nodeId })));
    for (const evacuation of evacuations) if (evacuation.status === "rejected") throw evacuation.reason;
    const troubles: Trouble[] = [];
    for (const { nodeId, brokerEpoch } of image.brokers()) {
      const walIds = wals.filter((wal) => wal.nodeId === nodeId).map(({ walId }) => walId);
      if (walIds.length === 0) continue;
      try {
        const current = await open(nodeId);
        const isEvacuated =
          recoverable.some((wal) => wal.nodeId === nodeId) && current.previous !== undefined && !isRunning(current.previous);
        const expectedEpoch = isEvacuated ? current.previous?.brokerEpoch : brokerEpoch;
        await continueWithout({ config, world, cluster: current, walIds, transactions, expectedEpoch, isClusterLost: true });
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        troubles.push(error);
      }
    }
    if (troubles[0] !== undefined) throw troubles[0];
  } finally {
    await undo.run();
  }
}

async function findLostWals(step: RemainsStep, liveness: Liveness): Promise<Pick<ClusterLoss, "wals" | "recoverable">> {
  const { image } = step.cluster;
  const brokers = image.brokers().filter((broker) => listUnreleased(image, broker).length > 0);
  const wals: LostWal[] = [];
  const recoverable: RecoverableWal[] = [];
  for (const broker of brokers) await liveness.refuseRunning(broker);
  for (const broker of brokers) {
    const { nodeId } = broker;
    for (const walId of listUnreleased(image, broker)) {
      const remains = await findRecoverable(step, walId);
      if (remains !== undefined) {
        recoverable.push(remains);
        continue;
      }
      const partitions = listPartitions(image, walId);
      // `weir restore` does not report a WAL as lost if the WAL is on this machine and no partition uses it. A broker creates such an empty
      // WAL when it is started after the loss of its previous WAL.
      if (partitions.length === 0 && (await liveness.isPresent(walId))) continue;
      await liveness.refusePresent(walId, nodeId);
      wals.push({ walId, nodeId, partitions });
    }
  }
  return { wals, recoverable };
}

/**
 * Lists the ids of a broker's WALs that `weir restore` must either recover or declare lost. A WAL is listed if it may hold records that
 * were not uploaded to the bucket, or if the broker was using it and has not recorded a clean stop.
 */
function listUnreleased(image: ClusterImage, broker: BrokerState): readonly string[] {
  const isNeeded = (walId: string): boolean => {
    if (isInUse(image.getRemoteWal(walId))) return true;
    if (walId !== broker.walId) return image.hasPartitionsOf(walId);
    return !isEmptyWalNoted(image, broker) && (isRunning(broker) || image.hasPartitionsOf(walId));
  };
  return [...image.wals()].filter(({ nodeId, walId }) => nodeId === broker.nodeId && isNeeded(walId)).map(({ walId }) => walId);
}
