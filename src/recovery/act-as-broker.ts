/**
 * Makes a recovery process the leader of a failed broker's partitions. It registers under that broker's node id without listeners, so it
 * gets no clients and no new partitions. The registration fences every earlier process of that broker. The caller has proven that the
 * broker has ended, or fences the WAL's remote replica afterwards.
 *
 * Neighbours: `evacuation.ts` does this with the broker's own WAL, `abandonment.ts` with an empty WAL in memory.
 */
import { assert } from "../base/assert.ts";
import { getCommittedPosition, limitSizes, type OwnedPartitions, openOwnWal, ownPartitions } from "../broker/owned-partitions.ts";
import type { StepTimes } from "../broker/step-times.ts";
import type { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { LiveConfig } from "../config/live-config.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { BrokerRegistration, TakeoverClaim } from "../controller/changes.ts";
import type { Relay } from "../controller/controller-client.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import type { EvacuationNews } from "../machine/evacuator-process.ts";
import { NO_PEER_LISTENER } from "../metadata/broker-status.ts";
import type { WalPosition } from "../storage/types.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import { watchFence } from "./existing-cluster.ts";

export interface ActingWal {
  readonly header: WalHeader;
  /**
   * Blocks further writes to the replicas of the failed broker's WAL, and returns a device that reads them. It is called once that broker
   * is fenced. The WAL's records before `from` are already in the bucket. The device is closed together with the partitions' storage.
   */
  seal(from: WalPosition): Promise<WalDevice>;
  /** Where the WAL's device is, such as a file path. The registration stores it as `MemberInfo.walPlace`. */
  readonly place: string;
  /** The machine that has the WAL's device. The default is this machine. */
  readonly machineId?: string | undefined;
}

export interface ActAsBrokerOptions {
  readonly config: Config;
  readonly world: World;
  /** The cluster's metadata, opened under the failed broker's node id. */
  readonly cluster: OpenedCluster;
  readonly wal: ActingWal;
  /**
   * The broker epoch that the failed broker had when it was found dead. If that broker has registered again since, `actAsBroker` rejects,
   * so that it does not fence the broker's new process.
   */
  readonly expectedEpoch: number | undefined;
  /**
   * Tells the controller which replica of the failed broker's WAL the failover reads, and what shows that the broker is down. The
   * controller rejects the failover if either is out of date. The field is undefined if the WAL has no remote replica.
   */
  readonly takeover?: TakeoverClaim | undefined;
  readonly witness?: BrokerRegistration["witness"];
  readonly relay?: Relay | undefined;
  readonly onRegistered?: (brokerEpoch: number) => void;
  /** Aborting this signal cancels the registration under the failed broker's node id, and this process's later metadata changes. */
  readonly signal?: AbortSignal;
  /** Records how long the registration (`registerMs`) and the scan of the WAL (`recoverMs`) take. */
  readonly steps?: StepTimes;
  /** Called with each metadata log entry that follows this process's registration under the failed broker's node id. */
  readonly onSlot?: (news: EvacuationNews) => void;
  /**
   * Is called at shutdown. Its result says whether the recovery process writes to the metadata log that it has stopped. By default it
   * writes nothing.
   */
  readonly getSignOff?: () => Parameters<BrokerMetadata["close"]>[0];
}

export interface ActingBroker extends OwnedPartitions {
  readonly metadata: BrokerMetadata;
  /** The position after the last valid commit that the scan of the WAL has found. */
  readonly end: WalPosition;
  /**
   * Rejects when this recovery process is fenced, because the failed broker or another recovery process has registered with the same node
   * id.
   */
  readonly fenced: Promise<never>;
  /** Unregisters the failed broker. If a partition is still assigned to it, the broker stays registered and the reason is returned. */
  leave(): Promise<string | undefined>;
}

/**
 * Registers under the failed broker's node id, scans its WAL, and opens its partitions. The cleanup of everything that is opened is added
 * to `undo`, which the caller must run even if this call rejects.
 */
export async function actAsBroker(options: ActAsBrokerOptions, undo: Undo): Promise<ActingBroker> {
  const { world, cluster, wal, expectedEpoch, takeover, witness, relay, signal, steps, onSlot, onRegistered, getSignOff } = options;
  const { nodeId, clusterStore } = cluster;
  const { walId, claimedBy } = wal.header;
  assert(claimedBy === undefined || claimedBy.nodeId === nodeId, `WAL ${walId} belongs to broker ${claimedBy?.nodeId}, not to ${nodeId}`);
  const config = new LiveConfig(options.config);
  limitSizes(config, world, wal.header);
  const wasKnown = cluster.image.getWal(walId) !== undefined;

  const own = world.describeProcess(config);
  const member = { ...own, machineId: wal.machineId ?? own.machineId, walPlace: wal.place, ...NO_PEER_LISTENER };
  const registration = { walId, rack: cluster.previous?.rack, listeners: [], member, expectedEpoch, takeover, witness, relay };
  const metadata = await cluster.register(signal === undefined ? registration : { ...registration, signal });
  undo.push(() => metadata.close(getSignOff?.()));
  assert(metadata.brokerEpoch > (expectedEpoch ?? -1), `epoch ${metadata.brokerEpoch} does not fence epoch ${expectedEpoch}`);
  onRegistered?.(metadata.brokerEpoch);
  steps?.done("registerMs");
  const fenced = watchFence(metadata);
  const tellSlot = (): void => onSlot?.(metadata.newestSlot ?? { slot: metadata.image.slot });
  tellSlot();
  metadata.onChange(tellSlot);

  const step = { config, world, nodeId, metadata, wasKnown };
  const device = await Promise.race([wal.seal(getCommittedPosition(metadata)), fenced]);
  const opened = await openOwnWal({ ...step, device, isTakenOver: takeover !== undefined });
  steps?.done("recoverMs");
  const owned = ownPartitions({ ...step, clusterStore, opened, hasClients: false });
  undo.add(owned.storage);
  undo.add(owned.partitions);

  const leave = async (): Promise<string | undefined> => {
    const refusal = await metadata.leave("evacuated");
    // Once the failed broker is unregistered, no partition may use its WAL. None can have been assigned to it during the recovery, because
    // no broker can register with that WAL: this process holds its lock, or has marked it as permanently out of use.
    if (refusal === undefined) assert(!metadata.image.hasPartitionsOf(walId), `broker ${nodeId} has left, but WAL ${walId} has partitions`);
    return refusal;
  };
  return { ...owned, metadata, end: opened.end, fenced, leave };
}
