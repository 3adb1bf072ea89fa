/** The ports on which simulated brokers are relays. */

export const RELAY_PORTS = { from: 19_100, to: 19_199 };
export const WITH_RELAYS = `zone.relay.ports=${RELAY_PORTS.from}-${RELAY_PORTS.to}`;

export const isRelayPort = (port: number): boolean => port >= RELAY_PORTS.from && port <= RELAY_PORTS.to;

/** The broker that serves a connection which a relay has accepted. */
export interface ServingBroker {
  readonly host: string;
  readonly nodeId: number;
}
