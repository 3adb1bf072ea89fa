/** Creates a broker's connections to the other brokers from its settings. The caller supplies the transport, which is TLS or simulated. */
import type { Config } from "../config/config.ts";
import { isEveryInterface } from "../config/values.ts";
import { NetworkPeers, type NetworkPeersParts } from "./network-peers.ts";
import type { PeerNetwork } from "./peer-network.ts";

/**
 * Returns the host at which other brokers reach this machine. Unless `advertised.host` is set, that is the host of the first advertised
 * listener. The port is always that of `peer.listener`. So behind forwarded ports, brokers need `advertised.host=route`.
 */
function getMachineHost({ advertisedHost, advertisedListeners }: Config): string {
  return advertisedHost.isSet ? advertisedHost.host : (advertisedListeners[0]?.host ?? advertisedHost.host);
}

/** Where other brokers reach this one. */
export function getPeerHost(config: Config): string {
  return isEveryInterface(config.peerListener.host) ? getMachineHost(config) : config.peerListener.host;
}

/** Starts listening for other brokers, and returns the connections to them. Throws a Trouble if `peer.listener` cannot be bound. */
export function openPeers(config: Config, parts: NetworkPeersParts): PeerNetwork {
  return new NetworkPeers({ ...parts, nodeId: config.nodeId, listen: config.peerListener, advertisedHost: getPeerHost(config) });
}
