/** Uploads the data that may exist only on the volume of a broker that is not running. */
import { saveReplicas } from "../../cluster/replicas/found-replicas.ts";
import { parseWal } from "../../config/storage-urls.ts";
import { Rescue } from "../../controller/gc/rescue.ts";
import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import { hasRemoteSide } from "../../storage/wal/wal-format.ts";
import type { World } from "../world.ts";

/**
 * Saves data from a failed broker's volume to the bucket before the volume is deleted. It saves the replicas of other brokers' WALs that
 * the volume holds. It also saves records in the broker's own WAL that an earlier failover did not recover. Returns true if anything was
 * saved.
 */
export async function saveRemains(devicePlace: string, { image, clusterStore }: OpenedCluster, world: World): Promise<boolean> {
  // Opening the device locks it, which proves that no broker still writes to the WAL replicas on it.
  const device = await world.openWalDevice(parseWal(devicePlace, "--device"));
  try {
    const read = await readHeader(device, world.crc32c);
    if (read.kind !== "valid") return false;
    const { header } = read;
    const tools = { ...world, store: clusterStore };
    const hadReplicas = await saveReplicas(device, header, image, tools);
    const hasEnded = hasRemoteSide(header) && !isInUse(image.getRemoteWal(header.walId));
    return (hasEnded && (await new Rescue(tools).run({ device, header }, image))) || hadReplicas;
  } finally {
    await device.close();
  }
}
