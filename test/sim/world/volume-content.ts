/** What a volume holds, read without a process and without faults. */
import { REGION_COUNT } from "../../../src/config/limits.ts";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { decodeHeader, HEADER_COPIES, type WalHeader } from "../../../src/storage/wal/wal-format.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import type { SimDisk } from "./sim-disk.ts";

/** Undefined: the volume is blank. */
export function readOwnHeader(disk: SimDisk): WalHeader | undefined {
  return readHeaderAt(disk, 0);
}

/** The headers of the copies that the volume holds for other brokers. */
export function readCopyHeaders(disk: SimDisk): readonly WalHeader[] {
  const regionBlocks = readOwnHeader(disk)?.regionBlocks ?? 0;
  if (regionBlocks === 0) return [];
  return Array.from({ length: REGION_COUNT - 1 }, (_, index) => readHeaderAt(disk, (index + 1) * regionBlocks) ?? []).flat();
}

/** Where the volume has that WAL: as its own, or as the copy with that side number. */
export function findRegion(disk: SimDisk, walId: string, sideNumber?: number): { firstBlock: number; header: WalHeader } | undefined {
  const regionBlocks = readOwnHeader(disk)?.regionBlocks ?? 0;
  for (let index = 0; index < REGION_COUNT; index++) {
    const header = readHeaderAt(disk, index * regionBlocks);
    if (header?.walId === walId && header.side?.number === sideNumber) return { firstBlock: index * regionBlocks, header };
  }
  return undefined;
}

function readHeaderAt({ bytes }: SimDisk, firstBlock: number): WalHeader | undefined {
  for (let block = firstBlock; block < firstBlock + HEADER_COPIES; block++) {
    const read = decodeHeader(bytes.subarray(block * WAL_BLOCK_BYTES, (block + 1) * WAL_BLOCK_BYTES), simCrc);
    if (read.kind === "valid") return read.header;
  }
  return undefined;
}
