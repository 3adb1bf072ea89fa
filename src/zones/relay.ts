/**
 * Both parts of relaying (decision 0092). As a relay, this broker copies the bytes of its zone's clients to owners in other zones. As an
 * owner, it serves the clients of other relays. A broker has them if it has a zone and may have peers.
 */

import { hostOf } from "../base/ip-address.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import type { Config } from "../config/config.ts";
import { findRelayPorts } from "../config/zones/relay-settings.ts";
import { getZonePrice } from "../config/zones/zone-bucket-prices.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { StoreUsage } from "../objectstore/store-usage.ts";
import type { Condition } from "../protocol/causes/conditions.ts";
import type { RelayCostFields } from "../protocol/cost-report.ts";
import type { Counter } from "../telemetry/telemetry.ts";
import type { CompressedStreams } from "./compression/zone-streams.ts";
import { InboundLanes, type InboundLanesOptions } from "./lanes/inbound-lanes.ts";
import { LANE_BYTE } from "./lanes/lane-messages.ts";
import { OutboundLanes, type OutboundLanesOptions } from "./lanes/outbound-lanes.ts";
import type { CountedWay } from "./lanes/relay-end.ts";
import { FetchedEnds } from "./parcels/fetched-ends.ts";
import { ParcelBill } from "./parcels/parcel-bill.ts";
import { ParcelReader } from "./parcels/parcel-reader.ts";
import { chooseTimings } from "./parcels/parcel-timing.ts";
import { ParcelWriter, type ParcelWriterOptions } from "./parcels/parcel-writer.ts";
import { TailShipper } from "./parcels/tail-shipper.ts";
import { ZoneStores, type ZoneStoresOptions } from "./parcels/zone-stores.ts";
import { RelayBuffers } from "./relay-buffers.ts";
import type { RelayDrain } from "./relayed-clients.ts";
import { RelayAddresses } from "./routes/relay-addresses.ts";
import { RelayClaims, type RelayClaimsOptions } from "./routes/relay-claims.ts";
import { RelayPorts, type RelayPortsOptions } from "./routes/relay-ports.ts";
import { WayChoice } from "./way-choice.ts";
import type { ZoneTraffic } from "./zone-traffic.ts";

export interface RelayOptions
  extends Omit<ParcelWriterOptions, "timings" | "buffers" | "bill">,
    Pick<ZoneStoresOptions, "openSideStore">,
    Pick<RelayClaimsOptions, "peers" | "isDown">,
    Pick<RelayPortsOptions, "listenBeside">,
    Pick<OutboundLanesOptions, "storage" | "countWork">,
    Pick<InboundLanesOptions, "topicRules" | "ranges" | "serve"> {
  readonly config: Config;
  readonly metadata: RelayClaimsOptions["metadata"] & ZoneStoresOptions["metadata"] & Pick<ClusterMetadata, "onChange">;
  readonly streams: CompressedStreams;
  readonly traffic: ZoneTraffic;
  readonly storeUsage: Pick<StoreUsage, "prices">;
  /** If true, buffers are overwritten when they return to the pool, so that the simulator detects their use after that. */
  readonly poisonReused?: boolean;
}

const CHECK_EVERY_MS = 1_000;
const DRAIN_CHECK_MS = 50;
/** The steps of a relay's stop take at most this long. franz-go may need 5 s before it reads the new addresses. */
const DRAIN_MS = { change: 2_000, routes: 4_000, clients: 7_000, connections: 2_000, refresh: 500 };
/** The clients have left a stopping relay when none has sent a byte for this long. */
const QUIET_MS = 1_200;
const COUNTED_WAYS = ["Produce parcel", "Produce lane", "Produce peer", "Fetch parcel", "Fetch segment", "Fetch lane", "Fetch peer"];
const MEBIBYTE = 1024 * 1024;
const ROOM_BYTES = { least: 8 * MEBIBYTE, most: 64 * MEBIBYTE };

export class Relay {
  readonly addresses: RelayAddresses;
  readonly writer: ParcelWriter;
  /**
   * The clients of the single-zone buckets. `close` leaves them open, because a broker that shuts down still deletes its temporary relay
   * objects afterwards.
   */
  readonly zoneStores: ZoneStores;
  readonly #options: RelayOptions;
  readonly #tasks: PeriodicTasks;
  readonly #ports: RelayPorts;
  readonly #claims: RelayClaims;
  readonly #outbound: OutboundLanes;
  readonly #inbound: InboundLanes;
  readonly #bill: ParcelBill;
  readonly #totals = { repeatedBytes: 0, failedBytes: 0 };
  #checkSoon = (): void => {};

  constructor(options: RelayOptions) {
    const { config, metadata, metrics, streams, traffic, isDown } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options, "relaying");
    this.zoneStores = new ZoneStores(options);
    this.#bill = new ParcelBill(config, options.storeUsage.prices);
    const ofParcels = { ...options, buffers: new RelayBuffers(options.clock, options.poisonReused), bill: this.#bill };
    const writer = new ParcelWriter({ ...ofParcels, timings: chooseTimings(config, this.zoneStores.hasOwn) });
    const way = new WayChoice({ ...ofParcels, zonePrice: getZonePrice(config), getSentShare: streams.getSentShare, writer });
    const reader = new ParcelReader({ ...ofParcels, zoneStores: this.zoneStores });
    this.writer = writer;
    streams.carriesRecords = () => !way.usesParcels;

    const roomBytes = Math.min(Math.max(config.requestMemoryBytes >> 2, ROOM_BYTES.least), ROOM_BYTES.most);
    const ofLanes = { ...options, ...this.#makeReports(), roomBytes, writer, reader, way };
    const shipper = new TailShipper(ofLanes);
    this.#inbound = new InboundLanes({ ...ofLanes, shipper, fetchedEnds: new FetchedEnds(), topicTraffic: traffic.topics });
    streams.onStream((relayId, stream) => this.#inbound.accept(relayId, stream), LANE_BYTE);
    this.#outbound = new OutboundLanes({
      ...ofLanes,
      mayOpen: (owner) => {
        const broker = metadata.image.getBroker(owner);
        const isConnected = streams.getState(owner)?.isConnected === true;
        return broker !== undefined && isRunning(broker) && isConnected && !isDown(owner) && this.#claims.reaches(owner);
      },
      hasPort: (owner) => this.#ports.has(owner),
      meter: (socket, listenerName) =>
        traffic.meterClient(socket, { listenerName, host: hostOf(socket.remoteAddress), clientId: `zone=${config.rack}`, rack: undefined }),
    });

    const isTls = (listenerName: string) => config.listeners.some(({ name, security }) => name === listenerName && security?.tls);
    this.#ports = new RelayPorts({
      ...options,
      accept: ({ owner, listenerName }, socket) => this.#outbound.accept(owner, { listenerName, isTls: isTls(listenerName) }, socket),
    });
    this.addresses = new RelayAddresses({ ...options, nodeId: config.nodeId, clientZones: traffic.clientZones });
    const onUnreached = (owner: number): void => this.#outbound.close(owner);
    this.#claims = new RelayClaims({ ...options, addresses: this.addresses, ports: this.#ports, onUnreached });
    const routesHelp = "Brokers of other zones for which this broker is the relay.";
    metrics.observedGauge("weir_relay_routes", routesHelp, () => this.#claims.listOwn().length);
    const connectionsHelp = "Client connections that this broker relays to other zones.";
    metrics.observedGauge("weir_relay_connections", connectionsHelp, () => this.#outbound.listEnds().length);
  }

  start(): void {
    const { config, metadata } = this.#options;
    const isInUse = (): boolean => {
      const { routes, ports } = this.addresses.readEntries(metadata.image);
      return findRelayPorts(config) !== undefined || routes.length + ports.length > 0 || !this.#outbound.isEmpty;
    };
    let isDue = true;
    const claims = this.#tasks.every(
      () => (isInUse() ? (isDue ? 0 : CHECK_EVERY_MS) : undefined),
      () => {
        isDue = false;
        return this.#claims.check();
      },
    );
    this.#checkSoon = () => {
      isDue = true;
      claims.reschedule();
    };
    // This task is apart from the claims, because those can wait for the bucket.
    const lanes = this.#tasks.every(
      () => (isInUse() ? CHECK_EVERY_MS : undefined),
      () => {
        this.addresses.refresh();
        this.#outbound.check();
      },
    );
    const lacksZoneBucket = (): boolean => config.zoneBuckets.length > 0 && !this.writer.hasZoneBucket && isInUse();
    const bucket = this.#tasks.every(
      () => (lacksZoneBucket() ? CHECK_EVERY_MS / 4 : undefined),
      () => this.#takeZoneBucket(),
    );
    metadata.onChange(() => {
      this.addresses.refresh();
      this.#checkSoon();
      for (const task of [lanes, bucket]) task.wake();
    });
    this.addresses.refresh();
  }

  reportCosts(): Omit<RelayCostFields, "bucketBytes" | "laneBytes"> {
    const { counts, getSentShare } = this.#options.streams;
    return { ...counts, ...this.#totals, parcelDollars: this.#bill.dollars, laneShare: getSentShare() };
  }

  /** Moves this relay's clients to other addresses, within `withinMs`. */
  drain(withinMs: number): RelayDrain {
    const untilMs = this.#options.clock.monotonicMs() + withinMs;
    this.#claims.isDraining = true;
    this.#checkSoon();
    const whenChanged = this.#waitFor(() => this.#isUnused(), Math.min(DRAIN_MS.change, withinMs / 4));
    return { whenChanged, whenLeft: this.#endClients(untilMs) };
  }

  async #endClients(untilMs: number): Promise<void> {
    if (this.#isUnused()) return;
    await this.#waitFor(() => this.#claims.listOwn().length === 0, DRAIN_MS.routes, untilMs);
    await this.#awaitQuiet(untilMs - DRAIN_MS.refresh);
    for (const port of this.#ports.list()) this.#ports.close(port);
    for (const end of this.#outbound.listEnds()) end.leave();
    await this.#waitFor(() => this.#isUnused(), DRAIN_MS.connections, untilMs);
    // An idle client reads the addresses when its connection closes. All that it knows may lead to this machine.
    await this.#waitFor(() => false, DRAIN_MS.refresh, untilMs);
  }

  /** Closes the connections that other relays bring to this broker, after their open responses. Its lanes end when it leaves the cluster. */
  async drainRelayed(withinMs: number): Promise<void> {
    const ends = this.#inbound.listEnds();
    for (const end of ends) end.drain();
    await this.#waitFor(() => ends.every(({ isGone }) => isGone), withinMs);
  }

  getWarnings(): readonly Condition[] {
    const { withoutPort } = this.#claims;
    const text = `zone.relay.ports has no free port, so this broker is no relay for the brokers ${withoutPort.join(", ")}`;
    return [...this.writer.getWarnings(), ...(withoutPort.length === 0 ? [] : [{ text }])];
  }

  /** Stops relaying, and ends all relayed client connections at once. */
  close(): void {
    this.#tasks.close();
    for (const port of this.#ports.list()) this.#ports.close(port);
    this.#outbound.close();
    this.#inbound.close();
    this.writer.stop();
  }

  #makeReports(): Pick<OutboundLanesOptions, "count" | "onRepeated" | "onDamaged"> {
    const { metrics, logger } = this.#options;
    const help =
      "Bytes of Produce requests that this broker has sent as a relay, and of fetched records that it has sent to relays. Those by way of `lane` have crossed zones, because that was cheaper or faster than the bucket. Those by way of `peer` have crossed because the bucket failed.";
    const counters = new Map<string, Counter>();
    for (const name of COUNTED_WAYS) {
      const [api = "", way = ""] = name.split(" ");
      counters.set(name, metrics.counter("weir_relay_bytes_total", help, { api, way }));
    }
    const repeated = metrics.counter(
      "weir_relay_repeated_bytes_total",
      "Bytes of fetched records that this leader did not send to a relay again, because that relay had them from another consumer.",
    );
    return {
      count: (api, way: CountedWay, bytes) => {
        counters.get(`${api} ${way}`)?.add(bytes);
        if (way === "peer") this.#totals.failedBytes += bytes;
      },
      onRepeated: (bytes) => {
        repeated.add(bytes);
        this.#totals.repeatedBytes += bytes;
      },
      onDamaged: (reason) => logger.warn("peer.stream-damaged", `a lane was closed, because it has delivered ${reason}`, { kind: "relay" }),
    };
  }

  #isUnused(): boolean {
    return this.#outbound.listEnds().every((end) => end.isFinished);
  }

  async #awaitQuiet(untilMs: number): Promise<void> {
    const { clock, config } = this.#options;
    const [beganMs, lingerMs] = [clock.monotonicMs(), config.getNumber("drain.linger.ms")];
    let heard = { count: this.#outbound.heardCount, atMs: beganMs };
    const isQuiet = (): boolean => {
      const nowMs = clock.monotonicMs();
      if (heard.count !== this.#outbound.heardCount) heard = { count: this.#outbound.heardCount, atMs: nowMs };
      return nowMs - heard.atMs >= QUIET_MS && nowMs - beganMs >= lingerMs;
    };
    await this.#waitFor(isQuiet, Math.max(DRAIN_MS.clients, lingerMs), untilMs);
  }

  async #waitFor(isDone: () => boolean, withinMs: number, untilMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { clock } = this.#options;
    const endMs = Math.min(clock.monotonicMs() + withinMs, untilMs);
    while (!isDone() && !this.#tasks.isClosed && clock.monotonicMs() < endMs) await clock.sleep(DRAIN_CHECK_MS);
  }

  async #takeZoneBucket(): Promise<void> {
    const store = await this.zoneStores.tryOpenOwn();
    if (store !== undefined) this.writer.useZoneBucket(store);
  }
}
