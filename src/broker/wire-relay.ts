/** Constructs the relay. It copies the bytes of this zone's clients to brokers in other zones, and serves the clients of other relays. */

import { Relay } from "../zones/relay.ts";
import type { ServingParts } from "./parts.ts";
import type { Cluster, Membership } from "./wire-cluster.ts";

/** Returns undefined if the broker has no zone, or no other brokers. */
export function wireRelay(parts: ServingParts, cluster: Cluster, { offline }: Membership): Relay | undefined {
  const { config, world, metadata, peers, owned, server, traffic, isShared } = parts;
  if (!isShared || config.rack === undefined) return undefined;
  const relay = new Relay({
    ...world,
    config,
    metadata,
    peers,
    traffic,
    streams: parts.zoneStreams.relay,
    store: parts.clusterStore,
    storage: owned.storage,
    ranges: metadata.committedRanges,
    brokerEpoch: metadata.brokerEpoch,
    topicRules: owned.topicRules,
    isDown: (nodeId) => offline.isDown(nodeId),
    countWork: (bytes) => cluster.countRelayed(bytes, 1),
    listenBeside: (listenerName, port, accept) => server.listenBeside(listenerName, port, accept),
    serve: (socket) => server.acceptRelayed(socket),
  });
  server.followAddresses(relay.addresses);
  return relay;
}
