/** Opens a cluster's metadata in the bucket without ever creating a cluster, for the commands that recover a failed broker. */
import { mistake } from "../base/trouble.ts";
import { confirmAskedId } from "../broker/start/asked-id-check.ts";
import { StartRetry } from "../broker/start/start-retry.ts";
import type { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { type OpenedCluster, openClusterMetadata } from "../controller/open-cluster-metadata.ts";
import { findClusterId } from "../metadata/log/cluster-id.ts";
import { checkFromOutside } from "./outside-presence.ts";

/** Each process keeps one retry policy. Once the object store has responded, a later failure is an outage and not a wrong setting. */
const startRetries = new WeakMap<World, StartRetry>();

/**
 * Returns the policy by which this process retries during an outage of the object store. `isStoreKnown` says that a running broker uses the
 * same settings, so they cannot be wrong. Only its value in the first call counts.
 */
export function getStartRetry(world: World, isStoreKnown = false): StartRetry {
  const events = { failing: "recovery.waiting", working: "recovery.resumed" } as const;
  return startRetries.getOrInsertComputed(world, () => new StartRetry({ ...world, isWalClaimed: isStoreKnown, events }));
}

/**
 * Finds the cluster in the bucket, and returns a function that opens its metadata under a node id. `undo` closes the store.
 * It never creates a cluster, and rejects with Trouble "cluster-missing" if there is none.
 * `askedId` is the setting `cluster.id`. If the bucket has recorded another id, the call rejects with Trouble "cluster-id-mismatch".
 */
export async function findCluster(world: World, undo: Undo, askedId?: string): Promise<(nodeId: number) => Promise<OpenedCluster>> {
  const store = undo.add(await world.openObjectStore());
  const startRetry = getStartRetry(world);
  const found = await startRetry.run("reading the cluster's id", () => findClusterId({ ...world, store }));
  if (!found.exists) throw mistake("cluster-missing", `${store.description} holds no cluster`, "check object.store");
  if (askedId !== undefined)
    await startRetry.run("reading the cluster's id", () => confirmAskedId(store, found.clusterId, askedId, world.crc32c));
  // This process may not know the brokers' replaced.object.retention.ms, so it deletes no object that has been rewritten.
  const replacedRetentionMs = Number.POSITIVE_INFINITY;
  const options = { ...world, store, found, allowSeveralBrokers: true, replacedRetentionMs, checkPresence: checkFromOutside(world) };
  return (nodeId) => startRetry.run("opening the metadata log", () => openClusterMetadata({ ...options, nodeId }));
}

/** Returns a promise that rejects when this process is fenced, for example by a restart of the broker. Nobody has to await it. */
export function watchFence(metadata: Pick<BrokerMetadata, "onFenced">): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  promise.catch(() => undefined);
  metadata.onFenced(reject);
  return promise;
}
