/**
 * Keeps track of the acknowledged commits of a WAL that has no local disk, so that they can be copied from memory to a new WAL replica.
 * `commit-reader.ts` does the same for a WAL with a disk.
 */
import { assert } from "../../../base/assert.ts";
import { findFirstIndex } from "../../../base/collections/lists.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import type { Lsn } from "../../types.ts";
import { commitChecksumMatches, decodeCommitHeader } from "../wal-format.ts";
import type { SideCommit } from "./wal-side.ts";

const READ_BYTES = 4 * 1024 * 1024;

export class RingCommits {
  readonly #crc32c: Crc32c;
  /** The WAL commits that were acknowledged and are still kept in memory, in log order and without gaps. */
  readonly #commits: SideCommit[] = [];

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  add(commit: SideCommit): void {
    this.#commits.push(commit);
  }

  /**
   * Forgets the WAL commits below the log sequence number `lsn`. Their bytes are in a ring buffer, so call this before it overwrites them.
   */
  trim(lsn: Lsn): void {
    this.#commits.splice(0, this.#indexOf(lsn));
  }

  /**
   * Copies commits out of the in-memory ring buffer and verifies them. It reads from the log sequence number `fromLsn` up to `toLsn`, but
   * returns at most 4 MiB. The first commit is returned even if it is larger.
   */
  read(fromLsn: Lsn, toLsn: Lsn): readonly SideCommit[] {
    const read: SideCommit[] = [];
    for (let index = this.#indexOf(fromLsn), lsn = fromLsn, readBytes = 0; lsn < toLsn; index++) {
      const commit = this.#commits[index];
      assert(commit?.lsn === lsn, "a released commit is missing from the ring", lsn);
      readBytes += commit.bytes.length;
      if (readBytes > READ_BYTES && read.length > 0) break;
      const bytes = new Uint8Array(commit.bytes);
      const header = decodeCommitHeader(bytes);
      assert(header?.lsn === lsn && commitChecksumMatches(bytes, header, this.#crc32c), "a commit has changed in the ring", lsn);
      read.push({ ...commit, bytes });
      lsn = commit.endLsn;
    }
    return read;
  }

  #indexOf(lsn: Lsn): number {
    return findFirstIndex(0, this.#commits.length, (index) => this.#commits[index]!.lsn >= lsn);
  }
}
