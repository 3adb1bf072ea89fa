/** Derives from `wal` and `zone.buckets` which buckets this broker's WAL uses, and how often it writes to them. */

import type { WantedBucket } from "../../cluster/sides/bucket-preference.ts";
import type { Config } from "../../config/config.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import { usesZoneBuckets } from "../../config/wal-kinds.ts";
import { getExpressIntervalMs, listSideBuckets, ZONE_BUCKET_TIMING } from "../../config/zones/zone-buckets.ts";
import type { SideTiming } from "../../storage/wal/sides/bucket-side.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";

/**
 * The minimum interval between WAL writes while they go to the cluster's bucket because a zone bucket is unavailable. It is the default of
 * `wal.s3.interval.ms`. Writing to the cluster's bucket as often as to a zone bucket would cost ten times as much.
 */
const STAND_IN_INTERVAL_MS = 50;

type BucketsConfig = Pick<Config, "walRemote" | "zoneBuckets" | "rack">;

/** Lists the buckets for the WAL's replica, in order of preference. */
export function listWantedBuckets({ walRemote, zoneBuckets, rack }: BucketsConfig): readonly WantedBucket[] {
  if (walRemote?.kind === "bucket") return [{ store: walRemote.store, name: "the configured bucket" }];
  if (!usesZoneBuckets({ walRemote, zoneBuckets })) return [];
  return listSideBuckets(zoneBuckets, rack).map(({ zone, store }) => ({ store, name: `the bucket of zone ${zone}` }));
}

/** Lists the WAL's buckets other than the cluster's own. */
export function listOtherBuckets(config: BucketsConfig): readonly string[] {
  return listWantedBuckets(config)
    .map(({ store }) => store)
    .filter((store) => store !== CLUSTER_STORE);
}

/**
 * Lists the buckets from which the WAL replicas of departed brokers are deleted, apart from the cluster's main bucket. It includes all of
 * `zone.buckets`. Even if this broker's WAL does not use them, another broker's WAL may have used them.
 */
export function listSweptBuckets(config: BucketsConfig): readonly string[] {
  return [...new Set([...config.zoneBuckets.map(({ store }) => store), ...listOtherBuckets(config)])];
}

/**
 * Returns a bucket's currently configured URL if its options, such as the endpoint, differ from those in `logged`, its URL in the metadata
 * log. Returns undefined if the URL is unchanged, or if the bucket is not configured.
 */
export function tryFindNewAddress(config: BucketsConfig, logged: string): string | undefined {
  const stores = listSweptBuckets(config);
  if (logged === CLUSTER_STORE || stores.includes(logged)) return undefined;
  const getName = (store: string): string => parseObjectStore(store, "wal").name;
  return stores.find((store) => getName(store) === getName(logged));
}

/** Returns a message that says why the WAL has no zone bucket to use. */
export function explainNoBucket({ rack, zoneBuckets }: Config): string {
  if (zoneBuckets.length === 0) return "zone.buckets is not set";
  return rack === undefined || rack === ""
    ? "broker.rack is not set, so any bucket of zone.buckets may be in this broker's zone, and would be lost with it"
    : `the only bucket of zone.buckets is in this broker's zone ${rack}, and would be lost with it`;
}

export function chooseTiming(config: Config, store: string): SideTiming {
  const intervalMs = config.getNumber("wal.s3.interval.ms");
  if (!usesZoneBuckets(config)) return { intervalMs };
  if (store === CLUSTER_STORE) return { intervalMs: Math.max(intervalMs, STAND_IN_INTERVAL_MS) };
  return { ...ZONE_BUCKET_TIMING, intervalMs: getExpressIntervalMs(config), keepsRate: true };
}
