/**
 * Says at which relay the clients of a zone reach a broker of another zone (decision 0092). All entries are in one resource, so a relay
 * claims a route together with its ports.
 *
 * | Name               | Value                                   | Meaning                                                               |
 * |--------------------|-----------------------------------------|-----------------------------------------------------------------------|
 * | `route OWNER ZONE` | `RELAY EPOCH LISTENER=PORT LISTENER=..` | It is valid while the relay has that broker epoch.                    |
 * | `port PORT HOST`   | `OWNER LISTENER`                        | It outlasts its route, because clients may still know of the address. |
 */
import { OwnResourceType } from "../own-resources.ts";
import { type MapSource, MetadataMap, TEXT } from "./metadata-map.ts";

export interface StoredRoute {
  /** The name of the entry. */
  readonly name: string;
  readonly owner: number;
  readonly zone: string;
  readonly relay: number;
  readonly relayEpoch: number;
  /** By the name of the listener. */
  readonly ports: ReadonlyMap<string, number>;
}

export interface StoredPort {
  /** The name of the entry. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly owner: number;
  readonly listenerName: string;
}

export type RelayEntry = readonly [name: string, value: string | undefined];

export const RELAY_ROUTES = new MetadataMap<string, string>({
  type: OwnResourceType.RELAY_ROUTE,
  resource: () => "",
  name: (name) => name,
  codec: TEXT,
});

export function toRouteEntry({ owner, zone, relay, relayEpoch, ports }: Omit<StoredRoute, "name">): RelayEntry {
  return [`route ${owner} ${zone}`, [relay, relayEpoch, ...Array.from(ports, (pair) => pair.join("="))].join(" ")];
}

export function toPortEntry({ host, port, owner, listenerName }: Omit<StoredPort, "name">): RelayEntry {
  return [`port ${port} ${host}`, `${owner} ${listenerName}`];
}

export function readRelayEntries(source: MapSource): { readonly routes: readonly StoredRoute[]; readonly ports: readonly StoredPort[] } {
  const [routes, ports] = [[] as StoredRoute[], [] as StoredPort[]];
  for (const [name, value] of RELAY_ROUTES.getTexts(source, "")) {
    const [, kind, number, place = ""] = /^(route|port) (\d+) (.*)$/s.exec(name) ?? [];
    const [first, second = "", ...pairs] = value.split(" ");
    if (kind === "port") ports.push({ name, host: place, port: Number(number), owner: Number(first), listenerName: second });
    if (kind !== "route") continue;
    const ofListeners = new Map(pairs.map((pair) => pair.split("=")).map(([listenerName, port]) => [listenerName!, Number(port)]));
    routes.push({ name, owner: Number(number), zone: place, relay: Number(first), relayEpoch: Number(second), ports: ofListeners });
  }
  return { routes, ports };
}
