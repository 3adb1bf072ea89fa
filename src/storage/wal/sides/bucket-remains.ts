/**
 * Salvages records from a WAL replica in a bucket that has lost some objects. Unlike a failover, it needs neither the replica's header nor
 * an unbroken sequence of objects. It takes every record batch that has valid checksums.
 */
import type { Crc32c } from "../../../base/crc32c.ts";
import type { ObjectInfo, ObjectStore } from "../../../objectstore/object-store.ts";
import { COMMIT_HEADER_BYTES, decodeEntryHeader, ENTRY_HEADER_BYTES, type EntryFields } from "../wal-format.ts";
import { isFence, parseSideKey } from "./bucket-keys.ts";
import { listStoredCommits } from "./bucket-object.ts";

export interface LeftBatch extends Pick<EntryFields, "stream" | "baseOffset" | "lastOffset"> {
  readonly bytes: Uint8Array;
}

const GROUP_BYTES = 32 * 1024 * 1024;
const PARALLEL_READS = 8;

/**
 * Yields the intact record batches from `fromLsn` on, in LSN order and in groups of bounded size. All `objects` must belong to the same WAL
 * replica. Rejects with a `Trouble` error if the bucket cannot be read.
 */
export async function* readLeftBatches(
  store: ObjectStore,
  objects: readonly ObjectInfo[],
  fromLsn: number,
  crc32c: Crc32c,
): AsyncGenerator<readonly LeftBatch[]> {
  const all = objects.flatMap((object) => {
    const lsn = parseSideKey(object.key)?.lsn;
    return lsn === undefined || isFence(object) ? [] : [{ key: object.key, lsn }];
  });
  all.sort((left, right) => left.lsn - right.lsn);
  // Each object holds a stretch of the WAL. Reading starts with the last object that begins at or before the WAL position `fromLsn`,
  // because that position may be in the middle of an object.
  const wanted = all.filter((_, at) => (all[at + 1]?.lsn ?? Number.POSITIVE_INFINITY) > fromLsn);
  const group: LeftBatch[] = [];
  let groupBytes = 0;
  for (let at = 0; at < wanted.length; at += PARALLEL_READS) {
    const some = wanted.slice(at, at + PARALLEL_READS);
    for (const [index, object] of (await Promise.all(some.map(({ key }) => store.get(key)))).entries()) {
      if (object === undefined) continue;
      for (const batch of listBatches(object, some[index]!.lsn, fromLsn, crc32c)) group.push(batch);
      groupBytes += object.length;
    }
    if (groupBytes < GROUP_BYTES) continue;
    yield group.splice(0);
    groupBytes = 0;
  }
  yield group;
}

function* listBatches(object: Uint8Array, objectLsn: number, fromLsn: number, crc32c: Crc32c): Generator<LeftBatch> {
  for (const commit of listStoredCommits(object, objectLsn)) {
    if (commit.lsn < fromLsn) continue;
    const bytes = object.subarray(commit.at, commit.at + commit.usedBytes);
    for (let at = COMMIT_HEADER_BYTES; ;) {
      const entry = decodeEntryHeader(bytes, at, crc32c);
      if (entry === undefined) break;
      const start = at + ENTRY_HEADER_BYTES;
      at = start + entry.payloadBytes;
      if (at <= bytes.length && crc32c(bytes, start, at) === entry.payloadChecksum) yield { ...entry, bytes: bytes.subarray(start, at) };
    }
  }
}
