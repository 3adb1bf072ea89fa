/** The options of the WAL's implementation, `group-commit-wal.ts`. */
import type { MemoryRing } from "../ring/memory-ring.ts";
import type { WalPosition } from "../types.ts";
import type { OpenWalOptions } from "./wal.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";
import type { WalHeader } from "./wal-format.ts";

type PassedOn = "device" | "crc32c" | "clock" | "logger" | "metrics" | "volume" | "prewrites" | "side" | "isRingOnly" | "changesSides";

/** The header of `side` is durable already. */
export interface GroupCommitOptions extends Pick<OpenWalOptions, PassedOn> {
  readonly ring: MemoryRing;
  /** As durable on the device: claimed, with the epoch of this opening. */
  readonly header: WalHeader;
  /** Everything below is in objects. */
  readonly trimmed: WalPosition;
  /** Where the chain goes on. */
  readonly head: WalPosition;
  readonly writeDepth: number;
  /** The limit for a commit of several batches. */
  readonly maxCommitBlocks: number;
  /** The limit for any commit. */
  readonly largestCommitBlocks: number;
  readonly failAfterMs: number;
}

/**
 * Bytes beyond the durable LSN at most, when the largest commit has so many blocks: at most one of those that are longer than usual is
 * under way.
 */
export function inFlightBytesOf(
  { writeDepth, maxCommitBlocks }: Pick<GroupCommitOptions, "writeDepth" | "maxCommitBlocks">,
  largest: number,
): number {
  return ((writeDepth + 1) * maxCommitBlocks + largest) * WAL_BLOCK_BYTES;
}
