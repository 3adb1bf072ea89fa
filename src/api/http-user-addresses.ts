/**
 * Makes up broker addresses such as "broker-1:0" for Kafka responses to users of the HTTP API. Their requests reach brokers by node id, and
 * not through a listener.
 */

/** The listener name of HTTP API users. It cannot collide with configured listeners, whose names are in upper case. */
export const HTTP_USER_LISTENER = "http";
const HOST_PREFIX = "broker-";

export function toHttpUserAddress(nodeId: number): { readonly host: string; readonly port: number } {
  return { host: `${HOST_PREFIX}${nodeId}`, port: 0 };
}

export function readAddressedNode(host: string): number {
  return Number(host.slice(HOST_PREFIX.length));
}

/**
 * Replaces each placeholder address in a message, such as "broker-1:0", by "broker 1". Such addresses mean nothing to a user of the HTTP
 * API.
 */
export function nameAddressedBrokers(message: string): string {
  return message.replace(/\bbroker-(\d+):0\b/g, "broker $1");
}
