/** Opens a cluster's metadata in the bucket without ever creating a cluster, for the commands that recover a failed broker. */
import { mistake } from "../base/trouble.ts";
import { confirmAskedId } from "../broker/start/asked-id-check.ts";
import { checkFromOutside } from "../broker/start/outside-presence.ts";
import { StartRetry } from "../broker/start/start-retry.ts";
import type { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { type OpenedCluster, openClusterMetadata } from "../controller/open-cluster-metadata.ts";
import { findClusterId } from "../metadata/log/cluster-id.ts";

/**
 * Each process's policy for retrying object store requests. The policy remembers whether the store has ever responded. Once it has, a
 * failure means an outage and not a wrong setting.
 */
const startRetries = new WeakMap<World, StartRetry>();

/**
 * Returns this process's policy for retrying failed object store requests. Set `isStoreKnown` if a running broker uses the same store
 * settings, so that they are known to work. An unreachable store then counts as an outage, not as a misconfiguration. The policy is created
 * once, so later calls ignore `isStoreKnown`.
 */
export function getStartRetry(world: World, isStoreKnown = false): StartRetry {
  const events = { failing: "recovery.waiting", working: "recovery.resumed" } as const;
  return startRetries.getOrInsertComputed(world, () => new StartRetry({ ...world, isWalClaimed: isStoreKnown, events }));
}

/**
 * Finds the existing cluster in the bucket. Returns a function that opens the cluster's metadata log under a given broker's node id, so
 * that a recovery command can make changes in that broker's name. Rejects if the bucket has no cluster, or if the cluster's id differs from
 * `askedId`, the configured `cluster.id`. The object store stays open until the caller runs `undo`, its list of cleanup steps.
 */
export async function findCluster(world: World, undo: Undo, askedId?: string): Promise<(nodeId: number) => Promise<OpenedCluster>> {
  const store = undo.add(await world.openObjectStore());
  const startRetry = getStartRetry(world);
  const found = await startRetry.run("reading the cluster's id", () => findClusterId({ ...world, store }));
  if (!found.exists) throw mistake("cluster-missing", `${store.description} holds no cluster`, "check object.store");
  if (askedId !== undefined)
    await startRetry.run("reading the cluster's id", () => confirmAskedId(store, found.clusterId, askedId, world.crc32c));
  // After merging or compaction has rewritten an object, the old one must stay in the bucket for replaced.object.retention.ms. A recovery
  // command may not know the brokers' value of that setting, so it never deletes such old objects.
  const replacedRetentionMs = Number.POSITIVE_INFINITY;
  const options = { ...world, store, found, allowSeveralBrokers: true, replacedRetentionMs, checkPresence: checkFromOutside(world) };
  return (nodeId) => startRetry.run("opening the metadata log", () => openClusterMetadata({ ...options, nodeId }));
}

/**
 * A recovery command changes the metadata on behalf of a failed broker. The returned promise rejects when the command loses that right, for
 * example because the broker has started again. It causes no unhandled rejection if nobody awaits it.
 */
export function watchFence(metadata: Pick<BrokerMetadata, "onFenced">): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  promise.catch(() => undefined);
  metadata.onFenced(reject);
  return promise;
}
