/** The settings that say whether a broker is a relay, on which ports, and for which listeners. */
import type { Config, ListenerConfig } from "../config.ts";
import { isLoopbackHost, splitList } from "../values.ts";
import { listenerZoneKey } from "./zone-settings.ts";

/** Both ends belong to it. */
export interface PortRange {
  readonly from: number;
  readonly to: number;
}

/** Parses `FROM-TO`. Returns undefined for any other text. */
export function tryParsePortRange(text: string): PortRange | undefined {
  const [, from = 0, to = 0] = /^(\d+)\s*-\s*(\d+)$/.exec(text)?.map(Number) ?? [];
  return from >= 1 && from <= to && to <= 65_535 ? { from, to } : undefined;
}

export const formatPortRange = ({ from, to }: PortRange): string => `${from}-${to}`;

/** Returns undefined unless this broker may be a relay. */
export function findRelayPorts(config: Pick<Config, "get">): PortRange | undefined {
  return config.get("zone.relay").trim() === "none" ? undefined : tryParsePortRange(config.get("zone.relay.ports"));
}

const hasLogin = ({ security }: ListenerConfig): boolean => security?.sasl !== undefined || security?.tls?.clientAuth === "required";

/** Returns the names in `zone.relay.listeners`. */
export const listNamedListeners = (config: Pick<Config, "get">): readonly string[] =>
  splitList(config.get("zone.relay.listeners").toUpperCase());

/**
 * Returns the names of the listeners that get no relay ports, because they have no login and another listener has one. A firewall may be
 * all that protects them, and that firewall lets the other listener's clients reach the whole range. `zone.relay.listeners` overrides that.
 */
export function listOpenListeners(config: Pick<Config, "listeners" | "get">): readonly string[] {
  if (listNamedListeners(config).length > 0 || !config.listeners.some(hasLogin)) return [];
  return config.listeners.filter((listener) => !hasLogin(listener) && !isLoopbackHost(listener.host)).map(({ name }) => name);
}

/** Returns the names of the listeners that get relay ports. One that is for the clients of another zone gets none. */
export function listRelayedListeners(config: Pick<Config, "listeners" | "rack" | "get" | "getStatic">): readonly string[] {
  const { listeners, rack } = config;
  const [named, open] = [listNamedListeners(config), listOpenListeners(config)];
  return listeners
    .map(({ name }) => name)
    .filter((name) => (named.length > 0 ? named.includes(name) : !open.includes(name)))
    .filter((name) => (config.getStatic(listenerZoneKey(name)) || rack) === rack);
}
