/** The host of an ACL: `*`, one IP address in any spelling, or a network (KIP-1276). Names are not resolved, as in Kafka. */
import { type IpNetwork, parseNetwork, tryParseAddress } from "../base/ip-address.ts";
import { WILDCARD } from "./acl.ts";

/**
 * The parsed host of an ACL. A single IP address is stored as a network with one address. "every" is the wildcard, and "none" is a host
 * that matches no client.
 */
export type AclHost = IpNetwork | "every" | "none";

export function parseAclHost(host: string): AclHost {
  if (host === WILDCARD) return "every";
  if (host.includes("/")) {
    const network = parseNetwork(host);
    return "error" in network ? "none" : network;
  }
  const bytes = tryParseAddress(host);
  return bytes === undefined ? "none" : { bytes, prefixBits: 8 * bytes.length };
}

/**
 * Returns Kafka's error message if a new ACL may not have this host, or else undefined. As in Kafka, any non-empty text without a slash is
 * accepted, and a text with a slash must be valid CIDR notation.
 */
export function findAclHostError(host: string): string | undefined {
  if (host === "") return "Host pattern cannot be null or empty";
  const network = host.includes("/") ? parseNetwork(host) : undefined;
  return network !== undefined && "error" in network ? `Invalid CIDR notation '${host}': ${network.error}` : undefined;
}
