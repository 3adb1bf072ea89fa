/**
 * Allows only one broker in a cluster, unless the setting `cluster.brokers` says `many`. A second node id would otherwise take partitions
 * that its operator did not mean to share.
 *
 * The broker that registered last holds the cluster. At the end of a clean stop it *signs off*, by registering once more without listeners.
 * Another node id may register only after that, and only if no data becomes unreachable. For example, broker 1 stops cleanly and has a
 * topic. A new broker 2 is still rejected, because it could not serve that topic.
 *
 * The check is made for the very log entry that would hold the registration. So of two brokers that start at once, one is rejected.
 */

import { listSome } from "../base/text/list-some.ts";
import { renderTime } from "../base/text/render-time.ts";
import { Trouble } from "../base/trouble.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { LOG_PREFIX, slotKey } from "../metadata/log/keys.ts";
import { shareMachine } from "../metadata/machines.ts";
import { isEmptyWalNoted } from "../metadata/maps/broker-notes.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { Occupation } from "./changes.ts";

const TOPICS_NAMED = 3;

/**
 * In a cluster that allows only one broker, returns the other broker that prevents `nodeId` from registering, or undefined if there is
 * none. Even a stopped broker prevents it, as long as it has partitions. There are two exceptions, in which `nodeId` takes over those
 * partitions:
 * - The stopped broker is in `formerNeighbours`. It ran on this machine before the setting `brokers` was lowered, and has uploaded its WAL.
 * - The stopped broker ran on the same machine as `nodeId` and has stopped cleanly, even if its WAL is gone.
 */
export function findOccupation(image: ClusterImage, nodeId: number, formerNeighbours: readonly number[] = []): Occupation | undefined {
  const brokers = image.brokers().toSorted((left, right) => right.brokerEpoch - left.brokerEpoch);
  const [newest] = brokers;
  if (newest === undefined || newest.nodeId === nodeId) return undefined;
  if (isRunning(newest)) return { by: newest, topicNames: undefined };
  // In a single-broker cluster whose last broker has stopped, any broker that still has partitions under its node id may register.
  if (listTopics(image, nodeId).length > 0) return undefined;
  const isAdopted = (broker: BrokerState): boolean =>
    formerNeighbours.includes(broker.nodeId) || (isEmptyWalNoted(image, broker) && shareMachine(image, nodeId, broker.nodeId));
  for (const by of brokers.filter((broker) => !isAdopted(broker))) {
    const topicNames = listTopics(image, by.nodeId);
    if (topicNames.length > 0) return { by, topicNames };
  }
  return undefined;
}

function listTopics(image: ClusterImage, nodeId: number): readonly string[] {
  const topics = [...image.topics()];
  return topics.filter(({ partitions }) => partitions.some(({ ownerNodeId }) => ownerNodeId === nodeId)).map(({ name }) => name);
}

/**
 * Builds the error for a broker that may not register, because the cluster allows only one broker and already has another. `clusterStore`
 * must add the cluster's prefix to every object key.
 */
export async function occupiedTrouble({ by, topicNames }: Occupation, nodeId: number, clusterStore: ObjectStore): Promise<Trouble> {
  const { description } = clusterStore;
  const common = { code: "cluster-occupied", retryable: false, exitCode: 2 } as const;
  if (topicNames !== undefined) {
    const topics = listSome(topicNames, TOPICS_NAMED);
    return new Trouble({
      ...common,
      message: `node.id=${nodeId} cannot use object.store ${description}: its topics (${topics}) belong to node.id=${by.nodeId}, and a broker with cluster.brokers=one cannot move them`,
      remedy: `start this broker with node.id=${by.nodeId}, or with a bucket or prefix of its own`,
    });
  }
  const places = by.listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join(",");
  return new Trouble({
    ...common,
    message: `node.id=${nodeId} cannot use object.store ${description}: node.id=${by.nodeId} (${places}) uses it, registered ${await describeTime(clusterStore, by.brokerEpoch)}, and cluster.brokers=one allows one broker per cluster`,
    remedy: `stop the other one and start this one with node.id=${by.nodeId}, or give this broker a bucket or prefix of its own; if node.id=${by.nodeId} is no longer used, start it once with a WAL of its own and stop it cleanly; brokers with cluster.brokers=many share a cluster`,
  });
}

/**
 * Returns text that says when a metadata log entry was written, such as "at <time>", from the modification time of its object. If that
 * object has been deleted, the text is "before <time of the oldest remaining entry>".
 */
async function describeTime(clusterStore: ObjectStore, slot: number): Promise<string> {
  const written = await clusterStore.head(slotKey(slot));
  if (written !== undefined) return `at ${renderTime(written.lastModifiedMs, "ms")}`;
  const [oldest] = (await clusterStore.list(LOG_PREFIX)).objects;
  return oldest === undefined ? `in slot ${slot}` : `before ${renderTime(oldest.lastModifiedMs, "ms")}`;
}
