/**
 * Directs a client to the relay in its own availability zone. That is a broker which forwards requests to a leader in another
 * zone. The client is redirected through the leader and replicas in Metadata responses, and through the preferred read replica (KIP-392).
 * The leader epoch is always the real leader's. A client whose zone has no relay uses the real leader.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { findBroker, findEndpoint } from "../answers.ts";
import type { FetchTarget } from "../fetch/fetch-read.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { PartitionReplicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "config" | "metadata" | "relay" | "zoneTraffic">;

/**
 * Returns the node id of the broker in the client's zone that forwards requests to the leader `owner`. Returns undefined if the client
 * should use the leader directly. `rack` is the rack id of a Fetch request.
 */
export function findRelayFor(
  services: Pick<ApiServices, "metadata" | "relay" | "zoneTraffic">,
  context: RequestContext,
  owner: number,
  rack?: string,
): number | undefined {
  const zone = services.zoneTraffic.clientZones.find(context, rack);
  const relay = zone === undefined ? undefined : services.relay?.routes.getRelays(owner).get(zone);
  return relay !== undefined && hasListener(services, context, relay) ? relay : undefined;
}

export function findLeaderFor(
  services: Pick<ApiServices, "metadata" | "relay" | "zoneTraffic">,
  context: RequestContext,
  topic: TopicView,
  owner: number,
): number {
  return (services.relay?.routes.getMode(topic) === "all" ? findRelayFor(services, context, owner) : undefined) ?? owner;
}

/**
 * Sends a consumer back to the partition's leader, by returning the leader's node id as the preferred read replica. This is for a broker
 * that may have been the consumer's read replica as a relay, but now neither leads nor relays the partition. In all other cases it
 * returns undefined. An error would not work, because franz-go and KafkaJS stay with a read replica that returns NOT_LEADER_OR_FOLLOWER.
 */
export function findWayBack(services: Services, context: RequestContext, topic: TopicView, target: FetchTarget): number | undefined {
  const view = services.metadata.image.getPartition(topic.topicId, target.partition);
  if (services.relay?.routes.wasRelayed(topic) !== true || view === undefined) return undefined;
  const { ownerNodeId: owner, leaderEpoch } = view;
  const isLeaderKnown = findLeaderFor(services, context, topic, owner) === owner && [-1, leaderEpoch].includes(target.currentLeaderEpoch);
  return isLeaderKnown && owner !== services.config.nodeId && !services.admin.isDown(owner) && hasListener(services, context, owner)
    ? owner
    : undefined;
}

/**
 * Returns a function that adds the relays to each partition's replicas in a Metadata response, or undefined if the topic is
 * not relayed. The relays of all zones are listed as in sync, even beyond the replication factor. That is because Metadata requests do not
 * carry `client.rack`, and Java reads only from a listed replica.
 */
export function routeReplicas(
  services: Services,
  context: RequestContext,
  topic: TopicView,
): ((usual: PartitionReplicas) => PartitionReplicas) | undefined {
  const routes = services.relay?.routes;
  if (routes === undefined || routes.getMode(topic) === "none") return undefined;
  const routed = new Map<readonly number[], Pick<PartitionReplicas, "replicaNodes" | "isrNodes" | "offlineReplicas">>();
  const route = (usual: PartitionReplicas) => {
    const owner = usual.leaderId;
    const relays = [...routes.getRelays(owner).values()].filter((relay) => hasListener(services, context, relay));
    const first = [...new Set([findLeaderFor(services, context, topic, owner), owner, ...relays])];
    const replicaNodes = [...new Set([...first, ...usual.replicaNodes])].slice(0, Math.max(first.length, usual.replicaNodes.length));
    const isOffline = (nodeId: number): boolean => usual.offlineReplicas.includes(nodeId) && !first.includes(nodeId);
    return { replicaNodes, isrNodes: replicaNodes.filter((nodeId) => !isOffline(nodeId)), offlineReplicas: replicaNodes.filter(isOffline) };
  };
  return (usual) => {
    if (usual.leaderId < 0) return usual;
    const { replicaNodes, isrNodes, offlineReplicas } = routed.getOrInsertComputed(usual.replicaNodes, () => route(usual));
    return { leaderId: replicaNodes[0]!, leaderEpoch: usual.leaderEpoch, replicaNodes, isrNodes, offlineReplicas };
  };
}

function hasListener({ metadata }: Pick<ApiServices, "metadata">, { connection }: RequestContext, nodeId: number): boolean {
  const broker = findBroker(metadata.image, nodeId);
  return broker !== undefined && findEndpoint(broker, connection.listenerName) !== undefined;
}
