/**
 * The node id of a broker that is started without one: the lowest that no broker of the cluster has had. It belongs to the broker's WAL from then on.
 *
 * Brokers that start at the same moment agree by objects `meta/node/<node id>`, created once, each with the id of the WAL that has it.
 */
import { Trouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { nodeKey } from "../metadata/log/keys.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";

const CLAIM_ATTEMPTS = 10;

/** `clusterStore`: scoped to the cluster's folder. Rejects with a Trouble of the store. */
export async function claimNodeId(clusterStore: ObjectStore, image: ClusterImage, walId: string): Promise<number> {
  for (const broker of image.brokers()) if (broker.walId === walId) return broker.nodeId;
  let nodeId = 1;
  while (image.getBroker(nodeId) !== undefined || !(await claim(clusterStore, nodeKey(nodeId), walId))) nodeId++;
  return nodeId;
}

async function claim(store: ObjectStore, key: string, walId: string): Promise<boolean> {
  const bytes = new TextEncoder().encode(walId);
  for (let attempt = 1; ; attempt++) {
    try {
      const { outcome } = await store.createOnce(key, bytes);
      // "exists" may be our own, of an earlier attempt or start.
      return outcome === "created" || new TextDecoder().decode(await store.get(key)) === walId;
    } catch (error) {
      if (!(error instanceof Trouble) || !error.retryable || attempt === CLAIM_ATTEMPTS) throw error;
    }
  }
}

/** A broker that was given this node id by its operator has registered since. */
export function takenTrouble(nodeId: number): Trouble {
  return new Trouble({
    code: "node-id-taken",
    message: `another broker has just registered with node.id=${nodeId}`,
    remedy: "start this broker again: it takes the next free node id",
    retryable: true,
  });
}
