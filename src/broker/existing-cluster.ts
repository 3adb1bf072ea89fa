/** The cluster in the object store, for processes that act in the name of a broker that does not run (`evacuation.ts`, `abandonment.ts`). */
import { Trouble } from "../base/trouble.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { type OpenedCluster, openClusterMetadata } from "../controller/open-cluster-metadata.ts";
import { findClusterId } from "../metadata/cluster-id.ts";
import type { Undo } from "./undo.ts";
import type { World } from "./world.ts";

/** Opens it as the broker that is asked for. Never makes a cluster: rejects with Trouble "cluster-missing". `undo` closes the store. */
export async function findCluster(world: World, undo: Undo): Promise<(nodeId: number) => Promise<OpenedCluster>> {
  const store = await world.openObjectStore();
  undo.push(() => store.close());
  const found = await findClusterId({ ...world, store });
  if (!found.exists) throw refused("cluster-missing", `${store.description} holds no cluster`, "check object.store");
  // This process may not have the brokers' replaced.object.retention.ms, so it leaves all replaced objects to them.
  const replacedRetentionMs = Number.POSITIVE_INFINITY;
  return (nodeId) => openClusterMetadata({ ...world, store, found, nodeId, allowSeveralBrokers: true, replacedRetentionMs });
}

/** Rejects when the broker itself has started meanwhile, which may be before anybody waits for it. */
export function watchFence(metadata: Pick<BrokerMetadata, "onFenced">): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  promise.catch(() => undefined);
  metadata.onFenced(reject);
  return promise;
}

/** The command is wrong here, and would be at each repetition. */
export function refused(code: string, message: string, remedy?: string): Trouble {
  return new Trouble({ code, message, ...(remedy === undefined ? {} : { remedy }), retryable: false, exitCode: 2 });
}
