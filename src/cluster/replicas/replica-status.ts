/**
 * Decides whether the cluster still needs a replica of another broker's WAL that this broker stores. A replica is erased only if this file
 * finds it obsolete, or if the WAL's broker discards it.
 */
import { isRunning } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { ReplicaHeader } from "../../storage/wal/regions/regions.ts";

export type ReplicaImage = Pick<ClusterImage, "clusterId" | "getRemoteWal" | "getBroker" | "remoteWals">;

export type ReplicaStatus =
  /**
   * The metadata log lists this replica. `isOwnerFenced` means that the broker that owns the WAL has stopped or was fenced. The replica is
   * then kept for that broker's failover.
   */
  | { readonly kind: "listed"; readonly isOwnerFenced: boolean }
  /** The metadata log does not list this replica yet. But the broker that owns the WAL may still record it there as its current replica. */
  | { readonly kind: "unlisted" }
  /**
   * The metadata log can never list this replica again. `hasWalEnded` means that the WAL may have been failed over without this replica
   * being read. The replica may then have records that must be saved (`controller/gc/rescue.ts`).
   */
  | { readonly kind: "obsolete"; readonly reason: string; readonly hasWalEnded: boolean };

/**
 * Returns whether the cluster still needs this stored replica of another broker's WAL. If `image` does not contain that WAL, the replica is
 * obsolete: the WAL was retired and removed, or it belongs to another cluster. The cause cannot be that `image` lags behind, because this
 * broker accepts a replica only after it has seen the WAL in the metadata.
 */
export function judgeReplica(image: ReplicaImage, { walId, claimedBy, side }: ReplicaHeader): ReplicaStatus {
  const remoteWal = claimedBy?.clusterId === image.clusterId ? image.getRemoteWal(walId) : undefined;
  if (claimedBy === undefined || remoteWal === undefined) return obsolete("the metadata log does not have its WAL", true);
  if (remoteWal.retiredSlot !== undefined) return obsolete("its WAL is retired", true);
  if (remoteWal.side.number > side.number) return obsolete(`the metadata log lists WAL replica ${remoteWal.side.number}`);
  // Check whether the broker that owns the WAL can still write to it. A broker never reuses a replicated WAL after a restart. So once the
  // owner has stopped or has registered another WAL, this WAL gets no more writes.
  const owner = image.getBroker(claimedBy.nodeId);
  const isOwnerFenced = owner?.walId !== walId || !isRunning(owner);
  if (remoteWal.side.number === side.number) return { kind: "listed", isOwnerFenced };
  return isOwnerFenced ? obsolete("the epoch of the WAL's broker has ended before it was listed") : { kind: "unlisted" };
}

function obsolete(reason: string, hasWalEnded = false): ReplicaStatus {
  return { kind: "obsolete", reason, hasWalEnded };
}
