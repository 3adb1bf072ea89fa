/** Decides whether the metadata log still needs a replica of another broker's WAL. Only this, or a discard by that broker, frees it. */
import { isRunning } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { ReplicaHeader } from "../../storage/wal/regions/regions.ts";

export type ReplicaImage = Pick<ClusterImage, "clusterId" | "getRemoteWal" | "getBroker" | "remoteWals">;

export type ReplicaStatus =
  /** `isOwnerFenced`: the owner's epoch has ended, and the replica waits for its evacuation. */
  | { readonly kind: "listed"; readonly isOwnerFenced: boolean }
  /** The metadata log does not list the replica, but its owner may still add it. */
  | { readonly kind: "unlisted" }
  /** No later image can list it. `hasWalEnded`: a takeover may have ended the WAL without this replica (`controller/gc/rescue.ts`). */
  | { readonly kind: "obsolete"; readonly reason: string; readonly hasWalEnded: boolean };

/**
 * A replica begins only while the holder's image has its WAL. So an image without that WAL is not behind. The WAL was retired and removed,
 * or the replica is of another cluster.
 */
export function judgeReplica(image: ReplicaImage, { walId, claimedBy, side }: ReplicaHeader): ReplicaStatus {
  const remoteWal = claimedBy?.clusterId === image.clusterId ? image.getRemoteWal(walId) : undefined;
  if (claimedBy === undefined || remoteWal === undefined) return obsolete("the metadata log does not have its WAL", true);
  if (remoteWal.retiredSlot !== undefined) return obsolete("its WAL is retired", true);
  if (remoteWal.side.number > side.number) return obsolete(`the metadata log lists WAL replica ${remoteWal.side.number}`);
  // Only one registration with listeners ever names a WAL with a remote side.
  const owner = image.getBroker(claimedBy.nodeId);
  const isOwnerFenced = owner?.walId !== walId || !isRunning(owner);
  if (remoteWal.side.number === side.number) return { kind: "listed", isOwnerFenced };
  return isOwnerFenced ? obsolete("the epoch of the WAL's broker has ended before it was listed") : { kind: "unlisted" };
}

function obsolete(reason: string, hasWalEnded = false): ReplicaStatus {
  return { kind: "obsolete", reason, hasWalEnded };
}
