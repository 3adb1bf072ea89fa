/** Damages the commits of one WAL on a volume that is switched off, in its own region or in a copy. */
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { decodeCommitHeader, deviceOffsetOf } from "../../../src/storage/wal/wal-format.ts";
import type { SimDisk } from "./sim-disk.ts";
import { findRegion } from "./volume-content.ts";

/** Its used bytes on the volume. */
export type CommitBytes = Uint8Array;

/** The commits with records, from that LSN on. `sideNumber`: of a copy. */
export function listCommits(disk: SimDisk, walId: string, fromLsn: number, sideNumber?: number): readonly CommitBytes[] {
  const region = findRegion(disk, walId, sideNumber);
  const commits: CommitBytes[] = [];
  for (let lsn = fromLsn; region !== undefined;) {
    const at = region.firstBlock * WAL_BLOCK_BYTES + deviceOffsetOf(lsn, region.header);
    const commit = decodeCommitHeader(disk.bytes.subarray(at, at + WAL_BLOCK_BYTES));
    if (commit?.walId !== walId || commit.lsn !== lsn) break;
    if (commit.entryCount > 0) commits.push(disk.bytes.subarray(at, at + commit.usedBytes));
    lsn += commit.blockCount;
  }
  return commits;
}

export function flipByte(commit: CommitBytes, at = commit.length - 1): void {
  commit[at]! ^= 0x5a;
}
