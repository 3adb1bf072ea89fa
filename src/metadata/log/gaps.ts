/**
 * Detects a deleted entry (slot) in the metadata log. A reader takes the first missing slot for the end of the log. If somebody has deleted
 * that slot, the image is old, and a broker that wrote the slot again would fork the cluster.
 */
import { nonRetryable } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { DATA_PREFIX, LOG_PREFIX, slotKey, writerEpochOf } from "./keys.ts";
import type { MetadataLog } from "./metadata-log.ts";

/** `store`: the cluster's folder. Usually one listing, which is empty. Rejects with Trouble "metadata-slot-missing", or the store's. */
export async function refuseGap(store: ObjectStore, log: MetadataLog): Promise<void> {
  const { objects: slots } = await store.list(LOG_PREFIX, slotKey(log.image.slot));
  const last = slots.findLast(({ key }) => /^\d{16}$/.test(key.slice(LOG_PREFIX.length)));
  const objects = last === undefined && log.image.slot === 0 ? (await store.list(DATA_PREFIX)).objects : [];
  if (last === undefined && objects.every(({ key }) => writerEpochOf(key) === undefined)) return;
  // They may have been written just now.
  await log.readToEnd();
  const missing = slotKey(log.image.slot + 1);
  if (last === undefined ? log.image.slot > 0 : last.key < missing) return;
  throw nonRetryable(
    "metadata-slot-missing",
    `the metadata log has no entry ${missing}, but ${last === undefined ? "the cluster has segment objects" : "later ones"}: a broker would see an old state of the cluster`,
    "restore this object from a backup or an earlier version of it before a broker starts",
  );
}
