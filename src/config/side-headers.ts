/**
 * Which headers this process sends to a bucket of WAL replicas (`objectstore/s3/s3-header-options.ts`).
 *
 * Invariant: these options never enter the metadata log. So a bucket keeps its address when they change, an earlier release can parse every
 * stored URL, and a replica that was created before a policy demanded a header can still be sealed.
 */
import { addOption } from "../base/text/place-options.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import { isDirectoryBucket } from "../objectstore/s3/s3-bucket.ts";
import { type HeaderOptions, renderHeaderOptions } from "../objectstore/s3/s3-header-options.ts";
import type { Config } from "./config.ts";
import { parseObjectStore } from "./storage-urls.ts";

type BucketsConfig = Pick<Config, "objectStore" | "walRemote" | "zoneBuckets">;

/** Adds this process's header options to `store`, which is a URL as the metadata log records it. "" stays "". */
export function addSideHeaders(config: BucketsConfig, store: string): string {
  return store.startsWith("s3://") ? renderHeaderOptions(findOptions(config, store)).reduce(addOption, store) : store;
}

function findOptions({ objectStore, walRemote, zoneBuckets }: BucketsConfig, store: string): HeaderOptions | undefined {
  const sides = [...(walRemote?.kind === "bucket" && walRemote.store !== "" ? [walRemote] : []), ...zoneBuckets];
  const named = sides.find((side) => side.store === store);
  if (named !== undefined) return named.headerOptions;
  // The URL is another broker's, or a former one. A takeover must write to it, so the closest configured bucket lends its options.
  const wanted = parseObjectStore(store, "wal");
  const places = [...sides.map((side) => ({ ...parseObjectStore(side.store, "wal"), headerOptions: side.headerOptions })), objectStore];
  const same = places.find((place) => place.uri.startsWith("s3://") && getBucket(place) === getBucket(wanted));
  if (same !== undefined) return same.headerOptions;
  // A directory bucket takes only its own key, and a KMS key works only in its region. The bucket may also have another owner.
  const isAlike = (place: StorePlace): boolean =>
    !isDirectoryBucket(getBucket(place)) && place.server === wanted.server && place.access["s3.region"] === wanted.access["s3.region"];
  if (!isAlike(wanted)) return undefined;
  const { expectedBucketOwner: _, ...lent } = places.find((place) => place.uri.startsWith("s3://") && isAlike(place))?.headerOptions ?? {};
  return lent;
}

const getBucket = ({ uri }: StorePlace): string => uri.split("/")[2] ?? "";
