/**
 * Refuses to add a backup point if the cluster's bucket was rolled back to an earlier state. After a rollback, unreferenced objects are
 * referenced again, and object numbers are reused. A new point would then lack objects, and pruning would delete those of later points.
 *
 * The evidence of a rollback disappears from the cluster over time. So the first command that sees it leaves a marker object in the backup.
 * The marker names the bucket, so a marker for a copy of the cluster does not block backups of the original.
 */
import type { AuditedCluster } from "../audit/audited-cluster.ts";
import { codeOf, ignoreTrouble, mistake } from "../base/trouble.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";
import { EVENTS, listEventKeys } from "../metadata/maps/event-maps.ts";
import { PAGE_DAMAGED } from "../metadata/pages/page-reader.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { type Point, setBackKey } from "./point-format.ts";
import { findReached, isClosedAt, walkObjects } from "./point-objects.ts";

interface SetBackOptions {
  readonly cluster: AuditedCluster;
  readonly bucket: BucketIdentity;
  readonly backup: Backup;
}

const UNREADABLE: ReadonlySet<string | undefined> = new Set(["backup-damaged", "backup-point-pruned", PAGE_DAMAGED]);

/**
 * Checks that the cluster's bucket was not rolled back to a state before the backup's last restore point, `previous`.
 * - Returns true if the cluster's history continues from that point.
 * - Returns false if the point cannot be read. The caller must then not assume that the point's objects are in the backup.
 * - Rejects with the error code "backup-set-back" after a rollback, or with an error of the object store.
 */
export async function refuseSetBack({ cluster, bucket, backup }: SetBackOptions, previous: Point, world: BackupWorld): Promise<boolean> {
  const { image } = cluster.log;
  const { slot, hash, incarnations } = previous.source;
  const newcomers = image.brokers().filter(({ incarnation }) => !incarnations.includes(incarnation));
  const message = `no point was added, because the cluster's bucket was set back to a state before the point of ${new Date(previous.timeMs).toISOString()}`;
  const refusal = mistake(
    "backup-set-back",
    message,
    "begin a new backup under another prefix; the points of this one can still be restored. If a copy of the cluster has added the newest points, delete their manifests below points/ instead",
  );
  // Refuse the backup if the cluster's metadata differs from that of the last restore point, although its log has not advanced beyond that
  // point. In this case no rollback marker is written, because it would block later backups. `object.store` may just name a lagging replica
  // of the bucket by mistake.
  if (image.slot <= slot && image.hashText !== hash) throw refusal;
  // After a rollback of the bucket, the metadata log cannot grow again until a broker has restarted and registered. So there was no
  // rollback if the broker processes are still the same as at the last restore point.
  if (newcomers.length === 0 && image.brokers().length === incarnations.length) return true;

  const markerKey = setBackKey(previous.number, bucket);
  for (const key of [markerKey, setBackKey(previous.number)]) {
    if ((await backup.store.head(key)) === undefined) continue;
    const remedy = `${refusal.remedy}. If an earlier command was only given a copy of the bucket by mistake, delete ${key} in the backup`;
    throw mistake("backup-set-back", message, remedy);
  }
  try {
    if (!newcomers.some(({ brokerEpoch }) => brokerEpoch <= slot) && !(await contradicts(cluster, backup, previous, world))) return true;
  } catch (error) {
    if (UNREADABLE.has(codeOf(error))) return false;
    throw error;
  }
  // A marker object in the backup records the rollback for later commands. A failure to write it is ignored, because the bucket may be
  // full.
  await backup.store.put(markerKey, Buffer.from(`${message}\n`)).catch(ignoreTrouble);
  throw refusal;
}

/**
 * Returns whether the cluster's history contradicts the restore point, which proves that the bucket was rolled back. It looks for a broker
 * event or an object in the cluster that is older than the point, but is missing from the point.
 */
async function contradicts({ log: { image }, store }: AuditedCluster, backup: Backup, point: Point, world: BackupWorld): Promise<boolean> {
  const { slot, nextObjectNumber } = point.source;
  const earlier = await backup.loadImage(point);
  if (listEventKeys(image).some((key) => key.slot <= slot && EVENTS.get(earlier, key)?.atMs !== EVENTS.get(image, key)?.atMs)) return true;
  const missing: string[] = [];
  await walkObjects(image, store, world, ({ key, number }) => {
    if (earlier.isReferenced(key)) return false;
    const isOld = number < nextObjectNumber || isClosedAt(point, earlier, key);
    if (isOld) missing.push(key);
    return !isOld;
  });
  if (missing.length === 0) return false;
  // The restore point's metadata does not refer directly to the objects in `missing`. But its pages may list them, so
  // search those too.
  const reached = await findReached(earlier, backup.store, world);
  return missing.some((key) => !reached.has(key));
}
