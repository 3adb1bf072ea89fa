/** Decides whether the metadata log still needs a replica of another broker's WAL. Only this, or a discard by that broker, frees it. */
import { isRunning } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { ReplicaHeader } from "../../storage/wal/regions/regions.ts";

export type ReplicaImage = Pick<ClusterImage, "clusterId" | "getRemoteWal" | "getBroker" | "remoteWals">;

export type ReplicaStatus =
  /**
   * The metadata log lists this replica. `isOwnerFenced` means that the WAL's broker has stopped or was fenced, so the replica waits for
   * the failover.
   */
  | { readonly kind: "listed"; readonly isOwnerFenced: boolean }
  /** The metadata log does not list the replica, but its owner may still add it. */
  | { readonly kind: "unlisted" }
  /**
   * The metadata log can never list this replica again. `hasWalEnded` means that a failover may have ended the WAL without reading this
   * replica, so it may have records to save (`controller/gc/rescue.ts`).
   */
  | { readonly kind: "obsolete"; readonly reason: string; readonly hasWalEnded: boolean };

/**
 * Returns whether the metadata log needs this replica. A replica is created only while this broker's metadata has its WAL. So if the
 * metadata lacks that WAL, it is not out of date. Either the WAL was retired and removed, or the replica belongs to another cluster.
 */
export function judgeReplica(image: ReplicaImage, { walId, claimedBy, side }: ReplicaHeader): ReplicaStatus {
  const remoteWal = claimedBy?.clusterId === image.clusterId ? image.getRemoteWal(walId) : undefined;
  if (claimedBy === undefined || remoteWal === undefined) return obsolete("the metadata log does not have its WAL", true);
  if (remoteWal.retiredSlot !== undefined) return obsolete("its WAL is retired", true);
  if (remoteWal.side.number > side.number) return obsolete(`the metadata log lists WAL replica ${remoteWal.side.number}`);
  // A WAL with a remote replica is served by only one registration of its broker. So once that registration has ended, the WAL gets no
  // more writes.
  const owner = image.getBroker(claimedBy.nodeId);
  const isOwnerFenced = owner?.walId !== walId || !isRunning(owner);
  if (remoteWal.side.number === side.number) return { kind: "listed", isOwnerFenced };
  return isOwnerFenced ? obsolete("the epoch of the WAL's broker has ended before it was listed") : { kind: "unlisted" };
}

function obsolete(reason: string, hasWalEnded = false): ReplicaStatus {
  return { kind: "obsolete", reason, hasWalEnded };
}
