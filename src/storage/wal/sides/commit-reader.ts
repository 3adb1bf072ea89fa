/**
 * Reads durable commits back from the local device, to copy them to a new WAL replica. Their checksums are verified, so damaged data is
 * never copied.
 */
import type { Crc32c } from "../../../base/crc32c.ts";
import { nonRetryable, type Trouble } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { commitChecksumMatches, decodeCommitHeader, deviceOffsetOf, type WalHeader, writtenBytesOf } from "../wal-format.ts";
import type { SideCommit } from "./wal-side.ts";

export interface CommitSource {
  readonly device: Pick<WalDevice, "description" | "read">;
  readonly header: WalHeader;
  readonly crc32c: Crc32c;
}

export interface ReadCommits {
  readonly commits: readonly SideCommit[];
  /** The buffer in which the commits lie. The caller may free it. */
  readonly memory: Uint8Array;
}

const READ_BLOCKS = (4 * 1024 * 1024) / WAL_BLOCK_BYTES;

/**
 * Reads commits from the device, from the position `fromLsn` up to at most `toLsn`. Both positions must be boundaries between commits. It
 * returns up to 4 MiB, or a single commit if that is larger. Rejects with a `Trouble` error if the device fails, or with the code
 * "wal-damaged" if a commit is invalid.
 */
export async function readCommits(source: CommitSource, fromLsn: Lsn, toLsn: Lsn): Promise<ReadCommits> {
  const { device, header, crc32c } = source;
  const blocksLeft = Math.min(toLsn - fromLsn, header.capacityBlocks - (fromLsn % header.capacityBlocks));
  const offset = deviceOffsetOf(fromLsn, header);
  let range = await device.read(offset, Math.min(blocksLeft, READ_BLOCKS) * WAL_BLOCK_BYTES);
  const commits: SideCommit[] = [];
  for (let lsn = fromLsn, at = 0; at < range.length; at = (lsn - fromLsn) * WAL_BLOCK_BYTES) {
    const commit = decodeCommitHeader(range.subarray(at));
    if (commit?.lsn !== lsn || commit.walId !== header.walId || lsn + commit.blockCount > fromLsn + blocksLeft) throw damaged(source, lsn);
    const end = at + writtenBytesOf(commit);
    if (end > range.length && commits.length > 0) break;
    if (end > range.length) range = await device.read(offset, end);
    const bytes = range.subarray(at, end);
    if (!commitChecksumMatches(bytes, commit, crc32c)) throw damaged(source, lsn);
    const endLsn = (lsn + commit.blockCount) as Lsn;
    commits.push({ lsn, endLsn, bytes });
    lsn = endLsn;
  }
  return { commits, memory: range };
}

function damaged({ device }: CommitSource, lsn: Lsn): Trouble {
  return nonRetryable("wal-damaged", `the commit at LSN ${lsn} of WAL ${device.description} is damaged`);
}
