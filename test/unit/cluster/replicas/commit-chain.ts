/** Makes the commits of an owner's WAL without a WAL. Their content is random, and has no entries. */
import type { Lsn, WalPosition } from "../../../../src/storage/types.ts";
import type { ReplicaHeader } from "../../../../src/storage/wal/regions/regions.ts";
import type { SideCommit } from "../../../../src/storage/wal/sides/wal-side.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { blocksFor, COMMIT_HEADER_BYTES, type CommitHeader, DATA_START_BLOCK, sealCommit } from "../../../../src/storage/wal/wal-format.ts";
import { CLUSTER_ID, crc32c, makePayload } from "../../storage/wal/wal-harness.ts";

export const CAPACITY_BLOCKS = 64;
export const REGION_BLOCKS = DATA_START_BLOCK + CAPACITY_BLOCKS;

export class CommitChain {
  readonly nodeId: number;
  readonly walId: string;
  head: WalPosition;

  /** By default it begins in a later lap, as a copy mostly does. */
  constructor(nodeId: number, firstLsn = 3 * CAPACITY_BLOCKS + 40) {
    this.nodeId = nodeId;
    this.walId = Buffer.from(makePayload(nodeId, 16)).toString("base64url");
    this.head = { lsn: firstLsn as Lsn, predecessorChecksum: 77, walEpoch: 1 };
  }

  getHeader(sideNumber: number, changes: Partial<ReplicaHeader> = {}): ReplicaHeader {
    return {
      walId: this.walId,
      generation: 4,
      claimedBy: { clusterId: CLUSTER_ID, nodeId: this.nodeId },
      walEpoch: 1,
      capacityBlocks: CAPACITY_BLOCKS,
      dataStartBlock: DATA_START_BLOCK,
      maxInFlightBytes: CAPACITY_BLOCKS * WAL_BLOCK_BYTES,
      maxCommitBlocks: CAPACITY_BLOCKS / 4,
      metadataSlot: undefined,
      regionBlocks: REGION_BLOCKS,
      side: { number: sideNumber, first: this.head },
      ...changes,
    };
  }

  /** A commit of `usedBytes`, after a skip commit if it would cross the end of the data area. */
  next(usedBytes = 300): SideCommit[] {
    const leftBlocks = CAPACITY_BLOCKS - (this.head.lsn % CAPACITY_BLOCKS);
    const skips = blocksFor(usedBytes) > leftBlocks ? [this.seal(COMMIT_HEADER_BYTES, { kind: "skip", blockCount: leftBlocks })] : [];
    return [...skips, this.seal(usedBytes)];
  }

  /** Its checksum holds, whatever `changes` makes wrong. */
  seal(usedBytes: number, changes: Partial<CommitHeader> = {}): SideCommit {
    const { lsn, predecessorChecksum, walEpoch } = this.head;
    const bytes = Buffer.alloc(blocksFor(usedBytes) * WAL_BLOCK_BYTES);
    bytes.set(makePayload(lsn, usedBytes));
    const sizes = { blockCount: blocksFor(usedBytes), usedBytes, entryCount: 0 };
    const header = { kind: "entries", walId: this.walId, walEpoch, lsn, predecessorChecksum, durableLsn: 0, ...sizes, ...changes } as const;
    const endLsn = (lsn + header.blockCount) as Lsn;
    this.head = { lsn: endLsn, predecessorChecksum: sealCommit(bytes, 0, bytes.length, header, crc32c), walEpoch };
    return { lsn, endLsn, bytes };
  }
}
