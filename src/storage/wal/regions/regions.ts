/**
 * The regions of a device that holds replicas of other brokers' WALs. The first region is the device's own WAL. Each of the others is free,
 * or is laid out like its owner's device: two header blocks, whose header has a `side`, and the data area at the owner's offsets.
 *
 * Invariant: a header in a region was written under the present layout. Whoever changes `regionBlocks` calls `eraseReplicas` first.
 * Otherwise a header could outlive its commits, and an incomplete replica would be taken for the one that the metadata log lists.
 */
import type { Crc32c } from "../../../base/crc32c.ts";
import { Trouble } from "../../../base/trouble.ts";
import { readHeader } from "../header-store.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { encodeHeader, HEADER_COPIES, REGION_COUNT, type WalHeader } from "../wal-format.ts";

export type ReplicaHeader = WalHeader & Required<Pick<WalHeader, "side">>;

/** Its offsets count from the region's start. Closing it leaves the device open. */
export interface Region extends WalDevice {
  /** From 1 on. */
  readonly index: number;
  readonly offsetBytes: number;
}

/** The regions for replicas. `regionBlocks`: as in the device's own header. */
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

/** The size of the region that a replica of this WAL needs. */
export function getReplicaBytes({ dataStartBlock, capacityBlocks }: WalHeader): number {
  return (dataStartBlock + capacityBlocks) * WAL_BLOCK_BYTES;
}

export function isReplicaHeader(header: WalHeader): header is ReplicaHeader {
  return header.side !== undefined;
}

/** "damaged": no header can be read, which a crash during the beginning of a replica also causes. Rejects with a Trouble of the device. */
export async function readReplicaHeader(region: Region, crc32c: Crc32c): Promise<ReplicaHeader | "free" | "damaged"> {
  try {
    const read = await readHeader(region, crc32c);
    if (read.kind === "blank") return "free";
    return isReplicaHeader(read.header) && getReplicaBytes(read.header) <= region.capacityBytes ? read.header : "damaged";
  } catch (error) {
    if (error instanceof Trouble && error.code === "wal-header-damaged") return "damaged";
    throw error;
  }
}

/** Replaces both header blocks, so that no header of the region's former replica can win by its generation. */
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
