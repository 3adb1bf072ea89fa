/**
 * The object `weir.cluster` holds the cluster's id. It is created once and never changes. A broker that finds the object joins that
 * cluster, and a broker that creates it founds a new cluster.
 *
 * A broker may found a cluster only if its WAL is blank, and only under a prefix in which no cluster has left objects. So a lost or
 * mistyped bucket is not mistaken for a new cluster.
 *
 * | offset | bytes | field                  |
 * |--------|-------|------------------------|
 * | 0      | 8     | magic "WEIRCLUS"       |
 * | 8      | 4     | format version, 1      |
 * | 12     | 4     | CRC32C of the rest     |
 * | 16     | 16    | cluster id             |
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { mistake, Trouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { listClusterRemains } from "./cluster-remains.ts";
import { CLUSTER_KEY } from "./keys.ts";
import { beginChecked, openChecked, rereadIfDamaged, sealChecked, troubleOf } from "./log-batch.ts";

export interface FoundClusterId {
  /** The id of the cluster in the bucket. If the bucket has no cluster, this is the random id that a new cluster would get. */
  readonly clusterId: string;
  readonly exists: boolean;
}

export interface FindClusterIdOptions {
  readonly store: ObjectStore;
  readonly random: Random;
  readonly crc32c: Crc32c;
}

export interface ClusterIdOptions extends FindClusterIdOptions {
  /** The cluster id, if the caller has already looked it up in the bucket. Passing it saves one request. */
  readonly found?: FoundClusterId | undefined;
  /**
   * The setting `cluster.id`. It can repair a lost `weir.cluster`, the object that stores the cluster's id. That object is created again if
   * the bucket has the data of a cluster with this id.
   */
  readonly askedId?: string | undefined;
  readonly onRestored?: (clusterId: string) => void;
  /** The id of the cluster that this broker's WAL belongs to, or undefined if the WAL is blank. */
  readonly walClusterId: string | undefined;
}

const MAGIC = "WEIRCLUS";
const VERSION = 1;
const CREATE_ATTEMPTS = 10;

/**
 * Reads the cluster id from the bucket, and creates nothing. Rejects with the object store's Trouble, or with a "metadata-..." Trouble if
 * the object is damaged.
 */
export function findClusterId({ store, random, crc32c }: FindClusterIdOptions): Promise<FoundClusterId> {
  return rereadIfDamaged(async () => {
    const bytes = await store.get(CLUSTER_KEY);
    return bytes === undefined ? { clusterId: randomUuid(random), exists: false } : { clusterId: decode(bytes, crc32c), exists: true };
  });
}

/**
 * Returns the id of the cluster in the bucket, and creates a cluster if there is none. Rejects if the object store fails, or if the bucket
 * does not fit this broker, for example because the broker's WAL belongs to another cluster. The error codes for a bucket that does not fit
 * are "cluster-missing", "cluster-object-missing" and "wal-foreign-cluster".
 */
export async function readOrCreateClusterId(options: ClusterIdOptions): Promise<{ clusterId: string; isNew: boolean }> {
  const { store, crc32c } = options;
  let found = options.found;
  for (let attempt = 1; ; attempt++) {
    found ??= await findClusterId(options);
    const remains = found.exists ? [] : await listClusterRemains(store);
    // The bucket has a cluster's objects, but the object `weir.cluster`, which stores the cluster id, was not found. Another broker may
    // have created the cluster just now, so `weir.cluster` is read again.
    if (remains.length > 0) found = await findClusterId(options);
    if (found.exists) {
      refuseForeign(found.clusterId, options);
      return { clusterId: found.clusterId, isNew: false };
    }
    const clusterId = remains.length > 0 ? chooseRemains(remains, options) : found.clusterId;
    if (remains.length === 0) refuseToFound(options);
    found = undefined;
    try {
      const { outcome } = await store.createOnce(CLUSTER_KEY, encodeClusterId(clusterId, crc32c));
      if (outcome === "created" && remains.length > 0) options.onRestored?.(clusterId);
      if (outcome === "created") return { clusterId, isNew: remains.length === 0 };
    } catch (error) {
      if (!(error instanceof Trouble) || !error.retryable || attempt === CREATE_ATTEMPTS) throw error;
    }
  }
}

/**
 * Returns the error for a bucket prefix that has a cluster's objects, but lacks the object `weir.cluster` that names the cluster. `remains`
 * has the ids of the clusters whose objects were found, and must not be empty.
 */
export function remainsTrouble(store: ObjectStore, remains: readonly string[]): Trouble {
  return mistake(
    "cluster-object-missing",
    `${store.description} has objects of the cluster ${remains.join(" and ")}, but ${CLUSTER_KEY} is gone`,
    `Stop whatever deletes objects there, such as a lifecycle rule, and restore them. If only ${CLUSTER_KEY} is missing, start once with cluster.id=${remains[0]}, which creates it again. For a new cluster, use another prefix or empty this one.`,
  );
}

function chooseRemains(remains: readonly string[], options: ClusterIdOptions): string {
  const { store, askedId } = options;
  if (askedId === undefined || !remains.includes(askedId)) throw remainsTrouble(store, remains);
  refuseForeign(askedId, options);
  return askedId;
}

export function encodeClusterId(clusterId: string, crc32c: Crc32c): Uint8Array {
  const writer = beginChecked(MAGIC, VERSION);
  writer.uuid(clusterId);
  return sealChecked(writer, crc32c);
}

function decode(bytes: Uint8Array, crc32c: Crc32c): string {
  try {
    const reader = openChecked(bytes, MAGIC, VERSION, crc32c);
    const clusterId = reader.uuid();
    reader.expectEnd();
    return clusterId;
  } catch (error) {
    throw troubleOf(error, CLUSTER_KEY);
  }
}

function refuseForeign(clusterId: string, { store, walClusterId }: ClusterIdOptions): void {
  if (walClusterId !== undefined && walClusterId !== clusterId) {
    throw mistake(
      "wal-foreign-cluster",
      `the WAL belongs to cluster ${walClusterId}, and ${store.description} holds cluster ${clusterId}`,
      "Give the WAL of this cluster in wal=..., or the bucket of that one in object.store.",
    );
  }
}

function refuseToFound({ store, walClusterId }: ClusterIdOptions): void {
  if (walClusterId === undefined) return;
  throw mistake(
    "cluster-missing",
    `the WAL belongs to cluster ${walClusterId}, and ${store.description} holds no cluster`,
    "Correct object.store, or restore the bucket; a new cluster is founded only with a blank WAL.",
  );
}
