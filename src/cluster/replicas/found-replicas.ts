/**
 * Copies the replicas of other brokers' WALs from a local device to the bucket, before the device may be erased. The caller must hold the
 * device's lock.
 */
import { Trouble } from "../../base/trouble.ts";
import { mayHaveMore, Rescue, type RescueImage, type RescueOptions } from "../../controller/gc/rescue.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { EndlessRetry } from "../../objectstore/endless-retry.ts";
import { toWalPosition } from "../../storage/types.ts";
import { eraseReplica, listRegions, type Region, type ReplicaHeader, readReplicaHeader } from "../../storage/wal/regions/regions.ts";
import { type UploadTools, uploadReplica } from "../../storage/wal/sides/uploaded-replica.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import type { HeldReplica } from "./held-replica.ts";
import { judgeReplica, type ReplicaImage } from "./replica-status.ts";

export type UploadImage = ReplicaImage & Pick<ClusterImage, "getWal">;

/**
 * Saves the replicas of other brokers' WALs that this device holds:
 * - A replica that the metadata log still lists is uploaded to the bucket.
 * - If a replica's WAL is no longer in use, only the records that were missed in its failover are saved ("rescued").
 * `header` is the header of the device's own WAL. Returns true if any records were rescued. Rejects with a Trouble.
 */
export async function saveReplicas(
  device: WalDevice,
  header: WalHeader,
  image: UploadImage & RescueImage,
  tools: UploadTools & RescueOptions,
): Promise<boolean> {
  let hasRescued = false;
  for (const region of listRegions(device, header.regionBlocks)) {
    const replica = await readReplicaHeader(region, tools.crc32c);
    if (typeof replica === "string") continue;
    const status = judgeReplica(image, replica);
    if (status.kind === "listed") await uploadListed(region, replica, image, tools);
    if (status.kind === "obsolete" && status.hasWalEnded && (await new Rescue(tools).run({ device: region, header: replica }, image))) {
      await eraseReplica(region);
      hasRescued = true;
    }
  }
  return hasRescued;
}

export interface HolderRescue extends UploadTools {
  readonly rescue: Rescue;
  readonly metadata: { readonly image: RescueImage };
  readonly signal: AbortSignal;
}

/**
 * This broker stores a replica of a failed broker's WAL. Saves any records from it that the failover has missed, and retries until that
 * succeeds. Returns false if `signal` was aborted first.
 */
export async function rescueUntilDone({ region, header }: HeldReplica, step: HolderRescue): Promise<boolean> {
  const { rescue, metadata, signal, clock, random, logger, crc32c } = step;
  const attempt = async (): Promise<void> => {
    if (!mayHaveMore(header, metadata.image)) return;
    // Read the replica's header from the device again, because only the header on the device records where the replica ends.
    const stored = await readReplicaHeader(region, crc32c);
    await rescue.run({ device: region, header: typeof stored === "string" ? header : stored }, metadata.image);
  };
  const retry = new EndlessRetry(clock, random, logger, { failing: "wal.copy-upload-failed", working: "wal.copy-freed" });
  try {
    await retry.run(`comparing the replica of WAL ${header.walId} with its takeover`, signal, () => true, attempt);
    return true;
  } catch (error) {
    if (signal.aborted) return false;
    throw error;
  }
}

/**
 * Uploads a replica of another broker's WAL to the bucket, so that a failover does not need this device. Rejects with a Trouble of the
 * device or the object store.
 */
export async function uploadListed(region: Region, header: ReplicaHeader, image: UploadImage, tools: UploadTools): Promise<void> {
  const { walId, claimedBy, side } = header;
  const fields = { peer: claimedBy?.nodeId, walId, side: side.number };
  try {
    const bytes = await uploadReplica(region, header, toWalPosition(image.getWal(walId)!.committed), tools);
    if (bytes === undefined) return;
    tools.logger.info(
      "wal.copy-uploaded",
      "the replica of another broker's WAL was uploaded to the object store, so a failover does not need this device",
      {
        ...fields,
        bytes,
      },
    );
  } catch (error) {
    if (!(error instanceof Trouble) || error.code !== "wal-behind") throw error;
    tools.logger.error("wal.copy-missing", `the device has only a stale replica of another broker's WAL: ${error.message}`, fields);
  }
}
