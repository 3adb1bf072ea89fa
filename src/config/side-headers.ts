/**
 * Chooses the extra HTTP headers, such as those for server-side encryption, that this process sends to a bucket of WAL replicas
 * (`objectstore/s3/s3-header-options.ts`). They come from options in the bucket's URL.
 *
 * Invariant: these options are never written to the metadata log. So a bucket's stored URL stays the same when they change. Also, if a
 * bucket policy starts to demand a header, a failover can still fence the replicas that were created before.
 */
import { addOption } from "../base/text/place-options.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import { isDirectoryBucket } from "../objectstore/s3/s3-bucket.ts";
import { type HeaderOptions, renderHeaderOptions } from "../objectstore/s3/s3-header-options.ts";
import type { Config } from "./config.ts";
import { parseObjectStore } from "./storage-urls.ts";

type BucketsConfig = Pick<Config, "objectStore" | "walRemote" | "zoneBuckets">;

/**
 * Adds this process's URL options for extra headers, such as `sse`, to a bucket URL from the metadata log. Only s3:// URLs change. So "",
 * which stands for the cluster's bucket, is returned as it is.
 */
export function addSideHeaders(config: BucketsConfig, store: string): string {
  return store.startsWith("s3://") ? renderHeaderOptions(findOptions(config, store)).reduce(addOption, store) : store;
}

function findOptions({ objectStore, walRemote, zoneBuckets }: BucketsConfig, store: string): HeaderOptions | undefined {
  const sides = [...(walRemote?.kind === "bucket" && walRemote.store !== "" ? [walRemote] : []), ...zoneBuckets];
  const named = sides.find((side) => side.store === store);
  if (named !== undefined) return named.headerOptions;
  // The bucket's URL is not in this broker's settings, so it belongs to another broker or to an earlier configuration. A failover must
  // still write to that bucket. Use the header options of the most similar configured bucket.
  const wanted = parseObjectStore(store, "wal");
  const places = [...sides.map((side) => ({ ...parseObjectStore(side.store, "wal"), headerOptions: side.headerOptions })), objectStore];
  const same = places.find((place) => place.uri.startsWith("s3://") && getBucket(place) === getBucket(wanted));
  if (same !== undefined) return same.headerOptions;
  // Borrow the options of another bucket only if it is on the same server and in the same region, because a KMS key works only in its
  // region. Directory buckets are excluded, because each accepts only its own key. `expectedBucketOwner` is dropped, because the owner may
  // differ.
  const isAlike = (place: StorePlace): boolean =>
    !isDirectoryBucket(getBucket(place)) && place.server === wanted.server && place.access["s3.region"] === wanted.access["s3.region"];
  if (!isAlike(wanted)) return undefined;
  const { expectedBucketOwner: _, ...lent } = places.find((place) => place.uri.startsWith("s3://") && isAlike(place))?.headerOptions ?? {};
  return lent;
}

const getBucket = ({ uri }: StorePlace): string => uri.split("/")[2] ?? "";
