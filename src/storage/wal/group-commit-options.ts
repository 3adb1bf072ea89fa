/** The options of the WAL's implementation, `group-commit-wal.ts`. */
import type { MemoryRing } from "../ring/memory-ring.ts";
import type { WalPosition } from "../types.ts";
import type { OpenWalOptions } from "./wal.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";
import type { WalHeader } from "./wal-format.ts";

type PassedOn =
  | "device"
  | "crc32c"
  | "clock"
  | "logger"
  | "metrics"
  | "volume"
  | "prewrites"
  | "side"
  | "isRingOnly"
  | "changesSides"
  | "maxEntries"
  | "readCacheBytes";

/** The options of `GroupCommitWal`. If the WAL has a remote replica (`side`), that replica's header must be durable already. */
export interface GroupCommitOptions extends Pick<OpenWalOptions, PassedOn> {
  readonly ring: MemoryRing;
  /**
   * The WAL's header as it is stored on the device. It already names this broker as the owner. It also has the new WAL epoch, which rises
   * each time that the WAL is opened.
   */
  readonly header: WalHeader;
  /** All records below this position in the WAL are already uploaded to the bucket. */
  readonly trimmed: WalPosition;
  /** The end of the WAL after recovery. The next commit goes to this position. */
  readonly head: WalPosition;
  /** The number of entries between `trimmed` and `head`. */
  readonly entryCount: number;
  readonly writeDepth: number;
  /** The largest size, in blocks, of a commit that groups several record batches. */
  readonly maxCommitBlocks: number;
  /** The largest size, in blocks, of any commit, including one that holds a single large record batch. */
  readonly largestCommitBlocks: number;
  readonly failAfterMs: number;
}

/**
 * Returns the most bytes of commits that can be unacknowledged at once. That is `writeDepth + 1` commits of the ordinary maximum size, plus
 * one oversized commit of `largest` blocks. Commits finish in any order. So when crash recovery finds an incomplete commit, it searches
 * this many bytes further for complete ones.
 */
export function inFlightBytesOf(
  { writeDepth, maxCommitBlocks }: Pick<GroupCommitOptions, "writeDepth" | "maxCommitBlocks">,
  largest: number,
): number {
  return ((writeDepth + 1) * maxCommitBlocks + largest) * WAL_BLOCK_BYTES;
}
