/** Assembles a WAL replica from pieces in several places, at the offsets of the original device. What no piece covers is blank. */
import { freeNow } from "../../../base/buffer-pool.ts";
import { WAL_BLOCK_BYTES } from "../wal-device.ts";
import { deviceOffsetOf, type WalHeader } from "../wal-format.ts";
import type { SideContent } from "./sealed-side.ts";

/** The blocks [fromLsn, toLsn). */
export interface Stretch {
  readonly fromLsn: number;
  readonly toLsn: number;
}

/** It does not cross the end of the data area. */
export interface SidePiece extends Stretch {
  /** `at` counts from the start of the piece. The result is private memory. */
  read(at: number, lengthBytes: number): Promise<Uint8Array>;
}

/** Cuts at the end of the data area, and after `maxBlocks`. */
export function cutStretch({ fromLsn, toLsn }: Stretch, { capacityBlocks }: WalHeader, maxBlocks = capacityBlocks): readonly Stretch[] {
  const stretches: Stretch[] = [];
  for (let lsn = fromLsn; lsn < toLsn; ) {
    const endLsn = Math.min(toLsn, lsn + maxBlocks, lsn + capacityBlocks - (lsn % capacityBlocks));
    stretches.push({ fromLsn: lsn, toLsn: endLsn });
    lsn = endLsn;
  }
  return stretches;
}

/** Closing the result closes nothing. */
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
