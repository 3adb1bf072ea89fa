/**
 * `weir restore`: brings back a cluster that has lost all its machines. The object store has everything that was uploaded.
 * Each lost WAL is abandoned (`abandonment.ts`), and each broker is recorded as stopped. The next broker that starts, on any machine, then
 * gets all partitions.
 */
import { Trouble } from "../base/trouble.ts";
import { getAskedId } from "../broker/start/asked-id-check.ts";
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
import { findCluster } from "./existing-cluster.ts";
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
  /** The WALs that the restore gives up. If the list is empty, no record is lost. */
  readonly wals: readonly LostWal[];
  /** The WALs that are recovered from their remote replicas, without any loss. */
  readonly recoverable: readonly RecoverableWal[];
  readonly transactions: readonly TransactionAtGap[];
}

const REMEDY = "to continue without the write-ahead log of one broker, use `weir wal abandon`; to restore, stop all brokers first";

/**
 * Restores the cluster. `accept` is shown what would be lost, and nothing is changed if it returns false.
 * Rejects with a Trouble, for example when a broker is alive or its WAL is on this machine.
 * `isForced` is `--force`, which skips the checks that cannot tell whether a broker or its WAL still exists.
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
    // The recoveries run in parallel, because each may wait 10 s for its broker to show a sign of life.
    const evacuations = await Promise.allSettled(recoverable.map(({ nodeId }) => evacuate(config, world, { nodeId })));
    for (const evacuation of evacuations) if (evacuation.status === "rejected") throw evacuation.reason;
    // The broker that registered last is handled first. In version 1 of the cluster's metadata format, no other broker can register again
    // until that one is recorded as stopped.
    const brokers = image.brokers().toSorted((left, right) => right.brokerEpoch - left.brokerEpoch);
    const troubles: Trouble[] = [];
    for (const { nodeId, brokerEpoch } of brokers) {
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
      // A WAL that is on this machine and has no partitions need not be given up. Its broker created it when started without the lost WAL.
      if (partitions.length === 0 && (await liveness.isPresent(walId))) continue;
      await liveness.refusePresent(walId, nodeId);
      wals.push({ walId, nodeId, partitions });
    }
  }
  return { wals, recoverable };
}

/**
 * Lists the broker's WALs that a restore must deal with. These may have records that exist nowhere else, or belong to a broker that has not
 * recorded a clean stop.
 */
function listUnreleased(image: ClusterImage, broker: BrokerState): readonly string[] {
  const isNeeded = (walId: string): boolean => {
    if (isInUse(image.getRemoteWal(walId))) return true;
    if (walId !== broker.walId) return image.hasPartitionsOf(walId);
    return !isEmptyWalNoted(image, broker) && (isRunning(broker) || image.hasPartitionsOf(walId));
  };
  return [...image.wals()].filter(({ nodeId, walId }) => nodeId === broker.nodeId && isNeeded(walId)).map(({ walId }) => walId);
}
