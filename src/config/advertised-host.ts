/** `advertised.host`: the name or address that replaces an empty host in the advertised listeners and in `peer.listener`. */
import { canonicalAddress } from "../base/ip-address.ts";
import type { AdvertisedHost, ListenerConfig } from "./config.ts";
import { badValue } from "./values.ts";

/** Matches a host name. A text of only digits and dots does not match, because it is a mistyped IPv4 address. */
const HOST_NAME = /^(?=.{1,253}$)(?![\d.]+$)\w[\w-]*(\.\w[\w-]*)*\.?$/;
const KEYWORDS = ["hostname", "route"] as const;

export interface AdvertisedHostInput {
  /** The value of `advertised.host`. Null or an empty text selects the default. */
  readonly text: string | null;
  readonly source: string;
  readonly hostName: string;
  /** Whether the operator has set a WAL with a remote replica. The default WAL's replica does not change the host, which certificates name. */
  readonly namesRemoteSide: boolean;
}

/**
 * Parses `advertised.host`. The default is `route` if `wal` is set to a kind with a remote replica, and otherwise `hostname`. Throws the error
 * "config-bad-value".
 */
export function parseAdvertisedHost({ text, source, hostName, namesRemoteSide }: AdvertisedHostInput): AdvertisedHost {
  const value = text?.trim() ?? "";
  if (value === "") return { method: namesRemoteSide ? "route" : "hostname", host: hostName, isSet: false };
  const method = KEYWORDS.find((keyword) => keyword === value.toLowerCase());
  if (method !== undefined) return { method, host: hostName, isSet: true };
  const host = canonicalAddress(value) ?? (HOST_NAME.test(value) ? value : undefined);
  if (host === undefined || host === "0.0.0.0" || host === "::") {
    const expected = "hostname, route, or the name or IP address at which other machines reach this one, without a port";
    throw badValue("advertised.host", value, expected, source);
  }
  return { method: "literal", host, isSet: true };
}

export function fillEmptyHosts(listeners: readonly ListenerConfig[], host: string): readonly ListenerConfig[] {
  return listeners.map((listener) => (listener.host === "" ? { ...listener, host } : listener));
}
