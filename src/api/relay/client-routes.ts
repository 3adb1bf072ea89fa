/**
 * Directs a client to the relay in its own availability zone. That is a broker which forwards requests to a leader in another
 * zone. The client is redirected through the leader in Metadata responses, and through the preferred read replica (KIP-392).
 * The leader epoch and the first replica are always the real leader's. A client whose zone has no relay uses the real leader.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { MetadataRequest } from "../../protocol/messages/metadata.ts";
import { findBroker, findEndpoint } from "../answers.ts";
import type { FetchTarget } from "../fetch/fetch-read.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { PartitionReplicas, Replicas } from "../topics/replicas.ts";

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

function findLeaderFor(
  services: Pick<ApiServices, "metadata" | "relay" | "zoneTraffic">,
  context: RequestContext,
  topic: TopicView,
  owner: number,
): number {
  return (services.relay?.routes.getMode(topic) === "all" ? findRelayFor(services, context, owner) : undefined) ?? owner;
}

/**
 * Returns the leader that an error response names (KIP-951), or undefined if that broker is lost. A relay hides moves, so a client's leader
 * epoch is often old. The client would follow the hint from its relay to the lost broker, and wait there for its timeout.
 */
export function findHintedLeader(
  services: Omit<Services, "config">,
  context: RequestContext,
  topic: TopicView,
  owner: number,
): number | undefined {
  const leader = findLeaderFor(services, context, topic, owner);
  if ((services.relay?.routes.getMode(topic) ?? "none") === "none") return leader;
  return services.admin.isDown(leader) || !hasListener(services, context, leader) ? undefined : leader;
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
 * Returns a function that names the client's relay as each partition's leader in a Metadata response, or undefined if the topic is not
 * relayed. The replicas stay the true ones, because tools write them back in reassignments. Only a consumer that would not find its relay
 * otherwise gets it behind them. Metadata requests do not carry `client.rack`, so it gets those of all zones.
 */
export function routeReplicas(
  services: Services,
  context: RequestContext,
  request: MetadataRequest,
  replicas: Replicas,
  topic: TopicView,
): ((usual: PartitionReplicas) => PartitionReplicas) | undefined {
  const routes = services.relay?.routes;
  if (routes === undefined || routes.getMode(topic) === "none") return undefined;
  const isLedByRelay = routes.getMode(topic) === "all" && services.zoneTraffic.clientZones.find(context) !== undefined;
  const needsListing = isLedByRelay ? undefined : findListingRule(context, request, replicas, topic);
  const routed = new Map<readonly number[], Omit<PartitionReplicas, "leaderEpoch">>();
  const route = ({ leaderId: owner, replicaNodes, isrNodes, offlineReplicas }: PartitionReplicas) => {
    const relays = needsListing === undefined ? [] : [...routes.getRelays(owner).values()].filter(needsListing);
    const more = relays.filter((relay) => !replicaNodes.includes(relay) && hasListener(services, context, relay));
    const leaderId = findLeaderFor(services, context, topic, owner);
    return { leaderId, replicaNodes: [...replicaNodes, ...more], isrNodes: [...isrNodes, ...more], offlineReplicas };
  };
  return (usual) =>
    usual.leaderId < 0 ? usual : { ...routed.getOrInsertComputed(usual.replicaNodes, () => route(usual)), leaderEpoch: usual.leaderEpoch };
}

/**
 * Returns a function that says whether this client reads from a relay only if a partition lists it, or undefined if that holds for none.
 *
 * Java's consumer looks in the replicas of the partition itself. For franz-go, any partition will do. Its consumers and tools send the same
 * requests, so it gets only the relays that the whole topic lacks.
 */
function findListingRule(
  context: RequestContext,
  request: MetadataRequest,
  replicas: Replicas,
  topic: TopicView,
): ((relay: number) => boolean) | undefined {
  if (isJavaConsumer(context, request)) return () => true;
  if (context.connection.clientSoftwareName !== "kgo" || /admin/i.test(context.clientId ?? "")) return undefined;
  const listed = new Set<number>();
  for (let partition = 0; partition < topic.partitionCount; partition++) {
    for (const nodeId of replicas.describe(topic, partition).replicaNodes) listed.add(nodeId);
  }
  return (relay) => !listed.has(relay);
}

/**
 * Java's admin client never allows the creation of topics. From version 13 on, it describes topics with another API. A consumer that is
 * taken for an admin client is served by the leader (`ignored-replicas.ts`).
 */
function isJavaConsumer({ connection, clientId, apiVersion }: RequestContext, { allowAutoTopicCreation }: MetadataRequest): boolean {
  if (connection.clientSoftwareName !== "apache-kafka-java") return false;
  return allowAutoTopicCreation || /consumer/i.test(clientId ?? "") || (apiVersion >= 13 && !/admin/i.test(clientId ?? ""));
}

function hasListener({ metadata }: Pick<ApiServices, "metadata">, { connection }: RequestContext, nodeId: number): boolean {
  const broker = findBroker(metadata.image, nodeId);
  return broker !== undefined && findEndpoint(broker, connection.listenerName) !== undefined;
}
