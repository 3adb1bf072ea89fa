/**
 * The limits on a broker's connections: `max.connections`, `max.connection.creation.rate`, and `max.connections.per.ip` with its overrides.
 * The first two can also be set for a single listener (`listener.name.NAME.`). All limits are read again whenever one of them changes.
 */
import { canonicalAddressOrLocalhost } from "../base/ip-address.ts";
import type { Config } from "./config.ts";
import type { Setting } from "./setting.ts";
import { SETTINGS } from "./settings.ts";
import { LISTENER_ZONE } from "./zones/zone-settings.ts";

/** The limits of one listener, or of all listeners together. */
export interface ListenerAcceptLimits {
  readonly maxConnections: number;
  /** The maximum number of new connections per second. */
  readonly creationRate: number;
}

export interface AcceptLimits extends ListenerAcceptLimits {
  readonly maxPerAddress: number;
  /**
   * The maximum number of connections for single IP addresses, from `max.connections.per.ip.overrides`. Each key is an address as
   * `canonicalAddress` formats it.
   */
  readonly addressOverrides: ReadonlyMap<string, number>;
  /**
   * The number of seconds over which the rates are averaged. After a quiet time, this many seconds' worth of connections may arrive at
   * once.
   */
  readonly rateWindowS: number;
  getListener(name: string): ListenerAcceptLimits;
}

/** The limits that can be set for a single listener, and have an effect there. */
export const LISTENER_LIMITS = ["max.connections", "max.connection.creation.rate"] as const;
type ListenerLimit = (typeof LISTENER_LIMITS)[number];

export function readAcceptLimits(config: Config): AcceptLimits {
  const read = (name: string): ListenerAcceptLimits => {
    const [maxConnections, creationRate] = LISTENER_LIMITS.map((limit) => {
      const key = `listener.name.${name.toLowerCase()}.${limit}`;
      const { own, forAll } = config.getDynamic(key);
      return Number(own ?? forAll ?? config.getStatic(key) ?? config.get(limit));
    });
    return { maxConnections: maxConnections ?? 0, creationRate: creationRate ?? 0 };
  };
  const parsed = parseAddressOverrides(config.get("max.connections.per.ip.overrides"));
  return {
    maxConnections: config.getNumber("max.connections"),
    maxPerAddress: config.getNumber("max.connections.per.ip"),
    addressOverrides: "overrides" in parsed ? parsed.overrides : new Map(),
    creationRate: config.getNumber("max.connection.creation.rate"),
    // The averaging window counts only the completed quota samples and not the current one, as in Kafka's class Rate.
    rateWindowS: Math.max(1, config.getNumber("quota.window.num") - 1) * config.getNumber("quota.window.size.seconds"),
    getListener: read,
  };
}

/**
 * Parses `max.connections.per.ip.overrides`, which is "ADDRESS:COUNT,...". An error has Kafka's wording. Unlike Kafka, Weir rejects host
 * names other than localhost, because they would have to be resolved here.
 */
export function parseAddressOverrides(text: string): { readonly overrides: ReadonlyMap<string, number> } | { readonly error: string } {
  const name = "max.connections.per.ip.overrides";
  const overrides = new Map<string, number>();
  const invalid: string[] = [];
  for (const item of text.trim() === "" ? [] : text.trim().split(/\s*,\s*/)) {
    const colon = item.lastIndexOf(":");
    if (colon < 0) return { error: `Error parsing configuration property '${name}': begin 0, end -1, length ${item.length}` };
    const count = item.slice(colon + 1).trim();
    if (!/^[+-]?\d{1,10}$/.test(count)) return { error: `For input string: "${count}"` };
    const host = item.slice(0, colon).trim();
    // An address in brackets, such as [::1], is invalid in this setting, as it is in Kafka.
    const address = host.startsWith("[") ? undefined : canonicalAddressOrLocalhost(host);
    if (address === undefined) invalid.push(host);
    else overrides.set(address, Number(count));
  }
  return invalid.length === 0 ? { overrides } : { error: `${name} contains invalid addresses : ${invalid.join(",")}` };
}

/** Returns KEY of a listener-specific name `listener.name.NAME.KEY`, and undefined for any other name. */
export function listenerKeyOf(name: string): string | undefined {
  return /^listener\.name\.[^.]*\.(.*)$/.exec(name)?.[1];
}

/** Returns the limit that `listener.name.NAME.LIMIT` sets, and undefined for any other name. */
export function listenerLimitOf(name: string): ListenerLimit | undefined {
  const key = listenerKeyOf(name);
  return LISTENER_LIMITS.find((limit) => limit === key);
}

const SECURITY_KEY = /^(ssl|sasl)\.|^(principal\.builder\.class|connections\.max\.reauth\.ms)$/;

/**
 * Returns the definition of a key `listener.name.NAME.KEY`. It is the definition of KEY, with the same type and valid values, under the
 * full name. Returns undefined if KEY cannot be set for a single listener.
 */
export function findListenerSetting(name: string): Setting | undefined {
  const setting = getListenerSetting(name);
  const isOwn = listenerLimitOf(name) !== undefined || setting === LISTENER_ZONE || SECURITY_KEY.test(setting?.name ?? "");
  return setting === undefined || !isOwn ? undefined : { ...setting, name };
}

/**
 * Given `listener.name.NAME.KEY` or `listener.name.NAME.MECHANISM.KEY`, returns the definition of the setting KEY, or undefined if there is
 * none.
 */
export function getListenerSetting(name: string): Setting | undefined {
  const key = listenerKeyOf(name);
  if (key === LISTENER_ZONE.name) return LISTENER_ZONE;
  return key === undefined ? undefined : SETTINGS.get(splitMechanism(key).key);
}

const OF_MECHANISM = /^([^.]+)\.((?:sasl\..*)|connections\.max\.reauth\.ms)$/;

/**
 * Splits the SASL mechanism off the part of a key that follows `listener.name.NAME.`. "oauthbearer.sasl.jaas.config" gives the mechanism
 * "oauthbearer" and the key "sasl.jaas.config". For "sasl.jaas.config" the mechanism is undefined.
 */
export function splitMechanism(listenerKey: string): { readonly mechanism: string | undefined; readonly key: string } {
  const [, mechanism, key = listenerKey] = OF_MECHANISM.exec(listenerKey) ?? [];
  return { mechanism, key };
}
