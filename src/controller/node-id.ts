/**
 * Chooses the node id of a broker that is started without one. The id belongs to the broker's WAL from then on.
 *
 * The id is above every id that was ever registered, so the id of a removed broker is never reused. The lowest free id is chosen only when
 * an operator has assigned an id near the end of Kafka's range.
 *
 * Brokers that start at the same moment *claim* an id by creating the object `meta/node/<node id>` with their WAL's id in it. For example,
 * two brokers both try id 4. One conditional PUT succeeds. The other broker finds a foreign WAL id there, and tries id 5.
 */
import { Trouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { NODE_PREFIX, nodeIdOf, nodeKey } from "../metadata/log/keys.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import { createOrRead } from "../objectstore/create-or-read.ts";
import { listWholeFolder, type ObjectStore } from "../objectstore/object-store.ts";

type NodeIdSource = Pick<ClusterImage, "wals">;

/**
 * A new broker's automatic node id is normally above every earlier id. Once the ids reach this value, the lowest free id is chosen instead.
 * The value is below the int32 maximum, to leave room for ids that starting brokers have reserved but never registered.
 */
const LAST_RISING_ID = 2 ** 31 - 2 ** 20;
/**
 * A new broker reserves a node id by creating an object for it in the bucket, and tries the ids one by one. Brokers that crashed before
 * they registered leave such objects behind. Each time this many ids turn out to be taken, the broker sends one LIST request to skip the
 * remaining taken ids.
 */
const CLAIMS_BEFORE_LISTING = 16;

/**
 * Returns the node id for this WAL, and reserves a new one if it has none. `clusterStore` is scoped to the cluster's prefix. Rejects if the
 * object store fails.
 */
export async function claimNodeId(clusterStore: ObjectStore, log: MetadataLog, walId: string): Promise<number> {
  for (const broker of log.image.brokers()) if (broker.walId === walId) return broker.nodeId;
  for (let nodeId = 1, lost = 0; ; nodeId++) {
    const highest = findHighestNodeId(log.image, log.image.removedNodeId);
    nodeId = Math.max(nodeId, (highest ?? 0) + 1);
    if (log.image.getBroker(nodeId) !== undefined) continue;
    if (await claim(clusterStore, nodeKey(nodeId), walId)) {
      if (highest === undefined) return nodeId;
      // This broker has just reserved the node id by creating an object in the bucket. That does not prove that the id was never used,
      // because the object is deleted when a broker is removed. So the newest metadata is read to confirm it.
      await log.readToEnd();
      if (log.image.getBroker(nodeId) === undefined && !wasNodeIdUsed(log.image, log.image.removedNodeId, nodeId)) return nodeId;
    } else if (highest !== undefined && ++lost % CLAIMS_BEFORE_LISTING === 0) {
      const { objects } = await clusterStore.list(NODE_PREFIX, nodeKey(nodeId));
      for (const { key } of objects) if (nodeIdOf(key) === nodeId + 1) nodeId++;
    }
  }
}

/** Whether a node id that is not registered now may have belonged to a broker that was removed. */
export function wasNodeIdUsed(image: NodeIdSource, removedNodeId: number, nodeId: number): boolean {
  return nodeId <= removedNodeId && findHighestNodeId(image, removedNodeId) !== undefined;
}

/**
 * A broker reserves its automatic node id by creating an object. This yields the keys of such objects that can be deleted, because no
 * broker will choose their ids again. Rejects if the object store fails.
 */
export async function* listDeadClaims(clusterStore: ObjectStore, image: ClusterImage): AsyncGenerator<string> {
  for await (const objects of listWholeFolder(clusterStore, NODE_PREFIX)) {
    for (const { key } of objects) {
      const nodeId = nodeIdOf(key);
      if (nodeId !== undefined && image.getBroker(nodeId) === undefined && wasNodeIdUsed(image, image.removedNodeId, nodeId)) yield key;
    }
  }
}

/**
 * Returns the highest node id that was ever registered. It is found from the WALs in the metadata, since every registered broker has one,
 * and from `removedNodeId`, the highest id of a removed broker. Returns undefined if this cluster gives new brokers the lowest free id.
 */
function findHighestNodeId(image: NodeIdSource, removedNodeId: number): number | undefined {
  const highest = [...image.wals()].reduce((most, { nodeId }) => Math.max(most, nodeId), removedNodeId);
  return highest < LAST_RISING_ID ? highest : undefined;
}

async function claim(store: ObjectStore, key: string, walId: string): Promise<boolean> {
  // A node id is reserved by creating an object that contains the id of the broker's WAL. If the object already exists with this broker's
  // WAL id, an earlier attempt of this broker created it, and the reservation counts as successful.
  return new TextDecoder().decode(await createOrRead(store, key, new TextEncoder().encode(walId))) === walId;
}

/**
 * The error for a broker that chose a free node id automatically, but lost it before it could register. Another broker, which was
 * configured with that same `node.id`, registered first.
 */
export function takenTrouble(nodeId: number): Trouble {
  return new Trouble({
    code: "node-id-taken",
    message: `another broker has just registered with node.id=${nodeId}`,
    remedy: "start this broker again: it takes the next free node id",
    retryable: true,
  });
}
