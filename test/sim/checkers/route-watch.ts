/**
 * Follows the routes of relays through each slot of the metadata log.
 *
 *   shared-address  two brokers have the same address at a relay
 *   reused-port     an address stands for another broker, and clients may still know its former use
 *   needless-relay  a broker has a relay in its own zone, or a relay is not in the zone of its clients
 */
import { isRunning } from "../../../src/metadata/broker-status.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { RELAY_ROUTES, readRelayEntries } from "../../../src/metadata/maps/relay-routes.ts";
import type { History } from "./history.ts";

/** Clients read the addresses at least this often. */
const KNOWN_MS = 300_000;

export class RouteWatch {
  readonly #history: History;
  readonly #readEntries = RELAY_ROUTES.derive(readRelayEntries);
  /** By `ZONE OWNER`: the addresses of the routes whose relay runs. */
  #addresses = new Map<string, string>();
  readonly #changedMs = new Map<string, number>();
  /** By address. `untilMs` is infinite while a route has it. */
  readonly #uses = new Map<string, { readonly owner: number; untilMs: number }>();

  constructor(history: History) {
    this.#history = history;
  }

  has(zone: string, owner: number): boolean {
    return this.#addresses.has(`${zone} ${owner}`);
  }

  /** When the clients of the zone last got another address for the broker. */
  getChangedMs(zone: string, owner: number): number {
    return this.#changedMs.get(`${zone} ${owner}`) ?? Number.NEGATIVE_INFINITY;
  }

  follow(image: ClusterImage): void {
    const history = this.#history;
    const addresses = new Map<string, string>();
    const owners = new Map<string, number>();
    for (const { zone, owner, relay: relayId, relayEpoch, ports } of this.#readEntries(image).routes) {
      const relay = image.getBroker(relayId);
      if (relay?.brokerEpoch !== relayEpoch || !isRunning(relay)) continue;
      if (relay.rack !== zone || relayId === owner) history.find("needless-relay", `broker ${relayId} relays for ${owner} in ${zone}`);
      const own = Array.from(ports.values(), (port) => `${relay.listeners[0]!.host}:${port}`);
      addresses.set(`${zone} ${owner}`, own.join());
      const broker = image.getBroker(owner);
      // No response names a broker that has stopped.
      for (const address of broker !== undefined && isRunning(broker) ? own : []) {
        if (owners.has(address)) history.find("shared-address", `${address} stands for the brokers ${owners.get(address)} and ${owner}`);
        owners.set(address, owner);
      }
    }
    for (const key of [...addresses.keys(), ...this.#addresses.keys()])
      if (addresses.get(key) !== this.#addresses.get(key)) this.#changedMs.set(key, history.nowMs);
    this.#addresses = addresses;
    this.#noteUses(owners);
  }

  #noteUses(owners: ReadonlyMap<string, number>): void {
    const history = this.#history;
    for (const use of this.#uses.values()) use.untilMs = Math.min(use.untilMs, history.nowMs);
    for (const [address, owner] of owners) {
      const former = this.#uses.get(address);
      if (former !== undefined && former.owner !== owner && history.nowMs < former.untilMs + KNOWN_MS)
        history.find("reused-port", `${address} stands for broker ${owner}, and has just stood for broker ${former.owner}`);
      this.#uses.set(address, { owner, untilMs: Number.POSITIVE_INFINITY });
    }
  }
}
