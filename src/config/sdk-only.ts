/**
 * Decides which buckets this process accesses only through the AWS SDK, and not with Weir's own HTTP client. The URL option `sdkOnly` says
 * so. Its value in `object.store` is the default for all other buckets.
 *
 * Invariant: the option is never written to the metadata log. So it can differ between brokers and change at any restart. A bucket's stored
 * URL stays the same, and an earlier release can parse it.
 */
import { addOption, removeOption } from "../base/text/place-options.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import { SDK_ONLY } from "../objectstore/s3/s3-bucket.ts";
import { HEADER_OPTIONS, renderHeaderOptions } from "../objectstore/s3/s3-header-options.ts";
import type { Config, SideBucket } from "./config.ts";

/**
 * Splits `sdkOnly` and the header options (`side-headers.ts`) off a bucket's URL, so that the metadata log can record the URL without them.
 * `place` is the parsed `url`.
 */
export function toSideBucket(url: string, { sdkOnly, headerOptions }: StorePlace): SideBucket {
  const store = [SDK_ONLY, ...HEADER_OPTIONS].reduce(removeOption, url);
  return { store, ...(sdkOnly === undefined ? {} : { sdkOnly }), ...(headerOptions === undefined ? {} : { headerOptions }) };
}

/** The inverse of `toSideBucket`. */
export function renderSideBucket({ store, sdkOnly, headerOptions }: SideBucket): string {
  const url = renderHeaderOptions(headerOptions).reduce(addOption, store);
  return sdkOnly === undefined ? url : addOption(url, `${SDK_ONLY}=${sdkOnly}`);
}

/**
 * Returns whether a bucket for WAL replicas must be accessed only through the AWS SDK. `store` is its URL, or "" for the cluster's bucket.
 * It may come from the metadata log, such as the bucket of a failed broker. If the settings do not name it, the SDK is used if any
 * configured bucket uses it. That costs only CPU time, whereas Weir's own client might not work there and would stop a failover.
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
