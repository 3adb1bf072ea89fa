/**
 * Ties a backup to the bucket of its cluster (docs/decisions/0063-a-backup-belongs-to-one-bucket.md). A copy of that bucket has the same
 * cluster id and the same history, so it could pass for the cluster and add restore points to its backup. Only the bucket's location tells
 * the two apart.
 */
import { escapeControls, mistake } from "../base/trouble.ts";
import { CLUSTER_KEY } from "../metadata/log/keys.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { Point, SourceBucket } from "./point-format.ts";

/** Identifies the cluster's bucket by its names and the time at which `weir.cluster` was written. Rejects with the object store's error. */
export async function readSourceBucket(bucket: ObjectStore, names: SourceBucket["names"]): Promise<SourceBucket> {
  const lastModifiedMs = (await bucket.head(CLUSTER_KEY))?.lastModifiedMs ?? 0;
  return { names, foundedSeconds: Math.floor(lastModifiedMs / 1_000) };
}

/**
 * Returns whether the restore point was made from a different bucket than `bucket`. Points of earlier releases do not record their bucket,
 * and match any.
 */
export function isOfOtherBucket({ source: { bucket: former } }: Point, bucket: SourceBucket): boolean {
  return former !== undefined && !(sharesName(former, bucket) && sharesTime(former, bucket));
}

/**
 * Throws an error with the code "backup-other-bucket" if the previous point was made from another bucket. The operator can confirm that the
 * cluster has moved by passing that point's number as `movedAfter`.
 */
export function refuseOtherBucket(previous: Point, bucket: SourceBucket, movedAfter: number | undefined): void {
  if (!isOfOtherBucket(previous, bucket) || movedAfter === previous.number) return;
  const former = previous.source.bucket!;
  const difference = sharesName(former, bucket)
    ? `has that name, but its ${CLUSTER_KEY} was written at another time`
    : `is ${bucket.names[0]}`;
  const message = `no point was added, because point ${previous.number} is of the cluster in ${escapeControls(former.names[0])}, and object.store ${difference}`;
  const remedy = `give a copy of the cluster a backup URL of its own. Only if the cluster has moved for good, run the command once with --moved-after ${previous.number}`;
  throw mistake("backup-other-bucket", message, remedy);
}

function sharesName(left: SourceBucket, right: SourceBucket): boolean {
  return left.names.some((name) => right.names.includes(name));
}

function sharesTime({ foundedSeconds: left }: SourceBucket, { foundedSeconds: right }: SourceBucket): boolean {
  return left === right || left === 0 || right === 0;
}
