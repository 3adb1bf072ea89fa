/**
 * Parses and validates `listeners` and `advertised.listeners` as Kafka does, with Kafka's error messages where it has them. It also parses
 * the addresses of the HTTP listeners and of `peer.listener`.
 */

import { formatHostAndPort } from "../base/ip-address.ts";
import { mistake } from "../base/trouble.ts";
import type { Config, HostAndPort, ListenerConfig } from "./config.ts";
import { badValue, isLoopbackHost, splitList } from "./values.ts";

type SecurityProtocol = ListenerConfig["securityProtocol"];
const SECURITY_PROTOCOLS: readonly SecurityProtocol[] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
const LISTENER = /^([^:/]+):\/\/\[?([0-9a-zA-Z\-%._:]*)\]?:(\d+)$/;
const LISTENER_FORM = "a list of NAME://HOST:PORT, such as PLAINTEXT://127.0.0.1:9092";

export interface ListenerInput {
  readonly listeners: string;
  /** Null means the same as `listeners`. */
  readonly advertised: string | null;
  readonly protocolMap: string;
  readonly controllerNames: readonly string[];
  /** Where a key's value came from, for error lines. */
  sourceOf(key: string): string;
}

export interface ParsedListeners {
  readonly listeners: readonly ListenerConfig[];
  /** The advertised listeners. A host may still be empty, and `advertised.host` fills it later (`advertised-host.ts`). */
  readonly advertisedListeners: readonly ListenerConfig[];
  /** The KRaft controller listeners, which are not opened. */
  readonly skipped: readonly string[];
}

/** Parses the settings `listeners` and `advertised.listeners`. Throws the error "config-bad-value". */
export function parseListeners(input: ListenerInput): ParsedListeners {
  const controllers = new Set(input.controllerNames.map((name) => name.toUpperCase()));
  const protocols = parseProtocolMap(input.protocolMap, input.sourceOf("listener.security.protocol.map"));
  const all = parseList("listeners", input.listeners, controllers, protocols, input.sourceOf("listeners"));
  const listeners = all.filter((listener) => !controllers.has(listener.name));
  const skipped = all.filter((listener) => controllers.has(listener.name)).map((listener) => listener.name);
  checkListeners(input, listeners, skipped);

  const source = input.advertised === null ? input.sourceOf("listeners") : input.sourceOf("advertised.listeners");
  const advertised =
    input.advertised === null
      ? listeners
      : parseList("advertised.listeners", input.advertised, controllers, protocols, source).filter(
          (listener) => !controllers.has(listener.name),
        );
  checkAdvertised(input, listeners, advertised, source);
  return { listeners, advertisedListeners: advertised, skipped };
}

function parseProtocolMap(text: string, source: string): ReadonlyMap<string, SecurityProtocol> {
  const map = new Map<string, SecurityProtocol>();
  for (const entry of splitList(text)) {
    const [name, protocol, rest] = entry.split(":");
    const known = SECURITY_PROTOCOLS.find((candidate) => candidate === protocol?.trim().toUpperCase());
    if (name === undefined || name === "" || known === undefined || rest !== undefined || map.has(name.toUpperCase())) {
      throw badValue(
        "listener.security.protocol.map",
        text,
        `a list of NAME:PROTOCOL, each name once, PROTOCOL one of ${SECURITY_PROTOCOLS.join(", ")}`,
        source,
      );
    }
    map.set(name.trim().toUpperCase(), known);
  }
  return map;
}

function parseList(
  key: string,
  text: string,
  controllers: ReadonlySet<string>,
  protocols: ReadonlyMap<string, SecurityProtocol>,
  source: string,
): readonly ListenerConfig[] {
  return splitList(text).map((entry) => {
    const match = LISTENER.exec(entry);
    const port = Number(match?.[3]);
    if (match === null || port > 65535) throw badValue(key, text, LISTENER_FORM, source);
    const name = (match[1] ?? "").toUpperCase();
    const securityProtocol = protocols.get(name) ?? (controllers.has(name) ? "PLAINTEXT" : undefined);
    if (securityProtocol === undefined) {
      throw badValue(
        key,
        text,
        `a list of listeners that listener.security.protocol.map names: No security protocol defined for listener ${name}`,
        source,
      );
    }
    return { name, securityProtocol, host: match[2] ?? "", port };
  });
}

function checkListeners(input: ListenerInput, listeners: readonly ListenerConfig[], skipped: readonly string[]): void {
  const source = input.sourceOf("listeners");
  if (listeners.length === 0) {
    const why = skipped.length === 0 ? "" : ` that is not in controller.listener.names (${skipped.join(", ")})`;
    throw badValue("listeners", input.listeners, `${LISTENER_FORM}, with at least one${why}`, source);
  }
  if (new Set(listeners.map((listener) => listener.name)).size !== listeners.length) {
    throw badValue("listeners", input.listeners, "a list where each listener has a different name", source);
  }
  const taken = new Set<string>();
  for (const listener of listeners) {
    const family = listener.host.includes(":") ? "6" : "4";
    const place = `${family}:${listener.port}`;
    if (listener.port !== 0 && taken.has(place))
      throw badValue("listeners", input.listeners, "a list where each listener has a different port", source);
    taken.add(place);
  }
}

function checkAdvertised(
  input: ListenerInput,
  listeners: readonly ListenerConfig[],
  advertised: readonly ListenerConfig[],
  source: string,
): void {
  const text = input.advertised ?? input.listeners;
  for (const listener of advertised) {
    if (listener.host === "0.0.0.0" || listener.host === "::") {
      throw mistake(
        "config-bad-value",
        `${input.advertised === null ? "listeners" : "advertised.listeners"}=${text} (${source}): advertised.listeners cannot use the nonroutable meta-address ${listener.host}. Use a routable IP address.`,
        "set advertised.listeners to the address at which clients reach this broker, or leave the host empty",
      );
    }
    if (!listeners.some((opened) => opened.name === listener.name)) {
      throw badValue("advertised.listeners", text, `a list of listeners that are also in listeners; ${listener.name} is not`, source);
    }
    if (input.advertised !== null && listener.port === 0) throw badValue("advertised.listeners", text, "a list without port 0", source);
  }
  if (advertised.length === 0) throw badValue("advertised.listeners", text, `${LISTENER_FORM}, with at least one`, source);
  if (new Set(advertised.map((listener) => listener.name)).size !== advertised.length) {
    throw badValue("advertised.listeners", text, "a list where each listener has a different name", source);
  }
}

/** Returns undefined for "", which means no HTTP listener. Throws Trouble "config-bad-value". */
export function parseHttpListener(key: string, text: string, source: string): HostAndPort | undefined {
  if (text.trim() === "") return undefined;
  const place = parseHostAndPort(text);
  if (place === undefined) throw badValue(key, text, "HOST:PORT, such as 127.0.0.1:8080, or empty for none", source);
  return place;
}

/** The distance from the first listener's port to the default port for other brokers. A machine has at most 64 brokers. */
const PEER_PORT_DISTANCE = 100;

/** Returns the default of `peer.listener` if a firewall may need to know its port. Returns null if any free port will do. */
export function findDefaultPeerListener(config: Pick<Config, "listeners" | "get">): string | null {
  const [first] = config.listeners;
  const isAlone = config.get("cluster.brokers") !== "many" && config.get("brokers") === "1";
  if (isAlone || first === undefined || first.port === 0 || isLoopbackHost(first.host)) return null;
  const port = first.port + PEER_PORT_DISTANCE;
  return port > 65535 ? null : formatHostAndPort(first.host, port);
}

/**
 * Parses `peer.listener`, the address at which other brokers connect to this one. Null stands for the host of the first listener and any
 * free port. Throws Trouble "config-bad-value".
 */
export function parsePeerListener(text: string | null, source: string, listeners: readonly ListenerConfig[]): HostAndPort {
  if (text === null) return { host: listeners[0]?.host ?? "", port: 0 };
  const place = parseHostAndPort(text);
  if (place === undefined) throw badValue("peer.listener", text, "HOST:PORT, such as 10.0.0.7:9192; port 0 is any free port", source);
  return place;
}

function parseHostAndPort(text: string): HostAndPort | undefined {
  const match = /^\[?([0-9a-zA-Z\-%._:]*)\]?:(\d+)$/.exec(text.trim());
  const port = Number(match?.[2]);
  return match === null || port > 65535 ? undefined : { host: match[1] ?? "", port };
}
