/**
 * The node id of a broker that is started without one. It belongs to the broker's WAL from then on.
 *
 * From cluster format 6 on it is above every id that the log has ever registered, so a removed id never names another broker. In older
 * formats, and when an operator has given an id near the end of Kafka's range, it is the lowest free one.
 *
 * Brokers that start at the same moment agree by objects `meta/node/<node id>`. Each is created once, with the id of the WAL that claims it.
 */
import { Trouble } from "../base/trouble.ts";
import { allows } from "../metadata/cluster-format.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { NODE_PREFIX, nodeIdOf, nodeKey } from "../metadata/log/keys.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import { createOrRead } from "../objectstore/create-or-read.ts";
import { listWholeFolder, type ObjectStore } from "../objectstore/object-store.ts";

type NodeIdSource = Pick<ClusterImage, "formatLevel" | "wals">;

/** Node ids are int32. The margin leaves room for claims that were never registered. */
const LAST_RISING_ID = 2 ** 31 - 2 ** 20;
/** Starts that fail before their registration leave claims. After so many, one listing replaces the requests for each. */
const CLAIMS_BEFORE_LISTING = 16;

/** `clusterStore`: scoped to the cluster's folder. Rejects with a Trouble of the store. */
export async function claimNodeId(clusterStore: ObjectStore, log: MetadataLog, walId: string): Promise<number> {
  for (const broker of log.image.brokers()) if (broker.walId === walId) return broker.nodeId;
  for (let nodeId = 1, lost = 0; ; nodeId++) {
    const highest = findHighestNodeId(log.image, log.image.removedNodeId);
    nodeId = Math.max(nodeId, (highest ?? 0) + 1);
    if (log.image.getBroker(nodeId) !== undefined) continue;
    if (await claim(clusterStore, nodeKey(nodeId), walId)) {
      if (highest === undefined) return nodeId;
      // The claim of a removed broker is deleted, so it may have been free only because this image is old.
      await log.readToEnd();
      if (log.image.getBroker(nodeId) === undefined && !wasNodeIdUsed(log.image, log.image.removedNodeId, nodeId)) return nodeId;
    } else if (highest !== undefined && ++lost % CLAIMS_BEFORE_LISTING === 0) {
      const { objects } = await clusterStore.list(NODE_PREFIX, nodeKey(nodeId));
      for (const { key } of objects) if (nodeIdOf(key) === nodeId + 1) nodeId++;
    }
  }
}

/** For an id that has no registration: whether a broker that has been removed may have had it. */
export function wasNodeIdUsed(image: NodeIdSource, removedNodeId: number, nodeId: number): boolean {
  return nodeId <= removedNodeId && findHighestNodeId(image, removedNodeId) !== undefined;
}

/** The keys of claims that protect nothing, because no start chooses their ids again. Rejects with a Trouble of the store. */
export async function* listDeadClaims(clusterStore: ObjectStore, image: ClusterImage): AsyncGenerator<string> {
  for await (const objects of listWholeFolder(clusterStore, NODE_PREFIX)) {
    for (const { key } of objects) {
      const nodeId = nodeIdOf(key);
      if (nodeId !== undefined && image.getBroker(nodeId) === undefined && wasNodeIdUsed(image, image.removedNodeId, nodeId)) yield key;
    }
  }
}

/** Every registration has a WAL. Undefined: ids do not rise in this cluster. */
function findHighestNodeId(image: NodeIdSource, removedNodeId: number): number | undefined {
  if (!allows(image, "sides")) return undefined;
  const highest = [...image.wals()].reduce((most, { nodeId }) => Math.max(most, nodeId), removedNodeId);
  return highest < LAST_RISING_ID ? highest : undefined;
}

async function claim(store: ObjectStore, key: string, walId: string): Promise<boolean> {
  // An existing object may be our own, of an earlier attempt or start.
  return new TextDecoder().decode(await createOrRead(store, key, new TextEncoder().encode(walId))) === walId;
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
