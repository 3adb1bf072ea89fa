/**
 * Finds out which broker's WAL is on a device, for `weir wal evacuate --device`. It reads the WAL's header, because device paths and boot
 * ids can change.
 */
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { mistake } from "../../base/trouble.ts";
import { saveRemains } from "../../broker/search/save-remains.ts";
import { WalSearch } from "../../broker/search/wal-search.ts";
import { Undo } from "../../broker/undo.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { parseWal } from "../../config/storage-urls.ts";
import { isWalReachable } from "../../config/wal-kinds.ts";
import type { EvacuationOrder } from "../../machine/evacuation-order.ts";
import { listHeldBy } from "../../metadata/takeovers/remote-wals.ts";
import { findCluster } from "../../recovery/existing-cluster.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import { hasRemoteSide } from "../../storage/wal/wal-format.ts";

/**
 * Builds the parameters of `weir wal evacuate --node N`, which recovers the WAL of the failed broker N and reassigns its partitions. If
 * that WAL is found on this machine at another path than the broker has registered, the result names that path. Rejects with a Trouble.
 */
export async function readNodeOrder(nodeId: number, config: Config, world: World): Promise<EvacuationOrder> {
  const undo = new Undo();
  try {
    const { image, previous } = await (await findCluster(world, undo))(nodeId);
    const devicePlace = previous && (await new WalSearch(config, world, image).tryFindPlace(previous.walId));
    const member = image.getMember(nodeId);
    const isAsRegistered =
      member !== undefined && member.walPlace === devicePlace && isWalReachable(member, world.describeProcess(config).machineId);
    return devicePlace === undefined || isAsRegistered ? { nodeId } : { nodeId, devicePlace, doubtsDevice: true, mayLeaveUnassigned: true };
  } finally {
    await undo.run();
  }
}

/**
 * Builds the parameters of `weir wal evacuate --device`, which recovers the WAL on that device and reassigns its partitions. The failed
 * broker is identified by the WAL's header. `text` is a path, or a value of the setting `wal` such as `block:/dev/nvme1n1`. Rejects with a
 * Trouble.
 */
export async function readDeviceOrder(text: string, world: World): Promise<EvacuationOrder> {
  const path = resolve(text.replace(/^(?:block|file):([^?]*).*$/s, "$1"));
  const devicePlace = `${statSync(path, { throwIfNoEntry: false })?.isBlockDevice() === true ? "block" : "file"}:${path}`;
  const undo = new Undo();
  try {
    const device = undo.add(await world.openWalDevice(parseWal(devicePlace, "--device"), { isReadOnly: true }));
    const read = await readHeader(device, world.crc32c);
    if (read.kind !== "valid" || read.header.claimedBy === undefined)
      throw mistake("wal-unused", `no broker has used ${path}`, "check the device's name with `weir wal inspect`");
    const { walId, claimedBy } = read.header;
    const cluster = await (await findCluster(world, undo))(claimedBy.nodeId);
    const { image, previous } = cluster;
    if (image.clusterId !== claimedBy.clusterId)
      throw mistake("wal-foreign", `${path} belongs to cluster ${claimedBy.clusterId}, not to ${image.clusterId}`, "check object.store");
    if (previous?.walId === walId) return { nodeId: claimedBy.nodeId, devicePlace, doubtsDevice: true, mayLeaveUnassigned: true };
    const message = `${path} holds the WAL ${walId}, which broker ${claimedBy.nodeId} does not use any more`;
    const isNeeded = image.hasPartitionsOf(walId) || listHeldBy(image.remoteWals(), claimedBy.nodeId).length > 0;
    if (isNeeded) throw mistake("wal-replaced", message, "start that broker with this volume");
    // The cluster no longer uses this WAL, but the WAL may hold records that are missing from their partitions. Save those to the bucket
    // first. The error below says "nothing depends on it", so the operator will then delete the volume.
    const isRescued = hasRemoteSide(read.header) && (await saveRemains(devicePlace, cluster, world));
    const saved = isRescued
      ? "; records that their partitions lack were saved below rescued/ in the bucket (docs/restore.md#rescued-records)"
      : "";
    throw mistake("wal-replaced", message + saved, "nothing depends on it");
  } finally {
    await undo.run();
  }
}
