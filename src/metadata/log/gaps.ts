/**
 * Detects a deleted entry (slot) in the metadata log. A reader takes the first missing entry for the end of the log.
 *
 * Suppose that the entries 1 to 9 exist, and somebody deletes entry 6. A starting broker would stop at entry 5, and see an old state. If it
 * then wrote a new entry 6, the cluster would have two histories. A listing shows the entries 7 to 9, so the broker refuses to start.
 */
import { nonRetryable } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { DATA_PREFIX, LOG_PREFIX, slotKey, writerEpochOf } from "./keys.ts";
import type { MetadataLog } from "./metadata-log.ts";

/**
 * Rejects with the Trouble "metadata-slot-missing" if the metadata log has lost an entry. `store` must be scoped to the cluster's key
 * prefix. The check usually costs one LIST request with an empty result. It also rejects if the object store fails.
 */
export async function refuseGap(store: ObjectStore, log: MetadataLog): Promise<void> {
  const { objects: slots } = await store.list(LOG_PREFIX, slotKey(log.image.slot));
  const last = slots.findLast(({ key }) => /^\d{16}$/.test(key.slice(LOG_PREFIX.length)));
  const objects = last === undefined && log.image.slot === 0 ? (await store.list(DATA_PREFIX)).objects : [];
  if (last === undefined && objects.every(({ key }) => writerEpochOf(key) === undefined)) return;
  // The bucket seems to have objects that are newer than the last metadata log entry read so far. They may have been written just now, so
  // the log is read again before its next entry is reported as lost.
  await log.readToEnd();
  const missing = slotKey(log.image.slot + 1);
  if (last === undefined ? log.image.slot > 0 : last.key < missing) return;
  throw nonRetryable(
    "metadata-slot-missing",
    `the metadata log has no entry ${missing}, but ${last === undefined ? "the cluster has segment objects" : "later ones"}: a broker would see an old state of the cluster`,
    "restore this object from a backup or an earlier version of it before a broker starts",
  );
}
