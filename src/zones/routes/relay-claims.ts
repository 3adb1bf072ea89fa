/**
 * Decides for which brokers of other zones this broker is the relay, and records that in the metadata log. A port is open before its route
 * is recorded. A claim is a compare-and-set, so a zone has one relay for each owner, and an address has one use.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { findRelayPorts, listRelayedListeners } from "../../config/zones/relay-settings.ts";
import { hasMark, isLeaving } from "../../metadata/balance/marks.ts";
import { isRunning, isServing } from "../../metadata/broker-status.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { BrokerView, ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { RELAY_ROUTES, type RelayEntry, toPortEntry, toRouteEntry } from "../../metadata/maps/relay-routes.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { LastingFacts } from "./lasting-facts.ts";
import type { RelayAddresses, Route } from "./relay-addresses.ts";
import { planRelays } from "./relay-plan.ts";
import type { RelayPorts } from "./relay-ports.ts";

export interface RelayClaimsOptions {
  readonly config: Config;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metadata: Pick<ClusterMetadata, "alterConfigs"> & { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly isDown: (nodeId: number) => boolean;
  readonly addresses: RelayAddresses;
  readonly ports: RelayPorts;
  /** Called when this broker finds that it cannot reach an owner, although nobody doubts that the owner runs. */
  readonly onUnreached: (owner: number) => void;
}

/** How long the planned relay has for a claim. After that, any relay of the zone takes the route, and a leaving one gives it up. */
const CLAIM_WITHIN_MS = 2_000;
/** An owner must be silent for this long before it counts as unreached, and must respond as long before that ends. */
const STEADY_MS = 5_000;
/** Clients read the addresses at least every 5 minutes. An address is reserved for twice as long, and so is the route of a stopped owner. */
const REMEMBERED_MS = 600_000;
/** franz-go takes a coordinator's address only from Metadata, and lets 5 s pass between two such requests. It needs the former port until then. */
const PORT_KEPT_MS = 10_000;
const WRITE_DEADLINE_MS = 5_000;

export class RelayClaims {
  isDraining = false;
  /** The owners for which no port of the range was free. */
  withoutPort: readonly number[] = [];
  readonly #options: RelayClaimsOptions;
  readonly #facts: LastingFacts;
  readonly #unreached = new Set<number>();

  constructor(options: RelayClaimsOptions) {
    this.#options = options;
    this.#facts = new LastingFacts(options.clock);
  }

  /** The routes for which this broker is the relay. */
  listOwn(): readonly Route[] {
    return this.#options.addresses.routes.filter(({ relay }) => relay === this.#options.config.nodeId);
  }

  reaches(owner: number): boolean {
    return !this.#unreached.has(owner);
  }

  /** Makes the changes that are due. A write that fails is repeated by the next call. */
  async check(): Promise<void> {
    const { config, metadata } = this.#options;
    const { image } = metadata;
    const owners = image.brokers().filter((broker) => isRunning(broker) && broker.rack !== undefined && broker.rack !== config.rack);
    this.#facts.beginRound();
    this.#watchReach(owners);
    this.#closeFormerPorts();
    const entries = [...this.#listForgotten(), ...this.#plan(owners)];
    const changes = RELAY_ROUTES.planChanges(image, entries);
    if (changes.length > 0) await metadata.alterConfigs(changes, WRITE_DEADLINE_MS).catch(ignoreTrouble);
  }

  /** A suspected owner is left to the takeover. If its clients moved to another address, they would send their batches twice. */
  #watchReach(owners: readonly BrokerView[]): void {
    const { config, metadata, peers, logger, onUnreached } = this.#options;
    for (const owner of this.#unreached) if (!owners.some(({ nodeId }) => nodeId === owner)) this.#unreached.delete(owner);
    for (const { nodeId: peer } of findRelayPorts(config) === undefined ? [] : owners) {
      if (isAnswering(peers.getState(peer)) === this.reaches(peer) || !this.#facts.lasts(`reach ${peer} ${this.reaches(peer)}`, STEADY_MS))
        continue;
      if (this.#unreached.delete(peer)) logger.info("relay.reaches", `this relay reaches broker ${peer} again`, { peer });
      else if (metadata.image.getSuspicion(peer) === undefined) {
        this.#unreached.add(peer);
        const remedy = "Check the network between the brokers' peer listeners.";
        logger.warn("relay.unreached", `this relay cannot reach broker ${peer}, so its clients get another address for it`, {
          peer,
          remedy,
        });
        onUnreached(peer);
      }
    }
  }

  #closeFormerPorts(): void {
    const { ports } = this.#options;
    const used = new Set(this.listOwn().flatMap((route) => [...route.ports.values()]));
    for (const port of ports.list()) if (!used.has(port) && this.#facts.lasts(`unused ${port}`, PORT_KEPT_MS)) ports.close(port);
  }

  /** Lists the removals of entries that no client can still know. */
  #listForgotten(): RelayEntry[] {
    const { addresses, metadata } = this.#options;
    const { image } = metadata;
    const used = new Set<string>();
    for (const { name, owner, addresses: ofListeners } of addresses.routes) {
      const broker = image.getBroker(owner);
      if (broker === undefined || !isRunning(broker)) continue;
      used.add(name);
      for (const [listenerName, address] of ofListeners) used.add(toPortEntry({ ...address, owner, listenerName })[0]);
    }
    const { routes, ports } = addresses.readEntries(image);
    return [...routes, ...ports].flatMap(({ name }) =>
      !used.has(name) && this.#facts.lasts(name, REMEMBERED_MS) ? [[name, undefined]] : [],
    );
  }

  #plan(owners: readonly BrokerView[]): RelayEntry[] {
    const { config, metadata, addresses, ports, logger } = this.#options;
    const { image } = metadata;
    const relays = image.brokers().flatMap((broker) => (broker.rack === config.rack && this.#mayRelay(broker) ? [broker.nodeId] : []));
    const isWilling = relays.includes(config.nodeId);
    const routes = new Map(addresses.routes.filter(({ zone }) => zone === config.rack).map((route) => [route.owner, route]));
    const plan = planRelays(new Map(owners.map(({ nodeId }) => [nodeId, routes.get(nodeId)?.relay])), relays);
    const entries = new Map<string, string | undefined>();
    for (const { name, owner, ports: ofListeners } of this.listOwn()) {
      const isOpen = ofListeners.entries().every(([listenerName, port]) => ports.tryOpen({ owner, listenerName }, port));
      const mayBeTaken = plan.has(owner) && config.get("zone.relay") !== "none";
      const isKept = isWilling || (mayBeTaken && !this.#facts.lasts(`offered ${owner}`, CLAIM_WITHIN_MS));
      if (!isOpen || !isKept || !this.reaches(owner) || image.getBroker(owner)?.rack === config.rack) entries.set(name, undefined);
    }
    const withoutPort: number[] = [];
    for (const owner of isWilling ? owners.filter(({ nodeId }) => this.reaches(nodeId)) : []) {
      const isVacant = !relays.includes(routes.get(owner.nodeId)?.relay ?? -1);
      if (plan.get(owner.nodeId) !== config.nodeId && !(isVacant && this.#facts.lasts(`vacant ${owner.nodeId}`, CLAIM_WITHIN_MS))) continue;
      const claim = this.#tryClaim(owner);
      if (claim === undefined) withoutPort.push(owner.nodeId);
      for (const [name, value] of claim ?? []) entries.set(name, value);
    }
    const remedy = "Widen zone.relay.ports.";
    if (withoutPort.some((owner) => !this.withoutPort.includes(owner)))
      logger.warn("relay.no-port", "no port is free, so this broker is no relay for some brokers", {
        peers: withoutPort.join(","),
        remedy,
      });
    this.withoutPort = withoutPort;
    return [...entries];
  }

  /** Of another broker, only its marks are known. If it has no ports, its part of the plan stays vacant. */
  #mayRelay(broker: BrokerView): boolean {
    const { config, metadata, isDown } = this.#options;
    const { image } = metadata;
    if (broker.nodeId === config.nodeId && (this.isDraining || findRelayPorts(config) === undefined)) return false;
    const failsClients = hasMark(image, broker, "unproven") || hasMark(image, broker, "unreachable");
    return allows(image, "relays") && isServing(broker) && !isLeaving(image, broker) && !failsClients && !isDown(broker.nodeId);
  }

  /** Opens a port for each listener that both brokers have, and returns the entries of the route. */
  #tryClaim({ nodeId: owner, listeners: ofOwner }: BrokerView): RelayEntry[] | undefined {
    const { config, metadata, addresses, ports } = this.#options;
    const own = metadata.image.getBroker(config.nodeId)!;
    const relayed = listRelayedListeners(config);
    const listeners = own.listeners.filter(
      ({ name, securityProtocol }) =>
        relayed.includes(name) && ofOwner.some((other) => other.name === name && other.securityProtocol === securityProtocol),
    );
    if (listeners.length === 0) return [];
    const held = this.listOwn().find((route) => route.owner === owner)?.ports;
    const known = addresses.readEntries(metadata.image).ports.filter((port) => own.listeners.some(({ host }) => host === port.host));
    const opened = new Map<string, number>();
    const entries: RelayEntry[] = [];
    for (const { name: listenerName, host } of listeners) {
      const [use, heldPort] = [{ owner, listenerName }, held?.get(listenerName)];
      const port =
        heldPort !== undefined && ports.tryOpen(use, heldPort) ? heldPort : ports.tryOpenAny(use, findRelayPorts(config)!, known);
      if (port === undefined) return undefined;
      opened.set(listenerName, port);
      entries.push(toPortEntry({ ...use, host, port }));
    }
    return [...entries, toRouteEntry({ owner, zone: own.rack!, relay: own.nodeId, relayEpoch: own.brokerEpoch, ports: opened })];
  }
}
