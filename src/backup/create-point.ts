/**
 * Adds a restore point to a backup: `weir backup create`. It only reads the cluster's bucket, while brokers write and delete there. This
 * file decides whether a point may be added, and under which number. `save-point.ts` copies its data.
 *
 * The copy is incremental. Segment objects are numbered in order, and an object that the metadata has dropped is never referenced again. So
 * any referenced object that is older than the previous point was a part of that point, and is in the backup already.
 */
import type { AuditedCluster } from "../audit/audited-cluster.ts";
import { nonRetryable, type Trouble, unlessTrouble } from "../base/trouble.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";
import { BACKUP_KEY } from "../metadata/log/keys.ts";
import { depthOf } from "../metadata/pages/page-members.ts";
import { PAGE_DAMAGED, readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { listReferenced } from "./object-copier.ts";
import type { Point } from "./point-format.ts";
import { savePoint } from "./save-point.ts";
import { refuseSetBack } from "./set-back.ts";
import { isOfOtherBucket, refuseOtherBucket } from "./source-bucket.ts";

export interface CreateOptions {
  readonly cluster: AuditedCluster;
  readonly bucket: BucketIdentity;
  /** The value of `--moved-after`. With it, the operator confirms that the cluster has moved to `bucket` since the point of that number. */
  readonly movedAfter?: number | undefined;
  readonly backup: Backup;
  /** The brokers' `upload.interval.ms`. */
  readonly uploadIntervalMs: number;
  /** The value of `--keep`. It is only recorded in the point, for `pruning.ts`. */
  readonly keepMs: number | undefined;
  /**
   * Whether `--repair` was given. Every object that the new restore point needs is then read back from the backup, and copied again if it
   * is missing or damaged.
   */
  readonly repairs: boolean;
}

export interface CreatedPoint {
  readonly point: Point;
  readonly copiedObjects: number;
  readonly copiedBytes: number;
  /** Whether the previous restore point was taken from a different cluster bucket than this one. */
  readonly hasMoved: boolean;
}

/**
 * Adds a restore point to the backup. Rejects with the error "backup-other-bucket", "backup-source-damaged", "backup-set-back",
 * "backup-damaged" or "backup-too-slow", or with an object store error. No point is added then.
 */
export async function createPoint(options: CreateOptions, world: BackupWorld): Promise<CreatedPoint> {
  const { cluster, bucket, movedAfter, backup, keepMs, repairs } = options;
  const hasLostOwner = (await backup.store.head(BACKUP_KEY)) === undefined;
  if (hasLostOwner && !repairs) throw expiringBackup(backup);
  const copied = { copiedObjects: 0, copiedBytes: 0 };
  for (;;) {
    const numbers = await backup.listNumbers();
    const previous = await backup.readNewest(numbers);
    if (previous !== undefined) refuseOtherBucket(previous, bucket, movedAfter);
    const number = (numbers.at(-1) ?? 0) + 1;
    // Read the metadata log after listing the points, so that the new point's metadata is not older than that of any listed point.
    await cluster.log.readToEnd();
    const isAncestor = previous !== undefined && (await refuseSetBack(options, previous, world));
    const trusted =
      isAncestor && previous.number === number - 1 && !repairs && (await isIntact(previous, options, world)) ? previous : undefined;
    const content = await savePoint({ ...options, number, trusted, isFirst: previous === undefined, copied }, world);
    const floor = Math.max(previous?.floor ?? 0, numbers[0] ?? 0);
    const point = { number, floor, previousMs: previous?.timeMs, keepMs: keepMs ?? null, ...content };
    if (await backup.add(point)) {
      if (hasLostOwner) await backup.writeOwner();
      return { point, ...copied, hasMoved: previous !== undefined && isOfOtherBucket(previous, bucket) };
    }
    world.onProgress(() => `another command has added point ${number}; beginning again`);
  }
}

function expiringBackup({ store }: Backup): Trouble {
  const message = `no point was added, because ${store.description} has lost ${BACKUP_KEY}, its oldest object. Its points may have lost objects too`;
  const remedy = "remove the lifecycle rule that deletes objects there, then run `weir backup create --repair`";
  return nonRetryable("backup-damaged", message, remedy);
}

/**
 * Returns false if a bucket lifecycle rule seems to be deleting objects of the backup. It checks only the oldest objects of the previous
 * restore point, because such a rule removes those first. It also looks in the pages, because old objects may be listed
 * only there.
 */
async function isIntact(
  { source }: Point,
  { cluster: { log }, backup: { store } }: CreateOptions,
  { crc32c }: BackupWorld,
): Promise<boolean> {
  const findOldest = (objects: Iterable<SegmentObject>, rank: (object: SegmentObject) => number): SegmentObject | undefined => {
    let found: SegmentObject | undefined;
    for (const object of objects) {
      if (object.number >= source.nextObjectNumber) continue;
      if (found === undefined || (rank(object) - rank(found) || found.number - object.number) > 0) found = object;
    }
    return found;
  };
  const oldest = findOldest(listReferenced(log.image), () => 0);
  let deepest = findOldest(listReferenced(log.image), depthOf);
  while (deepest?.page !== undefined) {
    const members = await unlessTrouble(readPage(store, crc32c, deepest.key, deepest.page.hash), PAGE_DAMAGED);
    if (members === undefined) return false;
    deepest = findOldest(
      members.map(({ object }) => object),
      () => 0,
    );
  }
  const found = await Promise.all(
    [...new Set([oldest, deepest])].flatMap((object) => (object === undefined ? [] : store.head(object.key))),
  );
  return !found.includes(undefined);
}
