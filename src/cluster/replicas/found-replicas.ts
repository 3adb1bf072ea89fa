/** Saves the replicas of other brokers' WALs on a device before they may be erased. The caller has the device's lock. */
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
 * Uploads the replicas of other brokers' WALs on this device that the metadata log still lists. From the replica of a WAL that is no longer
 * in use, it saves any records that the failover has missed (a rescue). `header` is that of the device's own WAL. Returns true if it has
 * rescued records. Rejects with a Trouble.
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
 * Saves any records that the failover of a WAL has missed from this broker's replica of it, and retries until that succeeds. Returns false
 * if `signal` was aborted first.
 */
export async function rescueUntilDone({ region, header }: HeldReplica, step: HolderRescue): Promise<boolean> {
  const { rescue, metadata, signal, clock, random, logger, crc32c } = step;
  const attempt = async (): Promise<void> => {
    if (!mayHaveMore(header, metadata.image)) return;
    // The header on the device says where the replica ends.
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
