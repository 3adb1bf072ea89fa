/**
 * Constructs the relay. It forwards the requests of clients in this broker's zone to leaders in other zones, and serves the
 * requests that other relays forward.
 */

import { Relay } from "../zones/relay.ts";
import type { ServingParts } from "./parts.ts";
import type { Cluster } from "./wire-cluster.ts";

/** Returns undefined if the broker has no zone, or no other brokers. */
export function wireRelay(parts: ServingParts, cluster: Cluster): Relay | undefined {
  const { config, world, metadata, peers, owned, isShared } = parts;
  if (!isShared || config.rack === undefined) return undefined;
  return new Relay({
    ...world,
    config,
    metadata,
    peers,
    streams: parts.zoneStreams.relay,
    store: parts.clusterStore,
    brokerEpoch: metadata.brokerEpoch,
    topicRules: owned.topicRules,
    isDown: (nodeId) => cluster.admin.isDown(nodeId),
    renewLeaderEpochs: (partitions) => cluster.moves.renew(partitions),
    countWork: (bytes) => cluster.countRelayed(bytes, 1),
  });
}
