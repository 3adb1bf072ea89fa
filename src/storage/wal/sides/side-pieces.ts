/**
 * Assembles one readable WAL replica from pieces that are stored in several places. Each piece appears at its offset on the original
 * device, and gaps read as zeros.
 */
import { freeNow } from "../../../base/buffer-pool.ts";
import { WAL_BLOCK_BYTES } from "../wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "../wal-format.ts";
import type { SideContent } from "./sealed-side.ts";

/** A range of WAL blocks, from `fromLsn` up to, but not including, `toLsn`. */
export interface Stretch {
  readonly fromLsn: number;
  readonly toLsn: number;
}

/** A readable range of WAL blocks. It never crosses the end of the device's data area, where the WAL wraps around. */
export interface SidePiece extends Stretch {
  /** Reads bytes into a new buffer that belongs to the caller. `at` is a byte offset from the start of this range of WAL blocks. */
  read(at: number, lengthBytes: number): Promise<Uint8Array>;
}

/** Splits a range of WAL blocks into parts that have at most `maxBlocks`, and do not cross the point where the WAL wraps around. */
export function cutStretch({ fromLsn, toLsn }: Stretch, { capacityBlocks }: WalHeader, maxBlocks = capacityBlocks): readonly Stretch[] {
  const stretches: Stretch[] = [];
  for (let lsn = fromLsn; lsn < toLsn;) {
    const endLsn = Math.min(toLsn, lsn + maxBlocks, lsn + capacityBlocks - (lsn % capacityBlocks));
    stretches.push({ fromLsn: lsn, toLsn: endLsn });
    lsn = endLsn;
  }
  return stretches;
}

/**
 * Presents block ranges that are stored in different places as one readable WAL replica. Closing the result does not close the devices or
 * buckets that the ranges are read from.
 */
export function joinPieces(description: string, header: WalHeader, pieces: readonly SidePiece[]): SideContent {
  const read = async (offset: number, lengthBytes: number): Promise<Uint8Array> => {
    const target = new Uint8Array(lengthBytes);
    for (const piece of pieces) {
      const pieceOffset = deviceOffsetOf(piece.fromLsn, header);
      const start = Math.max(offset, pieceOffset);
      const end = Math.min(offset + lengthBytes, pieceOffset + (piece.toLsn - piece.fromLsn) * WAL_BLOCK_BYTES);
      if (start >= end) continue;
      const bytes = await piece.read(start - pieceOffset, end - start);
      target.set(bytes, start - offset);
      freeNow(bytes);
    }
    return target;
  };
  return { description, read, close: async () => {} };
}
