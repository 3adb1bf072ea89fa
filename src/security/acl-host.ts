/** The host of an ACL: `*`, one IP address in any spelling, or a network (KIP-1276). Names are not resolved, as in Kafka. */
import { type IpNetwork, parseNetwork, tryParseAddress } from "../base/ip-address.ts";
import { WILDCARD } from "./acl.ts";

/** A single address is a network of one address. "none" means that no client can have this host. */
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

/** Why a new ACL with this host is refused, in Kafka's words. Kafka accepts any text without a slash. */
export function findAclHostError(host: string): string | undefined {
  if (host === "") return "Host pattern cannot be null or empty";
  const network = host.includes("/") ? parseNetwork(host) : undefined;
  return network !== undefined && "error" in network ? `Invalid CIDR notation '${host}': ${network.error}` : undefined;
}
