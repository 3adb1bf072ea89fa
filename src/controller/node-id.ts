/**
 * Chooses the node id of a broker that is started without one. The id belongs to the broker's WAL from then on.
 *
 * From cluster format 6 on, the id is above every id that was ever registered, so the id of a removed broker is never reused. The lowest
 * free id is chosen in older formats, and when an operator has assigned an id near the end of Kafka's range.
 *
 * Brokers that start at the same moment *claim* an id by creating the object `meta/node/<node id>` with their WAL's id in it. For example,
 * two brokers both try id 4. One conditional PUT succeeds. The other broker finds a foreign WAL id there, and tries id 5.
 */
import { Trouble } from "../base/trouble.ts";
import { allows } from "../metadata/cluster-format.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { NODE_PREFIX, nodeIdOf, nodeKey } from "../metadata/log/keys.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import { createOrRead } from "../objectstore/create-or-read.ts";
import { listWholeFolder, type ObjectStore } from "../objectstore/object-store.ts";

type NodeIdSource = Pick<ClusterImage, "formatLevel" | "wals">;

/** Automatic node ids stop rising here. Node ids are int32, and the margin leaves room for ids that were reserved and never registered. */
const LAST_RISING_ID = 2 ** 31 - 2 ** 20;
/**
 * A start that fails before it registers leaves its node id reserved. A new broker tries the ids one by one. After it has found this many
 * reserved, it uses one LIST request to skip the reserved ids that follow.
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
      // The object that reserves a node id is deleted when its broker is removed. So the id may have been used before although it could be
      // reserved, and the newest metadata must confirm that it is new.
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
 * Returns the highest node id ever registered. It looks at the WALs, because every registration has one. Returns undefined if this cluster
 * reuses the lowest free id.
 */
function findHighestNodeId(image: NodeIdSource, removedNodeId: number): number | undefined {
  if (!allows(image, "sides")) return undefined;
  const highest = [...image.wals()].reduce((most, { nodeId }) => Math.max(most, nodeId), removedNodeId);
  return highest < LAST_RISING_ID ? highest : undefined;
}

async function claim(store: ObjectStore, key: string, walId: string): Promise<boolean> {
  // The object that reserves the node id may exist already. If it contains this WAL's id, this broker has created it earlier and has the
  // id.
  return new TextDecoder().decode(await createOrRead(store, key, new TextEncoder().encode(walId))) === walId;
}

/** The error for a broker whose automatic node id was registered first by another broker, which had that id from its operator. */
export function takenTrouble(nodeId: number): Trouble {
  return new Trouble({
    code: "node-id-taken",
    message: `another broker has just registered with node.id=${nodeId}`,
    remedy: "start this broker again: it takes the next free node id",
    retryable: true,
  });
}
