/**
 * Determines the availability zone of a client. The first rule that matches wins:
 *
 * 1. `zone=NAME` as a part of the client id.
 * 2. `listener.name.NAME.zone`.
 * 3. The longest prefix in `zone.subnets` that has the client's address.
 * 4. `client.rack`, which only Fetch carries. A group's coordinator uses the rack of a member in the same way.
 *
 * The result may be any text that a client sent. Nothing here asks whether that zone has a broker.
 */
import type { Config } from "../config/config.ts";
import { findZoneOf, listenerZoneKey, readZoneSubnets, type ZoneSubnet } from "../config/zones/zone-settings.ts";

export interface ZoneClient {
  readonly clientId: string | null;
  readonly connection: { readonly listenerName: string; readonly host: string; readonly relayed?: unknown };
}

/**
 * Matches the zone in a client id. The keys other than `zone` are those of WarpStream, AutoMQ and Inkless. AutoMQ separates the parts with
 * `&`.
 */
const ZONE_PART = /(?:^|[,&])\s*(?:zone|ws_az|warpstream_az|automq_az|diskless_az)\s*=\s*([^,&\s][^,&]*)/;

export class ClientZones {
  readonly #ofListeners = new Map<string, string>();
  readonly #subnets: readonly ZoneSubnet[];
  /** Caches the zone of each connection, as found from its client id, listener or address. It is found again when the client id changes. */
  readonly #known = new WeakMap<ZoneClient["connection"], { readonly clientId: string | null; readonly zone: string | undefined }>();

  constructor(config: Pick<Config, "listeners" | "get" | "getStatic">) {
    for (const { name } of config.listeners) {
      const zone = config.getStatic(listenerZoneKey(name));
      if (zone !== undefined && zone !== "") this.#ofListeners.set(name, zone);
    }
    this.#subnets = readZoneSubnets(config);
  }

  /** Returns the client's zone, or undefined if no rule matches. `rack` is the rack id of a Fetch request. */
  find({ clientId, connection }: ZoneClient, rack?: string): string | undefined {
    let known = this.#known.get(connection);
    if (known === undefined || known.clientId !== clientId) {
      known = { clientId, zone: ZONE_PART.exec(clientId ?? "")?.[1]?.trimEnd() ?? this.#findByConnection(connection) };
      this.#known.set(connection, known);
    }
    return known.zone ?? (rack === "" ? undefined : rack);
  }

  #findByConnection({ listenerName, host }: ZoneClient["connection"]): string | undefined {
    const ofListener = this.#ofListeners.get(listenerName);
    if (ofListener !== undefined || this.#subnets.length === 0) return ofListener;
    return findZoneOf(host, this.#subnets);
  }
}
