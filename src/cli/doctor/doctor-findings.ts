/** `weir doctor`: vendor-specific bucket settings, such as soft delete. Each kind of object store (`StorePlace`) checks its own. */
import { messageOf } from "../../base/trouble.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { findSideStore } from "../../config/storage-urls.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import { type Check, unknown } from "./doctor-rows.ts";

type PlacesConfig = Pick<Config, "objectStore" | "walRemote" | "zoneBuckets" | "table" | "getStatic">;

/**
 * Checks the vendor-specific settings of all configured buckets, and returns rows for the report of `weir doctor`. A row's name starts with
 * the role of its bucket, such as "WAL bucket ". Rows for the cluster's bucket have no such prefix.
 * If the WAL has a remote replica, the cluster's bucket is checked as a bucket with short-lived objects, because the WAL is written there
 * while its usual replica is unavailable.
 */
export async function checkFindings(
  config: PlacesConfig,
  { brokers, isRelaying }: { readonly brokers: number; readonly isRelaying: boolean },
  world: Pick<World, "clock" | "random" | "crc32c">,
): Promise<readonly Check[]> {
  const { objectStore, walRemote, zoneBuckets } = config;
  const inspect = async (prefix: string, place: StorePlace, hasShortLivedObjects: boolean): Promise<readonly Check[]> => {
    try {
      const findings =
        (await place.inspect?.({ brokers, hasShortLivedObjects, ...(place === config.table.store ? { isForTables: true } : {}) }, world)) ??
        [];
      return findings.map((finding) => ({ ...finding, check: prefix + finding.check }));
    } catch (error) {
      return [unknown(`${prefix}settings of ${place.vendor.service}`, messageOf(error), null)];
    }
  };
  const side = walRemote?.kind === "bucket" ? findSideStore(walRemote.store, objectStore) : objectStore;
  const rows = await Promise.all([
    inspect("", objectStore, walRemote !== undefined || isRelaying),
    side === objectStore ? [] : inspect("WAL bucket ", side, true),
    ...zoneBuckets.map(({ zone, store }) => inspect(`zone bucket ${zone} `, findSideStore(store, objectStore), true)),
    config.getStatic("table.store") ? inspect("table store ", config.table.store, false) : [],
  ]);
  return rows.flat();
}
