/**
 * Refuses a point of a cluster whose bucket was set back to an earlier state. There, garbage has regained references, and object numbers
 * are assigned again. A point would lack objects, and pruning would delete those of later points.
 *
 * The signs of it age out of the cluster. So the first command that sees one leaves a marker in the backup. The marker names its
 * bucket, so that of a copy does not stop the original.
 */
import type { AuditedCluster } from "../audit/audited-cluster.ts";
import { codeOf, ignoreTrouble, mistake } from "../base/trouble.ts";
import { EVENTS, listEventKeys } from "../metadata/maps/event-maps.ts";
import { PAGE_DAMAGED } from "../metadata/pages/page-reader.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { type Point, type SourceBucket, setBackKey } from "./point-format.ts";
import { findReached, isClosedAt, walkObjects } from "./point-objects.ts";

interface SetBackOptions {
  readonly cluster: AuditedCluster;
  readonly bucket: SourceBucket;
  readonly backup: Backup;
}

const UNREADABLE: ReadonlySet<string | undefined> = new Set(["backup-damaged", "backup-point-pruned", PAGE_DAMAGED]);

/**
 * Rejects with Trouble "backup-set-back", or that of a store. Returns false if `previous` cannot be read, so nothing may be concluded from
 * it.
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
  // A copy that is only behind gets no marker, because `object.store` may name a replica by mistake.
  if (image.slot <= slot && image.hashText !== hash) throw refusal;
  // A bucket that was set back changes only after a broker has registered in it.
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
  // The backup may be full.
  await backup.store.put(markerKey, Buffer.from(`${message}\n`)).catch(ignoreTrouble);
  throw refusal;
}

/** Whether the cluster has a broker event or an object from the time before the point, which the point does not have. */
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
  // The objects may have been members of pages in the earlier image.
  const reached = await findReached(earlier, backup.store, world);
  return missing.some((key) => !reached.has(key));
}
