/** Checks `table.store`, the location of Iceberg tables. Readers can access all of it, so it must hold no other data of Weir. */
import { resolve } from "node:path";
import { splitOptions } from "../../base/text/place-options.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { Config } from "../config.ts";
import { parseObjectStore } from "../storage-urls.ts";
import { badValue } from "../values.ts";

export type OtherPlaces = Pick<Config, "get" | "objectStore" | "wal" | "walRemote" | "zoneBuckets">;

/**
 * Matches a path that begins with a cluster's folder in the object store. That folder is named after the cluster id, which has 22
 * characters.
 */
const IN_CLUSTER_FOLDER = /^[\w-]{22}\//;

/** Returns the default of `table.store`, which is the folder `tables` below `object.store`, with the same URL options. */
export function deriveTableStore(objectStore: string): string {
  if (objectStore === "memory:") return objectStore;
  const { path } = splitOptions(objectStore);
  return `${path.replace(/\/+$/, "")}/tables${objectStore.slice(path.length)}`;
}

/**
 * Parses an explicit value of `table.store`. Throws Trouble "config-bad-value" if it is invalid, or overlaps with a location of Weir's
 * other data.
 */
export function parseTableStore(text: string, source: string, others: OtherPlaces): StorePlace {
  const fail = (expected: string) => badValue("table.store", text, expected, source);
  const store = parseObjectStore(text, source, "table.store");
  if (store.keptIn === "memory") {
    if (others.objectStore.keptIn === "memory") return store;
    throw fail("a bucket or a directory, because the cluster would outlive its tables");
  }
  if (store.unfitForCluster !== undefined) throw fail("a general purpose bucket, because Weir lists a table's files in their order");
  const own = toFolder(text);
  const example = deriveTableStore(others.get("object.store"));
  for (const [key, other] of listPlaces(others)) {
    const folder = toFolder(other);
    const isInCluster = own.startsWith(folder) && IN_CLUSTER_FOLDER.test(own.slice(folder.length));
    if (isInCluster) throw fail(`outside the cluster's folder in ${key}, where Weir deletes what it does not know, such as ${example}`);
    if (folder.startsWith(own))
      throw fail(`a folder without ${key} in it, because readers of tables may read all of it, such as ${example}`);
  }
  return store;
}

function listPlaces(config: OtherPlaces): readonly (readonly [key: string, place: string])[] {
  const { wal, walRemote, zoneBuckets } = config;
  return [
    ["object.store", config.get("object.store")],
    ...(wal.kind === "file" ? [["wal", `file:${wal.path}`] as const] : []),
    ...(walRemote?.kind === "bucket" && walRemote.store !== "" ? [["wal", walRemote.store] as const] : []),
    ...zoneBuckets.map(({ store }) => ["zone.buckets", store] as const),
  ];
}

/**
 * Returns a storage location in a canonical form with a trailing slash, so that `startsWith` tells whether one location contains another.
 */
function toFolder(place: string): string {
  const { path } = splitOptions(place.trim());
  if (!/^\w+:\/\//.test(path) || path.startsWith("file:")) {
    return ` ${path.startsWith("file:") ? resolve(path.slice("file:".length)) : path}`.replace(/\/*$/, "/");
  }
  const { server = "", uri } = parseObjectStore(place, "table.store");
  return `${server} ${uri}`.replace(/\/*$/, "/");
}
