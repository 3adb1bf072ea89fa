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
  /** Called after the registration, with the committed position. The device is closed with the storage. */
  seal(from: WalPosition): Promise<WalDevice>;
  /** As `MemberInfo.walPlace`. */
  readonly place: string;
  /** Where that place is. Default: on this machine. */
  readonly machineId?: string | undefined;
}

export interface ActAsBrokerOptions {
  readonly config: Config;
  readonly world: World;
  /** Opened with the broker's node id. */
  readonly cluster: OpenedCluster;
  readonly wal: ActingWal;
  /** The registration whose end is proven. If the broker has registered again since, it is not fenced, and the call rejects. */
  readonly expectedEpoch: number | undefined;
  /** For a WAL with a remote side. */
  readonly takeover?: TakeoverClaim | undefined;
  readonly witness?: BrokerRegistration["witness"];
  readonly relay?: Relay | undefined;
  readonly onRegistered?: (brokerEpoch: number) => void;
  /** Aborts the registration. */
  readonly signal?: AbortSignal;
  /** Receives `registerMs` and `recoverMs`. */
  readonly steps?: StepTimes;
  /** Called with each slot of the metadata log after the registration. */
  readonly onSlot?: (news: EvacuationNews) => void;
  /** Asked when `undo` runs. By default the process ends without signing off. */
  readonly getSignOff?: () => Parameters<BrokerMetadata["close"]>[0];
}

export interface ActingBroker extends OwnedPartitions {
  readonly metadata: BrokerMetadata;
  /** Where the scan has ended. */
  readonly end: WalPosition;
  /** Rejects when the broker itself, or another process in its name, has registered. */
  readonly fenced: Promise<never>;
  /** Ends the registration. Returns why it cannot, when a partition still depends on the WAL. */
  leave(): Promise<string | undefined>;
}

/** Rejects with a Trouble. `undo` closes what was opened, also after a rejection. */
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
    // This process holds the WAL's lock or has retired the WAL, so nobody has registered with it since.
    if (refusal === undefined) assert(!metadata.image.hasPartitionsOf(walId), `broker ${nodeId} has left, but WAL ${walId} has partitions`);
    return refusal;
  };
  return { ...owned, metadata, end: opened.end, fenced, leave };
}
