/**
 * The addresses at which clients reach the brokers of other zones, and the detection of connections to a former one.
 *
 * When librdkafka learns a new address, it closes the old connection at once, and repeats or fails all unanswered batches. So a change has
 * two steps. The owner first turns such connections away (`TURN_AWAY_MS`), and Metadata lists its partitions without a leader, so that
 * clients stop sending. Only then do responses name the new address.
 */
import type { Clock } from "../../base/clock.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { RELAY_ROUTES, readRelayEntries, type StoredRoute } from "../../metadata/maps/relay-routes.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { ClientZones, ZoneClient } from "../client-zones.ts";
import { type AddressedConnection, type ClientAddresses, TURN_AWAY_MS } from "../relayed-clients.ts";

export interface RelayAddressesOptions {
  readonly nodeId: number;
  readonly clock: Pick<Clock, "monotonicMs" | "schedule">;
  readonly metadata: { readonly image: ClusterImage };
  readonly clientZones: Pick<ClientZones, "find">;
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly isDown: (nodeId: number) => boolean;
}

export interface Route extends StoredRoute {
  /** By the name of the listener. */
  readonly addresses: ReadonlyMap<string, { readonly host: string; readonly port: number }>;
}

/** By zone, and then by the owner's node id. */
type Routes = ReadonlyMap<string, ReadonlyMap<number, Route>>;

/** The rest covers the durable write of the last batches. */
export const ANNOUNCE_AFTER_MS = TURN_AWAY_MS.reject + 200;
/** A client that reconnects within this time after a change may not have read the new address yet. */
const LEARNING_MS = 5_000;
/** A client notices within this time that a relay's port is gone. */
const NOTICING_MS = 600_000;

export class RelayAddresses implements ClientAddresses {
  readonly readEntries = RELAY_ROUTES.derive(readRelayEntries);
  /** The stored routes whose relay runs. */
  routes: readonly Route[] = [];
  readonly #options: RelayAddressesOptions;
  #current: Routes = new Map();
  #announced: Routes;
  /** When this broker's own address has last changed, by the zone of the clients. */
  readonly #changedMs = new Map<string, number>();
  /** The connections on which this broker has named another address for itself. */
  readonly #told = new WeakSet<AddressedConnection>();
  /** When a relay's address has last ceased to be that of a broker, by "OWNER ZONE". */
  readonly #givenUpMs = new Map<string, number>();
  /** How often a connection has asked for its latest coordinator key since such a change. */
  readonly #asked = new WeakMap<ZoneClient["connection"], { readonly key: string; readonly sinceMs: number; readonly count: number }>();

  constructor(options: RelayAddressesOptions) {
    this.#options = options;
    this.#replace(this.#listRoutes());
    this.#announced = this.#current;
  }

  /** Call it after each change of the metadata, and periodically, because a relay can be found down without one. */
  refresh(): void {
    const { nodeId, clock } = this.#options;
    const [before, routes] = [this.#current, this.#listRoutes()];
    if (routes.map(describe).join() === this.routes.map(describe).join()) return;
    const current = this.#replace(routes);
    for (const zone of [...before.keys(), ...current.keys()]) {
      const [former, present] = [before, current].map((each) => each.get(zone)?.get(nodeId)?.relay);
      if (former !== present) this.#changedMs.set(zone, clock.monotonicMs());
    }
    clock.schedule(ANNOUNCE_AFTER_MS, () => this.#announce(current));
  }

  /**
   * librdkafka keeps a coordinator's address for as long as FindCoordinator names the same broker. If that address is dead, it repeats the
   * request for ever, and only an error makes it start again. Some clients ask before each of their requests, so only the 2nd, 4th, 8th and
   * so on get the error.
   */
  mayBeStuck(nodeId: number, key: string, client: ZoneClient): boolean {
    const { clock, clientZones } = this.#options;
    const sinceMs = this.#givenUpMs.get(`${nodeId} ${clientZones.find(client)}`);
    if (sinceMs === undefined || clock.monotonicMs() > sinceMs + NOTICING_MS) return false;
    const last = this.#asked.get(client.connection);
    const count = last?.key === key && last.sinceMs === sinceMs ? last.count + 1 : 1;
    this.#asked.set(client.connection, { key, sinceMs, count });
    return count > 1 && Number.isInteger(Math.log2(count));
  }

  find(nodeId: number, client: ZoneClient) {
    const zone = this.#announced.size === 0 ? undefined : this.#options.clientZones.find(client);
    const routes = zone === undefined ? undefined : this.#announced.get(zone);
    const route = routes?.get(nodeId);
    if (route === undefined) return undefined;
    // The clients of a crashed relay return to their bootstrap servers before it is found down. If librdkafka gets the dead addresses
    // again, it can stay stuck. A client that has no relayed connection to a broker with a route has come by a bootstrap address.
    const isBootstrap = client.connection.relayed === undefined && routes!.has(this.#options.nodeId);
    if (isBootstrap && this.#options.peers.getState(route.relay)?.isConnected !== true) return undefined;
    return route.addresses.get(client.connection.listenerName);
  }

  isChanging(nodeId: number, client: ZoneClient): boolean {
    if (this.#current === this.#announced) return false;
    const zone = this.#options.clientZones.find(client) ?? "";
    const [former, present] = [this.#announced, this.#current].map((routes) =>
      routes.get(zone)?.get(nodeId)?.addresses.get(client.connection.listenerName),
    );
    return former?.host !== present?.host || former?.port !== present?.port;
  }

  /**
   * A wrong address alone is not enough. A client may get its Metadata through a load balancer that hides its zone, and must still be
   * served. So the client must have been told the right address, or must have connected before it could know of a change.
   */
  isOutdated(connection: AddressedConnection, request: "metadata" | "bound"): boolean {
    const { nodeId, clientZones } = this.#options;
    if (this.#current.size === 0 && connection.relayed === undefined) return false;
    const zone = clientZones.find({ clientId: connection.clientId, connection }) ?? "";
    const route = this.#current.get(zone)?.get(nodeId);
    if ((route?.addresses.has(connection.listenerName) ? route.relay : undefined) === connection.relayed?.relayId) return false;
    if (request === "metadata") this.#told.add(connection);
    const isOfFormerRoute = connection.openedMs < this.getChangedMs(connection) + LEARNING_MS;
    return request === "bound" && (isOfFormerRoute || this.#told.has(connection));
  }

  getChangedMs(connection: AddressedConnection): number {
    const zone = this.#options.clientZones.find({ clientId: connection.clientId, connection }) ?? "";
    return this.#changedMs.get(zone) ?? Number.NEGATIVE_INFINITY;
  }

  #announce(routes: Routes): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [name, atMs] of this.#givenUpMs) if (nowMs > atMs + NOTICING_MS) this.#givenUpMs.delete(name);
    for (const [zone, ofZone] of this.#announced) {
      for (const [owner, former] of ofZone) {
        const present = routes.get(zone)?.get(owner);
        if (present === undefined || describe(present) !== describe(former)) this.#givenUpMs.set(`${owner} ${zone}`, nowMs);
      }
    }
    this.#announced = routes;
  }

  #listRoutes(): Route[] {
    const { metadata, isDown } = this.#options;
    return this.readEntries(metadata.image).routes.flatMap((route) => {
      const relay = metadata.image.getBroker(route.relay);
      if (relay?.brokerEpoch !== route.relayEpoch || !isRunning(relay) || isDown(route.relay)) return [];
      const listeners = relay.listeners.filter(({ name }) => route.ports.has(name));
      return [{ ...route, addresses: new Map(listeners.map(({ name, host }) => [name, { host, port: route.ports.get(name)! }])) }];
    });
  }

  #replace(routes: readonly Route[]): Routes {
    const byZone = Map.groupBy(routes, ({ zone }) => zone);
    this.routes = routes;
    this.#current = new Map(Array.from(byZone, ([zone, ofZone]) => [zone, new Map(ofZone.map((route) => [route.owner, route]))]));
    return this.#current;
  }
}

const describe = ({ name, relayEpoch, ports }: Route): string => `${name} ${relayEpoch} ${[...ports]}`;
