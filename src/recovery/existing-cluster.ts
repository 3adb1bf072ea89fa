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

/** One for each process, because a store that has answered once is no mistake in the configuration when it is opened again. */
const startRetries = new WeakMap<World, StartRetry>();

/** How this process waits out an outage of the object store. `isStoreKnown`, at the first call: a running broker has the same settings. */
export function getStartRetry(world: World, isStoreKnown = false): StartRetry {
  const events = { failing: "recovery.waiting", working: "recovery.resumed" } as const;
  return startRetries.getOrInsertComputed(world, () => new StartRetry({ ...world, isWalClaimed: isStoreKnown, events }));
}

/**
 * Opens it as the broker that is asked for. Never makes a cluster: rejects with Trouble "cluster-missing". `undo` closes the store.
 * With `askedId`, the `cluster.id` of the settings, it rejects with Trouble "cluster-id-mismatch" if the bucket has recorded another.
 */
export async function findCluster(world: World, undo: Undo, askedId?: string): Promise<(nodeId: number) => Promise<OpenedCluster>> {
  const store = undo.add(await world.openObjectStore());
  const startRetry = getStartRetry(world);
  const found = await startRetry.run("reading the cluster's id", () => findClusterId({ ...world, store }));
  if (!found.exists) throw mistake("cluster-missing", `${store.description} holds no cluster`, "check object.store");
  if (askedId !== undefined)
    await startRetry.run("reading the cluster's id", () => confirmAskedId(store, found.clusterId, askedId, world.crc32c));
  // This process may not have the brokers' replaced.object.retention.ms, so it leaves all replaced objects to them.
  const replacedRetentionMs = Number.POSITIVE_INFINITY;
  const options = { ...world, store, found, allowSeveralBrokers: true, replacedRetentionMs, checkPresence: checkFromOutside(world) };
  return (nodeId) => startRetry.run("opening the metadata log", () => openClusterMetadata({ ...options, nodeId }));
}

/** Rejects when the broker itself has started meanwhile, which may be before anybody waits for it. */
export function watchFence(metadata: Pick<BrokerMetadata, "onFenced">): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  promise.catch(() => undefined);
  metadata.onFenced(reject);
  return promise;
}
