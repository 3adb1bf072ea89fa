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

/**
 * The policy for retrying object store requests, shared within a process. It remembers whether the store has ever responded, because from
 * then on a failure means an outage and not a wrong setting.
 */
const startRetries = new WeakMap<World, StartRetry>();

/**
 * Returns this process's policy for retrying failed object store requests. Pass `isStoreKnown` if a running broker uses the same store
 * settings. An unreachable store then counts as an outage, not as a wrong setting. Only the value in the first call counts.
 */
export function getStartRetry(world: World, isStoreKnown = false): StartRetry {
  const events = { failing: "recovery.waiting", working: "recovery.resumed" } as const;
  return startRetries.getOrInsertComputed(world, () => new StartRetry({ ...world, isWalClaimed: isStoreKnown, events }));
}

/**
 * Finds the cluster in the bucket, and returns a function that opens its metadata for acting as a given broker. It never creates a cluster.
 * Rejects if the bucket has none, or if its id differs from `askedId`, the configured `cluster.id`. Running `undo` closes the object store.
 */
export async function findCluster(world: World, undo: Undo, askedId?: string): Promise<(nodeId: number) => Promise<OpenedCluster>> {
  const store = undo.add(await world.openObjectStore());
  const startRetry = getStartRetry(world);
  const found = await startRetry.run("reading the cluster's id", () => findClusterId({ ...world, store }));
  if (!found.exists) throw mistake("cluster-missing", `${store.description} holds no cluster`, "check object.store");
  if (askedId !== undefined)
    await startRetry.run("reading the cluster's id", () => confirmAskedId(store, found.clusterId, askedId, world.crc32c));
  // Objects that were replaced by rewritten ones must be kept for replaced.object.retention.ms. This process may not know the brokers'
  // value of that setting, so it never deletes such objects.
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
