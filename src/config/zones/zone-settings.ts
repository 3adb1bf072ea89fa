/** The settings that say in which zone a client is: `zone.subnets` and `listener.name.NAME.zone`. */

import { assert } from "../../base/assert.ts";
import { type IpNetwork, isInNetwork, parseNetwork, tryParseAddress } from "../../base/ip-address.ts";
import type { Config } from "../config.ts";
import type { Setting } from "../setting.ts";
import { splitList } from "../values.ts";

export interface ZoneSubnet extends IpNetwork {
  readonly zone: string;
}

/** The definition of `listener.name.NAME.zone`. There is no such setting for the whole broker. */
export const LISTENER_ZONE: Setting = {
  name: "zone",
  type: "string",
  default: null,
  importance: "medium",
  isInternal: false,
  limits: {},
  doc: "The zone of all clients of this listener.",
  origin: "weir",
  updateMode: "read-only",
  meaning: "used",
  note: "",
};

export const listenerZoneKey = (listenerName: string): string => `listener.name.${listenerName.toLowerCase()}.zone`;

/** The bits of `::ffff:` before an IPv4 address within IPv6. */
const MAPPED_BITS = 96;

/**
 * Parses `zone.subnets`, which is `ZONE=NETWORK,...`. The result is sorted with the longest prefix first. An error message begins with the
 * invalid entry.
 */
export function parseZoneSubnets(text: string): { readonly subnets: readonly ZoneSubnet[] } | { readonly error: string } {
  const subnets: ZoneSubnet[] = [];
  for (const entry of splitList(text).filter((each) => each !== "")) {
    const [, zone, place] = /^([^=]+?)\s*=\s*(.*)$/s.exec(entry) ?? [];
    if (zone === undefined || place === undefined) return { error: `"${entry}" names no zone` };
    const network = tryParseSubnet(place);
    if (network === undefined) return { error: `"${entry}" has no network in CIDR notation` };
    const same = subnets.find((other) => other.prefixBits === network.prefixBits && isInNetwork(network.bytes, other));
    if (same !== undefined && same.zone !== zone) return { error: `"${entry}" is in zone ${same.zone} already` };
    subnets.push({ zone, ...network });
  }
  return { subnets: subnets.sort((a, b) => b.prefixBits - a.prefixBits) };
}

/** Returns the zone of an IP address. `subnets` are those of `parseZoneSubnets`. */
export function findZoneOf(host: string, subnets: readonly ZoneSubnet[]): string | undefined {
  const address = tryParseAddress(host);
  return address === undefined ? undefined : subnets.find((subnet) => isInNetwork(address, subnet))?.zone;
}

/** Returns the subnets of a configuration that has been checked. */
export function readZoneSubnets(config: Pick<Config, "get">): readonly ZoneSubnet[] {
  const parsed = parseZoneSubnets(config.get("zone.subnets"));
  assert("subnets" in parsed, "zone.subnets is checked when the settings are read");
  return parsed.subnets;
}

/** Parses a network in CIDR notation. It also accepts a single address, and an IPv4 network in IPv4-mapped IPv6 form. */
function tryParseSubnet(text: string): IpNetwork | undefined {
  const [, address = "", prefix] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const bytes = tryParseAddress(address);
  if (bytes === undefined) return undefined;
  if (prefix === undefined) return { bytes, prefixBits: 8 * bytes.length };
  const isMapped = bytes.length === 4 && address.includes(":");
  const network = parseNetwork(isMapped ? `${bytes.join(".")}/${Number(prefix) - MAPPED_BITS}` : text);
  return "error" in network ? undefined : network;
}
