/**
 * Counts the stored bytes that topics still use, by reading the index of each segment object that the metadata refers to. Old objects that
 * are listed in pages have no unused parts, and are not read.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { forEachUse } from "../metadata/object-uses.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import { measureObject, type UsedPart } from "../storage/segment/live-bytes.ts";
import { readIndexIfWhole } from "../storage/segment/read-index.ts";
import type { AuditedCluster } from "./audited-cluster.ts";

export interface LiveBytes {
  /**
   * The bytes that are still in use: the records from each partition's log start offset on, its newest checkpoint of producer state, and
   * their index entries. Data that a topic shares with topics that were forked from it counts once.
   */
  readonly liveBytes: number;
  /** The bytes that are no longer in use, but are still stored because their objects also hold data that is in use. */
  readonly deadBytes: number;
}

export interface LiveBytesOptions {
  readonly cluster: AuditedCluster;
  readonly crc32c: Crc32c;
  readonly onProgress: (text: string) => void;
}

const PARALLEL_REQUESTS = 32;

/** Returns the used (live) and unused (dead) bytes of all referenced segment objects. Rejects with a Trouble of the object store. */
export async function countLiveBytes({ cluster: { store, log }, crc32c, onProgress }: LiveBytesOptions): Promise<LiveBytes> {
  const uses = new Map<SegmentObject, UsedPart[]>();
  for (const topic of log.image.topicsAndHidden()) {
    for (let partition = 0; partition < topic.partitionCount; partition += 1) {
      forEachUse(topic, partition, ({ object, isUncleaned, storedAs, isCheckpoint, fromOffset, endOffset }) => {
        if (isUncleaned) return;
        uses.getOrInsertComputed(object, () => []).push({ storedAs, isCheckpoint, fromOffset, endOffset });
      });
    }
  }
  const total = { liveBytes: 0, deadBytes: 0 };
  let count = 0;
  await forEachAtOnce(uses, PARALLEL_REQUESTS, async ([{ key, sizeBytes, page }, parts]) => {
    count += 1;
    if (page !== undefined) {
      total.liveBytes += sizeBytes + page.storedBytes;
      return;
    }
    // An object whose index cannot be read counts as fully used here. It is not reported here, because the audit's check for missing
    // objects or its checksum verification does that.
    const index = await readIndexIfWhole(store, crc32c, key, sizeBytes);
    const liveBytes = index === undefined ? sizeBytes : measureObject(index, parts).liveBytes;
    total.liveBytes += liveBytes;
    total.deadBytes += sizeBytes - liveBytes;
    onProgress(`live bytes of ${count} of ${uses.size} objects counted`);
  });
  return total;
}
