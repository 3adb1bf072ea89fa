/**
 * Compares the WAL objects below `wal/` with the metadata, in the cluster's bucket and in every other bucket that has stored a WAL replica.
 * It reports two kinds of objects:
 *
 * - missing: The header of a WAL replica that is in use. Without it, the WAL cannot be recovered in a failover.
 * - orphaned: An object of a WAL that the metadata log does not know. The empty object with which a failover has fenced a WAL is never an
 *   orphan, because it must outlast that WAL.
 *
 * If a cluster was copied, the copy and the original use the same other buckets. So an object there that looks orphaned to the copy may
 * hold records that the original has nowhere else.
 *
 * A WAL is registered in the metadata log before its replica's objects are created. So metadata that is read after the listing knows every
 * WAL that is in use.
 */
import { keepTrouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { isProbeKey } from "../metadata/log/keys.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { getDeadSideLimit } from "../metadata/takeovers/sweep-notes.ts";
import { listWholeFolder, type ObjectInfo, type ObjectStore } from "../objectstore/object-store.ts";
import { withFolder } from "../objectstore/scoped-store.ts";
import { isFence, parseSideKey, sideHeaderKey, WAL_PREFIX } from "../storage/wal/sides/bucket-keys.ts";
import { RESCUED_PREFIX } from "../storage/wal/sides/rescued-keys.ts";
import { CLUSTER_STORE, trySideStore } from "../storage/wal/sides/wal-side.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import { countObject, type ObjectCount, type ReportFinding, SHARED_BUCKET_ADVICE } from "./findings.ts";

export interface WalSummary {
  readonly inUse: ObjectCount;
  /** The objects that brokers will delete: those of retired WALs, and of replicas that a WAL no longer uses. */
  readonly awaitingSweep: ObjectCount;
  fences: number;
  /**
   * The number and size of the objects below `rescued/`. They hold records that a failover missed, and that were found later in another WAL
   * replica. The field is absent if there are none.
   */
  rescued?: ObjectCount;
  /** An error message for each bucket with WAL replicas that could not be listed. The cluster's own bucket is never among them. */
  readonly unlisted: string[];
}

export interface WalAuditOptions {
  readonly cluster: AuditedCluster;
  /** Opens a bucket that has stored a WAL replica. `store` is the bucket's location as the metadata log has it. */
  readonly openSideStore: (store: string) => Promise<ObjectStore>;
  readonly report: ReportFinding;
}

export type WalObjectUse = "in use" | "awaiting the sweep" | "fence" | "orphaned";

/**
 * Reports missing and orphaned WAL objects, and returns the totals of the others. Returns undefined if there is nothing to count, as in a
 * cluster that never stored a WAL replica in a bucket. Rejects with a Trouble if the cluster's own bucket cannot be read.
 */
export async function auditWals(options: WalAuditOptions): Promise<WalSummary | undefined> {
  const { cluster, openSideStore } = options;
  const summary: WalSummary = { inUse: { objects: 0, bytes: 0 }, awaitingSweep: { objects: 0, bytes: 0 }, fences: 0, unlisted: [] };
  await auditPlace(CLUSTER_STORE, cluster.store, summary, options);
  for (const place of new Set([...cluster.log.image.remoteWals()].flatMap(({ stores }) => stores))) {
    try {
      await withFolder(await openSideStore(place), cluster.clusterId, (store) => auditPlace(place, store, summary, options));
    } catch (error) {
      summary.unlisted.push(keepTrouble(error).message);
    }
  }
  for await (const page of listWholeFolder(cluster.store, RESCUED_PREFIX)) {
    summary.rescued ??= { objects: 0, bytes: 0 };
    for (const { sizeBytes } of page) countObject(summary.rescued, sizeBytes);
  }
  const { inUse, awaitingSweep, fences, unlisted, rescued } = summary;
  return inUse.objects + awaitingSweep.objects + fences + unlisted.length === 0 && rescued === undefined ? undefined : summary;
}

export function describeWalUse(object: Pick<ObjectInfo, "key" | "sizeBytes">, image: ClusterImage): WalObjectUse {
  if (isFence(object)) return "fence";
  const key = parseSideKey(object.key);
  const remoteWal = key && image.getRemoteWal(key.walId);
  if (key === undefined || remoteWal === undefined) return "orphaned";
  return key.sideNumber < getDeadSideLimit(remoteWal) ? "awaiting the sweep" : "in use";
}

async function auditPlace(place: string, store: ObjectStore, summary: WalSummary, { cluster: { log }, report }: WalAuditOptions) {
  const before = listHeaderKeys(log.image, place);
  const objects: ObjectInfo[] = [];
  for await (const page of listWholeFolder(store, WAL_PREFIX)) {
    for (const object of page) {
      if (isFence(object)) summary.fences += 1;
      else if (!isProbeKey(object.key)) objects.push(object);
      before.delete(object.key);
    }
  }
  await log.readToEnd();
  const where = place === CLUSTER_STORE ? "" : `in ${store.description}, `;
  const orphan =
    where === ""
      ? "no WAL of this cluster needs it; it can be deleted"
      : `${where}this metadata log does not know its WAL; ${SHARED_BUCKET_ADVICE}`;
  for (const object of objects) {
    const { key, sizeBytes } = object;
    const use = describeWalUse(object, log.image);
    if (use !== "orphaned") countObject(use === "in use" ? summary.inUse : summary.awaitingSweep, sizeBytes);
    // Check that the object still exists. Since the listing, a broker may have deleted it and removed its WAL from the metadata.
    else if ((await store.head(key)) !== undefined) report({ finding: "orphaned", key, sizeBytes, detail: orphan, unreadable: [] });
  }
  for (const key of before.intersection(listHeaderKeys(log.image, place))) {
    const detail = `${where}its WAL cannot be recovered from this replica in the bucket; restart its broker with SIGTERM, and check the lifecycle rules`;
    report({ finding: "missing", key, sizeBytes: 0, detail, unreadable: [] });
  }
}

/**
 * Returns the keys of the WAL replica headers that must exist in the bucket `place`. A header must exist if its replica is in use and its
 * WAL has been opened. A broker writes the header before the metadata log records either fact, so a missing header is really lost.
 */
function listHeaderKeys(image: ClusterImage, place: string): Set<string> {
  const needed = [...image.remoteWals()].filter((remoteWal) => isInUse(remoteWal) && image.getWal(remoteWal.walId)?.walEpoch !== 0);
  const here = needed.filter(({ side }) => trySideStore(side.place) === place);
  return new Set(here.map(({ walId, side }) => sideHeaderKey(walId, side.number)));
}
