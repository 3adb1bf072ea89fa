/**
 * Decides which buckets this process accesses only through the AWS SDK, and not with Weir's own HTTP client. The URL option `sdkOnly` says
 * so. Its value in `object.store` is the default for all other buckets.
 *
 * Invariant: the option is never written to the metadata log. So it can differ between brokers and change at any restart. A bucket's stored
 * URL stays the same.
 */
import { addOption, removeOption } from "../base/text/place-options.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import { SDK_ONLY } from "../objectstore/s3/s3-bucket.ts";
import { HEADER_OPTIONS, renderHeaderOptions } from "../objectstore/s3/s3-header-options.ts";
import type { Config, SideBucket } from "./config.ts";

/**
 * Removes the option `sdkOnly` and the options for HTTP headers (`side-headers.ts`) from a bucket's URL, and returns them separately. The
 * metadata log records the URL without them. The second argument is the parsed `url`.
 */
export function toSideBucket(url: string, { sdkOnly, headerOptions }: StorePlace): SideBucket {
  const store = [SDK_ONLY, ...HEADER_OPTIONS].reduce(removeOption, url);
  return { store, ...(sdkOnly === undefined ? {} : { sdkOnly }), ...(headerOptions === undefined ? {} : { headerOptions }) };
}

/** Builds a bucket's URL with all its options, which undoes `toSideBucket`. */
export function renderSideBucket({ store, sdkOnly, headerOptions }: SideBucket): string {
  const url = renderHeaderOptions(headerOptions).reduce(addOption, store);
  return sdkOnly === undefined ? url : addOption(url, `${SDK_ONLY}=${sdkOnly}`);
}

/**
 * Returns whether a bucket for WAL replicas must be accessed only through the AWS SDK. `store` is the bucket's URL, or "" for the cluster's
 * bucket.
 *
 * The URL may come from the metadata log and be missing from this broker's settings, as with the bucket of a failed broker. Then the SDK is
 * used if any configured bucket uses it. The SDK costs only CPU time, whereas Weir's own HTTP client might fail on that bucket and so block
 * a failover.
 */
export function isSideSdkOnly(config: Pick<Config, "objectStore" | "walRemote" | "zoneBuckets">, store: string): boolean {
  const { objectStore, walRemote, zoneBuckets } = config;
  const ofCluster = objectStore.sdkOnly === true;
  if (store === "") return ofCluster;
  const buckets = [...(walRemote?.kind === "bucket" ? [walRemote] : []), ...zoneBuckets];
  const named = buckets.filter((bucket) => bucket.store === store);
  if (named.length > 0) return named.some(({ sdkOnly = ofCluster }) => sdkOnly);
  return ofCluster || buckets.some(({ sdkOnly }) => sdkOnly === true);
}

/**
 * Returns whether the files of Iceberg tables must be accessed only through the AWS SDK. That also applies to locations that an external
 * catalog names.
 */
export function areTablesSdkOnly({ objectStore, table }: Pick<Config, "objectStore" | "table">): boolean {
  return table.store.sdkOnly ?? objectStore.sdkOnly ?? false;
}
