/**
 * Gives a cluster back whose machines are lost: `weir restore`. The object store has everything that was uploaded. Each WAL that is lost is abandoned
 * (`abandonment.ts`), and each broker signs off, so that the next broker that starts, on any machine, gets all partitions.
 */
import { Trouble } from "../base/trouble.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { isRunning } from "../metadata/broker-status.ts";
import { isEmptyWalNoted } from "../metadata/cluster-format.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { continueWithout, type LostPartition, listPartitions } from "./abandonment.ts";
import { findCluster } from "./existing-cluster.ts";
import { Liveness } from "./liveness.ts";
import { listOpenTransactions, type TransactionAtGap } from "./open-transactions.ts";

export interface LostWal {
  readonly walId: string;
  readonly nodeId: number;
  readonly partitions: readonly LostPartition[];
}

export interface ClusterLoss {
  readonly clusterId: string;
  /** Empty: all brokers were stopped cleanly. */
  readonly wals: readonly LostWal[];
  readonly transactions: readonly TransactionAtGap[];
}

const REMEDY = "to continue without the write-ahead log of one broker, use `weir wal abandon`; to restore, stop all brokers first";

/**
 * `accept` is asked before anything is changed; false: nothing is. Rejects with a Trouble, also when a broker is alive or its WAL is on this machine.
 * `isForced`: as in `LivenessOptions`.
 */
export async function restoreCluster(
  config: Config,
  world: World,
  accept: (loss: ClusterLoss) => boolean,
  { isForced = false } = {},
): Promise<void> {
  const undo = new Undo();
  try {
    const open = await findCluster(world, undo);
    const cluster = await open(config.nodeId);
    const { image } = cluster;
    const liveness = new Liveness({ config, world, cluster, isForced, remedy: REMEDY });
    const wals = await findLostWals(image, liveness);
    const transactions = await listOpenTransactions({ config, world, cluster, walIds: wals.map(({ walId }) => walId) });
    if (!accept({ clusterId: image.clusterId, wals, transactions })) return;
    await liveness.refuseWriting();
    // Under the first cluster format, an older registration can be renewed only when the newest one has signed off.
    const brokers = image.brokers().toSorted((left, right) => right.brokerEpoch - left.brokerEpoch);
    const troubles: Trouble[] = [];
    for (const { nodeId, brokerEpoch: expectedEpoch } of brokers) {
      const walIds = wals.filter((wal) => wal.nodeId === nodeId).map(({ walId }) => walId);
      if (walIds.length === 0) continue;
      try {
        await continueWithout({ config, world, cluster: await open(nodeId), walIds, transactions, expectedEpoch, isClusterLost: true });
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

async function findLostWals(image: ClusterImage, liveness: Liveness): Promise<readonly LostWal[]> {
  const brokers = image.brokers().filter((broker) => listUnreleased(image, broker).length > 0);
  const wals: LostWal[] = [];
  for (const broker of brokers) await liveness.refuseRunning(broker);
  for (const broker of brokers) {
    const { nodeId } = broker;
    for (const walId of listUnreleased(image, broker)) {
      const partitions = listPartitions(image, walId);
      // A start without the lost WAL made it, and nothing is in it.
      if (partitions.length === 0 && (await liveness.isPresent(walId))) continue;
      await liveness.refusePresent(walId, nodeId);
      wals.push({ walId, nodeId, partitions });
    }
  }
  return wals;
}

/** Those with records that may be in no other place, and that of a broker that has not signed off. */
function listUnreleased(image: ClusterImage, broker: BrokerState): readonly string[] {
  const isNeeded = (walId: string): boolean => {
    if (walId !== broker.walId) return image.hasPartitionsOf(walId);
    return !isEmptyWalNoted(image, broker) && (isRunning(broker) || image.hasPartitionsOf(walId));
  };
  return [...image.wals()].filter(({ nodeId, walId }) => nodeId === broker.nodeId && isNeeded(walId)).map(({ walId }) => walId);
}
