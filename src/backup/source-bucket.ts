/**
 * Ties a backup to the bucket of its cluster (docs/decisions/0063-a-backup-belongs-to-one-bucket.md). A copy of that bucket has the same
 * cluster id and the same history, so it could pass for the cluster and add restore points to its backup. Only the bucket's location tells
 * the two apart.
 */
import { escapeControls, mistake } from "../base/trouble.ts";
import { type BucketIdentity, findBucketDifference } from "../metadata/log/bucket-identity.ts";
import type { Point } from "./point-format.ts";

/**
 * Returns whether the restore point was made from a different bucket than `bucket`. Points of earlier releases do not record their bucket,
 * and match any.
 */
export function isOfOtherBucket({ source: { bucket: former } }: Point, bucket: BucketIdentity): boolean {
  return former !== undefined && findBucketDifference(former, bucket) !== undefined;
}

/**
 * Throws an error with the code "backup-other-bucket" if the previous point was made from another bucket. The operator can confirm that the
 * cluster has moved by passing that point's number as `movedAfter`.
 */
export function refuseOtherBucket(previous: Point, bucket: BucketIdentity, movedAfter: number | undefined): void {
  if (!isOfOtherBucket(previous, bucket) || movedAfter === previous.number) return;
  const former = previous.source.bucket!;
  const difference = findBucketDifference(former, bucket);
  const message = `no point was added, because point ${previous.number} is of the cluster in ${escapeControls(former.names[0])}, and object.store ${difference}`;
  const remedy = `give a copy of the cluster a backup URL of its own. Only if the cluster has moved for good, run the command once with --moved-after ${previous.number}`;
  throw mistake("backup-other-bucket", message, remedy);
}
