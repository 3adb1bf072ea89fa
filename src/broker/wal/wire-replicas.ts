/** Constructs the sending and the receiving end of WAL replication between brokers, right after this broker has registered. */

import { rescueUntilDone } from "../../cluster/replicas/found-replicas.ts";
import { RegionHolder } from "../../cluster/replicas/region-holder.ts";
import { ReplicaMetrics } from "../../cluster/replicas/replica-metrics.ts";
import { ReplicaUploads } from "../../cluster/replicas/replica-uploads.ts";
import { StreamSides } from "../../cluster/replicas/stream-sides.ts";
import { getWalKind, usesPeers } from "../../config/wal-kinds.ts";
import { Rescue } from "../../controller/gc/rescue.ts";
import { listRegions } from "../../storage/wal/regions/regions.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import type { RegisteredParts } from "../parts.ts";

export interface Replicas {
  /**
   * Stores the WAL replicas of other brokers on this broker's device. It rejects every replica if the device has no space (regions)
   * reserved for them.
   */
  readonly holder: RegionHolder;
  readonly peerSides: StreamSides;
  /**
   * The device, wrapped for use by this broker's own WAL. Its `close` first stops the writes to other brokers' replicas on the same device.
   */
  readonly device: WalDevice;
  /**
   * Makes the writes of other brokers' replicas count against the I/O limits of the volume, which they share with this broker's own WAL.
   */
  shareVolumeWith(wal: Pick<Wal, "countReplicaWrite">): void;
  /** Uploads the replicas when the broker stops. It resolves when the bucket has all replicas that the metadata log still lists. */
  uploadAll(): Promise<void>;
  /** Lists the ids of other brokers' WALs whose replicas on this device may have records that exist nowhere else. */
  listDependentWals(): readonly string[];
  close(): Promise<void>;
}

/**
 * Sets up WAL replication between brokers, and finds the replicas that are already on the device. `header` is the header of this broker's
 * own WAL. Rejects with a Trouble if the device fails.
 */
export async function wireReplicas(parts: RegisteredParts, device: WalDevice, header: WalHeader): Promise<Replicas> {
  const { config, world, metadata, clusterStore } = parts;
  const peers = parts.zoneStreams.wal;
  const { clock, random, crc32c, logger, metrics, onBug } = world;
  const tools = { clock, random, crc32c, logger, metrics, onBug, store: clusterStore };
  const rescue = new Rescue(tools);
  const closing = new AbortController();
  const regions = listRegions(device, header.regionBlocks);
  let volume: Pick<Wal, "countReplicaWrite"> | undefined;
  const meters = regions.length === 0 ? undefined : new ReplicaMetrics(metrics, clock, () => holder.replicas);
  const holder: RegionHolder = new RegionHolder({
    ...world,
    nodeId: config.nodeId,
    metadata,
    regions: regions.map((region) => meters?.watch(region, (bytes) => volume?.countReplicaWrite(bytes)) ?? region),
    devicePlace: world.describeProcess(config).walPlace,
    takesReplicas: usesPeers(config),
    prewrites: getWalKind(config.wal).filePath !== undefined,
    rescue: (replica) => rescueUntilDone(replica, { ...tools, rescue, metadata, signal: closing.signal }),
    onClosed: () => uploads.wake(),
  });
  const uploads = new ReplicaUploads({ ...tools, nodeId: config.nodeId, metadata, listReplicas: () => holder.replicas });
  const close = (): Promise<void> => {
    closing.abort();
    uploads.close();
    return holder.close();
  };
  await holder.start();
  if (regions.length > 0) metadata.onChange(uploads.wake);
  uploads.wake();
  peers.onStream((ownerId, connection) => holder.accept(ownerId, connection));
  return {
    holder,
    peerSides: new StreamSides({ walId: header.walId, metadata, peers, bandwidth: world.bandwidth, clock, crc32c, logger }),
    device: regions.length === 0 ? device : closeAfter(close, device),
    shareVolumeWith(wal) {
      volume = wal;
    },
    uploadAll: () => uploads.uploadAll(),
    listDependentWals: () => [...uploads.listNeeded(), ...holder.replicasInRescue].map(({ header }) => header.walId),
    close,
  };
}

function closeAfter(closeReplicas: () => Promise<void>, device: WalDevice): WalDevice {
  return {
    get description() {
      return device.description;
    },
    capacityBytes: device.capacityBytes,
    write: (bytes, offset) => device.write(bytes, offset),
    read: (offset, length) => device.read(offset, length),
    flush: () => device.flush(),
    close: () => closeReplicas().then(() => device.close()),
  };
}
