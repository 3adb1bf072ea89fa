/**
 * The format of one object of a WAL replica in a bucket: a head, and whole consecutive commits of `../wal-format.ts` without padding.
 * Integers are little-endian. The head names the next key, so a truncated object is not mistaken for a shorter one.
 *
 *   0    8   magic "WEIRSID1"
 *   8    8   LSN of the first commit
 *   16   8   LSN after the last commit: the next key
 *   24   8   the durable LSN that the last commit states
 *   32   4   CRC32C of the bytes before
 *   36       the used bytes of each commit
 */
import { assert } from "../../../base/assert.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { asBuffer, type CommitHeader, decodeCommitHeader } from "../wal-format.ts";

export const OBJECT_HEAD_BYTES = 36;
const MAGIC = "WEIRSID1";
const CHECKSUM_AT = 32;

export interface ObjectHead {
  readonly lsn: number;
  readonly endLsn: number;
  readonly durableLsn: number;
}

/** Says where one commit lies inside an object of a WAL replica in a bucket. `at` is its byte offset in the object. */
export interface StoredCommit {
  readonly lsn: number;
  readonly at: number;
  readonly usedBytes: number;
}

/**
 * Encodes consecutive commits as one object for the bucket. The padding that fills each commit up to whole blocks is left out. The result
 * is a view of the start of the buffer that `allocate` returns.
 */
export function encodeObject(commits: readonly Uint8Array[], allocate: (minBytes: number) => Uint8Array, crc32c: Crc32c): Uint8Array {
  const headers = commits.map(requireHeader);
  const sizeBytes = headers.reduce((sum, { usedBytes }) => sum + usedBytes, OBJECT_HEAD_BYTES);
  const object = allocate(sizeBytes).subarray(0, sizeBytes);
  let at = OBJECT_HEAD_BYTES;
  let nextLsn = headers[0]!.lsn;
  for (const [index, { lsn, blockCount, usedBytes }] of headers.entries()) {
    assert(lsn === nextLsn, "the commits of an object are not consecutive", lsn, nextLsn);
    nextLsn += blockCount;
    object.set(commits[index]!.subarray(0, usedBytes), at);
    at += usedBytes;
  }
  const [head, last] = [asBuffer(object), headers.at(-1)!];
  head.write(MAGIC, 0, "latin1");
  head.writeBigUInt64LE(BigInt(headers[0]!.lsn), 8);
  head.writeBigUInt64LE(BigInt(nextLsn), 16);
  head.writeBigUInt64LE(BigInt(last.durableLsn), 24);
  head.writeUInt32LE(crc32c(object, 0, CHECKSUM_AT), CHECKSUM_AT);
  return object;
}

/** Decodes the head (the first 36 bytes) of a WAL object. Returns undefined if the head is truncated or damaged. */
export function decodeObjectHead(bytes: Uint8Array, crc32c: Crc32c): ObjectHead | undefined {
  const head = asBuffer(bytes);
  if (head.length < OBJECT_HEAD_BYTES || head.toString("latin1", 0, 8) !== MAGIC) return undefined;
  if (head.readUInt32LE(CHECKSUM_AT) !== crc32c(bytes, 0, CHECKSUM_AT)) return undefined;
  const read = (at: number): number => Number(head.readBigUInt64LE(at));
  return read(16) > read(8) ? { lsn: read(8), endLsn: read(16), durableLsn: read(24) } : undefined;
}

/**
 * Lists the commits in a WAL object, up to the first one that is truncated or out of sequence. The recovery scan verifies their checksums
 * later.
 */
export function listStoredCommits(object: Uint8Array, firstLsn: number): readonly StoredCommit[] {
  const commits: StoredCommit[] = [];
  for (let at = OBJECT_HEAD_BYTES, lsn = firstLsn; at < object.length;) {
    const header = decodeCommitHeader(object.subarray(at));
    if (header?.lsn !== lsn || at + header.usedBytes > object.length) break;
    commits.push({ lsn, at, usedBytes: header.usedBytes });
    at += header.usedBytes;
    lsn += header.blockCount;
  }
  return commits;
}

function requireHeader(commit: Uint8Array): CommitHeader {
  const header = decodeCommitHeader(commit);
  assert(header !== undefined, "a side is given bytes that are no commit");
  return header;
}
