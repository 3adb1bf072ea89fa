/**
 * Divides a device into regions, so that it can hold replicas of other brokers' WALs. The first region is the device's own WAL. Each other
 * region is free or holds one replica. A replica has the same layout as the original WAL's device: two header blocks, and the data at the
 * same offsets.
 *
 * Code that changes the size of the regions (`regionBlocks`) must call `eraseReplicas` first. Otherwise a replica's header could survive
 * while its data is overwritten. A failover would then mistake that damaged replica for the one that the metadata log lists.
 */

import type { Crc32c } from "../../../base/crc32c.ts";
import { Trouble } from "../../../base/trouble.ts";
import { REGION_COUNT } from "../../../config/limits.ts";
import { readHeader } from "../header-store.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { deviceBytesOf, encodeHeader, HEADER_COPIES, type WalHeader } from "../wal-format.ts";

export type ReplicaHeader = WalHeader & Required<Pick<WalHeader, "side">>;

/**
 * A part of a device that can hold one WAL replica. Offsets count from the start of the region. Closing a region leaves the device open.
 */
export interface Region extends WalDevice {
  /**
   * A WAL device is divided into equal parts (regions), and this is the number of this part. It is never 0, because part 0 holds the
   * device's own WAL and not a replica.
   */
  readonly index: number;
  readonly offsetBytes: number;
}

/**
 * Lists the regions of the device that can hold replicas of other brokers' WALs. `regionBlocks` is the region size from the device's
 * header.
 */
export function listRegions(device: WalDevice, regionBlocks: number | undefined): readonly Region[] {
  if (!regionBlocks) return [];
  const capacityBytes = regionBlocks * WAL_BLOCK_BYTES;
  const count = Math.min(REGION_COUNT, Math.floor(device.capacityBytes / capacityBytes));
  return Array.from({ length: Math.max(0, count - 1) }, (_, at) => viewRegion(device, at + 1, capacityBytes));
}

function viewRegion(device: WalDevice, index: number, capacityBytes: number): Region {
  const offsetBytes = index * capacityBytes;
  return {
    index,
    offsetBytes,
    capacityBytes,
    description: `region ${index} of ${device.description}`,
    write: (bytes, offset) => device.write(bytes, offsetBytes + offset),
    read: (offset, length) => device.read(offsetBytes + offset, length),
    flush: () => device.flush(),
    close: async () => {},
  };
}

export function isReplicaHeader(header: WalHeader): header is ReplicaHeader {
  return header.side !== undefined;
}

/**
 * Reads the header of the WAL replica in a region. The result "damaged" means that no usable header was found, which a crash during the
 * creation of a replica can also cause. Rejects with a Trouble if the device fails.
 */
export async function readReplicaHeader(region: Region, crc32c: Crc32c): Promise<ReplicaHeader | "free" | "damaged"> {
  try {
    const read = await readHeader(region, crc32c);
    if (read.kind === "blank") return "free";
    return isReplicaHeader(read.header) && deviceBytesOf(read.header) <= region.capacityBytes ? read.header : "damaged";
  } catch (error) {
    if (error instanceof Trouble && error.code === "wal-header-damaged") return "damaged";
    throw error;
  }
}

/**
 * Writes the header of a new WAL replica to both header blocks. A leftover header of the previous replica could otherwise count as the
 * newer one.
 */
export function writeFirstHeader(region: Region, header: ReplicaHeader, crc32c: Crc32c): Promise<void> {
  const block = encodeHeader(header, crc32c);
  return region.write(Buffer.concat(Array.from({ length: HEADER_COPIES }, () => block)), 0);
}

export function eraseReplica(region: Region): Promise<void> {
  return region.write(new Uint8Array(HEADER_COPIES * WAL_BLOCK_BYTES), 0);
}

export async function eraseReplicas(device: WalDevice, regionBlocks: number | undefined): Promise<void> {
  for (const region of listRegions(device, regionBlocks)) await eraseReplica(region);
}
