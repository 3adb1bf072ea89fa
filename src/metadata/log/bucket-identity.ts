/**
 * Tells a cluster's bucket from a copy of it (docs/decisions/0063-a-backup-belongs-to-one-bucket.md). A copy has the same cluster id and
 * the same history. Only its location and the time of its objects differ. Backups and cluster links store the identity as JSON.
 */
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { CLUSTER_KEY } from "./keys.ts";

export interface BucketIdentity {
  /**
   * The names by which the bucket is known. Messages show the first. The names leave out endpoints and URL options, because the same bucket
   * could be spelled with many different ones.
   */
  readonly names: readonly [string, ...string[]];
  /**
   * When the cluster's marker object `weir.cluster` was written to this bucket, by the store's clock. It is 0 if the store does not report
   * it.
   */
  readonly foundedSeconds: number;
}

/** Rejects with the object store's error. */
export async function readBucketIdentity(bucket: ObjectStore, names: BucketIdentity["names"]): Promise<BucketIdentity> {
  const lastModifiedMs = (await bucket.head(CLUSTER_KEY))?.lastModifiedMs ?? 0;
  return { names, foundedSeconds: Math.floor(lastModifiedMs / 1_000) };
}

/** Returns how `bucket` differs from `former`, as the end of a sentence about `object.store`. Returns undefined if they are the same. */
export function findBucketDifference(former: BucketIdentity, bucket: BucketIdentity): string | undefined {
  if (!former.names.some((name) => bucket.names.includes(name))) return `is ${bucket.names[0]}`;
  const [left, right] = [former.foundedSeconds, bucket.foundedSeconds];
  return left === right || left === 0 || right === 0 ? undefined : `has that name, but its ${CLUSTER_KEY} was written at another time`;
}
