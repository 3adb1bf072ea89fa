/**
 * Makes a recovery process the leader of a failed broker's partitions. It registers under that broker's node id without listeners, so it
 * gets no clients and no new partitions. The registration fences every earlier process of that broker. The caller has either proven that
 * the broker has ended, or blocks writes to the WAL's remote replica afterwards.
 *
 * Neighbours: `evacuation.ts` does this with the broker's own WAL, and `abandonment.ts` with an empty WAL in memory.
 */
import { assert } from "../base/assert.ts";
import { mistake } from "../base/trouble.ts";
import { getCommittedPosition, limitSizes, type OwnedPartitions, openOwnWal, ownPartitions } from "../broker/owned-partitions.ts";
import { migrateCluster } from "../broker/start/migration.ts";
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
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import type { WalPosition } from "../storage/types.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import { getStartRetry, watchFence } from "./existing-cluster.ts";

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
  /** Access to the cluster's metadata for the process that recovers a failed broker's WAL. The process uses the failed broker's node id. */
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
  readonly onRegistered?: (metadata: BrokerMetadata) => void;
  /** Cancels the recovery of a failed broker's WAL. Requests to the controller that are still open then fail. */
  readonly signal?: AbortSignal;
  /** Records the durations of two steps in recovering a failed broker: registering with its node id, and scanning its WAL. */
  readonly steps?: StepTimes;
  /** Tells the caller about each new metadata log entry while this process is registered in place of a failed broker to recover its WAL. */
  readonly onSlot?: (news: EvacuationNews) => void;
  /**
   * Called when the process that recovers a failed broker's WAL shuts down. The result says whether to record that shutdown in the metadata
   * log. Without this callback, it is not recorded.
   */
  readonly getSignOff?: () => Parameters<BrokerMetadata["close"]>[0];
}

export interface ActingBroker extends OwnedPartitions {
  readonly metadata: BrokerMetadata;
  /** The position in the failed broker's WAL after the last valid commit that the recovery scan has found. */
  readonly end: WalPosition;
  /**
   * The process that recovers a failed broker's WAL registers with that broker's node id. This promise rejects when the process is fenced,
   * which happens if the broker itself or a second such process registers with the same id.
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
  if (claimedBy !== undefined && claimedBy.nodeId !== nodeId) {
    const message = `WAL ${walId} belongs to broker ${claimedBy.nodeId}, not to ${nodeId}`;
    throw mistake("wal-foreign", message, "start the broker with its own WAL: its partitions wait for that");
  }
  await migrateCluster(options, getStartRetry(world));
  const config = new LiveConfig(options.config);
  limitSizes(config, world, wal.header);
  const wasKnown = cluster.image.getWal(walId) !== undefined;

  const own = world.describeProcess(config);
  const member = { ...own, machineId: wal.machineId ?? own.machineId, walPlace: wal.place, ...NO_PEER_LISTENER };
  const registration = { walId, rack: cluster.previous?.rack, listeners: [], member, expectedEpoch, takeover, witness, relay };
  const metadata = await cluster.register(signal === undefined ? registration : { ...registration, signal });
  undo.push(() => metadata.close(getSignOff?.()));
  assert(metadata.brokerEpoch > (expectedEpoch ?? -1), `epoch ${metadata.brokerEpoch} does not fence epoch ${expectedEpoch}`);
  onRegistered?.(metadata);
  steps?.done("registerMs");
  const fenced = watchFence(metadata);
  const tellSlot = (): void => onSlot?.(metadata.newestSlot ?? { slot: metadata.image.slot });
  tellSlot();
  metadata.onChange(tellSlot);

  const step = { config, world, nodeId, metadata, wasKnown, hasClients: false };
  if (takeover !== undefined) assertClaimAccepted(metadata.image.getRemoteWal(walId), takeover);
  const from = getCommittedPosition(metadata);
  const device = await Promise.race([wal.seal(from), fenced]);
  const opened = await openOwnWal({ ...step, device, isTakenOver: takeover !== undefined });
  assert(opened.end.lsn >= from.lsn, "the recovered WAL ends before its committed position", opened.end.lsn, from.lsn);
  steps?.done("recoverMs");
  const owned = ownPartitions({ ...step, clusterStore, opened });
  undo.add(owned.storage);
  undo.add(owned.partitions);

  const leave = async (): Promise<string | undefined> => {
    const refusal = await metadata.leave("evacuated");
    // Once the failed broker is unregistered, no partition may still use its WAL. None can have been added during the recovery, because no
    // broker could register with that WAL. This process either holds the WAL's lock, or has marked the WAL as permanently out of use.
    if (refusal === undefined) assert(!metadata.image.hasPartitionsOf(walId), `broker ${nodeId} has left, but WAL ${walId} has partitions`);
    return refusal;
  };
  return { ...owned, metadata, end: opened.end, fenced, leave };
}

/**
 * Asserts that the metadata log records a failover attempt for the WAL, and lists the replica that is about to be read. Neither can change
 * after this recovery process has registered, because a WAL cannot switch replicas once its failover has begun. `remoteWal` can be
 * undefined if this process was paused, and another one finished the failover and removed the WAL meanwhile.
 */
function assertClaimAccepted(remoteWal: RemoteWal | undefined, { source }: TakeoverClaim): void {
  if (remoteWal === undefined) return;
  const { walId, attempt, side } = remoteWal;
  assert(attempt !== undefined, "a WAL is read before its takeover has begun", walId);
  assert(source.kind !== "side" || source.number === side.number, "a takeover reads a side that is not listed", walId, side.number);
}
