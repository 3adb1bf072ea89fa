/**
 * The services with which a broker acts as a relay: it forwards requests of clients in its availability zone to leaders in
 * other zones, and serves other relays. A broker has them if it has a zone and may have peers.
 */

import { PeriodicTasks } from "../base/periodic.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { Config } from "../config/config.ts";
import { getZonePrice } from "../config/zones/zone-bucket-prices.ts";
import type { StoreUsage } from "../objectstore/store-usage.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { Condition } from "../protocol/causes/conditions.ts";
import type { RelayCostFields } from "../protocol/cost-report.ts";
import { MemoryBudget } from "../storage/cache/memory-budget.ts";
import type { Counter } from "../telemetry/telemetry.ts";
import type { CompressedStreams } from "./compression/zone-streams.ts";
import { InboundRelays } from "./lanes/inbound-relays.ts";
import { STREAM_BYTE } from "./lanes/lane-messages.ts";
import { OwnerChannels } from "./lanes/owner-channels.ts";
import type { OpenLaneHandler } from "./lanes/owner-lane.ts";
import { ParcelBill } from "./parcels/parcel-bill.ts";
import { ParcelReader } from "./parcels/parcel-reader.ts";
import { chooseTimings } from "./parcels/parcel-timing.ts";
import { ParcelWriter, type ParcelWriterOptions } from "./parcels/parcel-writer.ts";
import { ZoneStores, type ZoneStoresOptions } from "./parcels/zone-stores.ts";
import { ReachWatch, type ReachWatchOptions } from "./reach-watch.ts";
import { RelayBuffers } from "./relay-buffers.ts";
import { RelayRoutes, type RelayRoutesOptions } from "./relay-routes.ts";
import { RelayedSlices } from "./relayed-slices.ts";
import { StrandedReaders, type StrandedReadersOptions } from "./stranded-readers.ts";
import { WayChoice } from "./way-choice.ts";

export interface RelayOptions
  extends Omit<ParcelWriterOptions, "timings" | "buffers" | "bill">,
    Pick<ZoneStoresOptions, "openSideStore">,
    Pick<RelayRoutesOptions, "topicRules" | "isDown">,
    Pick<StrandedReadersOptions, "renewLeaderEpochs"> {
  readonly config: Config;
  readonly metadata: RelayRoutesOptions["metadata"] & ReachWatchOptions["metadata"] & ZoneStoresOptions["metadata"];
  readonly peers: PeerNetwork;
  readonly streams: CompressedStreams;
  readonly storeUsage: Pick<StoreUsage, "prices">;
  /** Called with the bytes of records that this broker has relayed for one request, so that they count towards its load. */
  readonly countWork: (bytes: number) => void;
  /** If true, buffers are overwritten when they return to the pool, so that the simulator detects their use after that. */
  readonly poisonReused?: boolean;
}

/**
 * How relayed records travelled between this relay and the leader. They avoid the fee between zones in a `parcel` or in a `segment` object.
 * They take the `lane` if that is cheaper, and `peer` is the lane for records that had no other way.
 */
export type RelayWay = "parcel" | "segment" | "lane" | "peer";

/** The memory budgets of relaying. Each purpose has its own, because two brokers that relay for each other could otherwise deadlock. */
export interface RelayBudgets {
  /** The memory for the Produce requests that this broker forwards as a relay. It is held until the leader has responded. */
  readonly outgoing: MemoryBudget;
  /**
   * The memory for fetched records that this leader sends to relays. It is held until they are stored in a temporary object (parcel).
   */
  readonly shipping: MemoryBudget;
}

const CHECK_EVERY_MS = 250;
const COUNTED_WAYS = [
  "Produce parcel",
  "Produce lane",
  "Produce peer",
  "Fetch parcel",
  "Fetch segment",
  "Fetch lane",
  "Fetch peer",
  "ShareFetch peer",
];

export class Relay {
  readonly routes: RelayRoutes;
  readonly channels: OwnerChannels;
  readonly way: WayChoice;
  readonly writer: ParcelWriter;
  readonly reader: ParcelReader;
  /**
   * The clients of the single-zone buckets. `close` leaves them open, because a broker that shuts down still deletes its temporary relay
   * objects afterwards.
   */
  readonly zoneStores: ZoneStores;
  readonly stranded: StrandedReaders;
  readonly buffers: RelayBuffers;
  readonly budgets: RelayBudgets;
  readonly fetched: RelayedSlices;
  readonly onBug: (error: unknown) => void;
  readonly #options: RelayOptions;
  readonly #tasks: PeriodicTasks;
  readonly #bytes = new Map<string, Counter>();
  /** The forwarded requests that still await the leader's response. A shutdown waits for them, so that their clients learn the outcome. */
  readonly #forwarded = new Set<Promise<unknown>>();
  readonly #bill: ParcelBill;
  readonly #repeated: Counter;
  readonly #totals = { repeatedBytes: 0, failedBytes: 0 };
  #inbound: InboundRelays | undefined;
  #isDraining = false;

  constructor(options: RelayOptions) {
    const { config, metadata, metrics, streams } = options;
    this.#options = options;
    this.onBug = options.onBug;
    this.routes = new RelayRoutes(options);
    this.channels = new OwnerChannels({ ...options, peers: streams });
    const buffers = new RelayBuffers(options.clock, options.poisonReused);
    this.buffers = buffers;
    const zoneStores = new ZoneStores(options);
    this.zoneStores = zoneStores;
    const bill = new ParcelBill(config, options.storeUsage.prices);
    this.#bill = bill;
    this.writer = new ParcelWriter({ ...options, buffers, bill, timings: chooseTimings(config, zoneStores.hasOwn) });
    const prices = { zonePrice: getZonePrice(config), bill, getSentShare: streams.getSentShare };
    this.way = new WayChoice({ ...options, ...prices, writer: this.writer });
    streams.carriesRecords = () => !this.way.usesParcels;
    this.stranded = new StrandedReaders(options);
    this.reader = new ParcelReader({ ...options, buffers, bill, zoneStores });
    this.budgets = { outgoing: this.#makeBudget(), shipping: this.#makeBudget() };
    this.fetched = new RelayedSlices(this.#makeBudget(), buffers, options.clock);
    const help =
      "Bytes of records that this broker has relayed. Those by way of `lane` have crossed zones, because that was cheaper than a parcel. Those by way of `peer` have crossed too: those of share groups always do, and the others when the bucket fails.";
    for (const name of COUNTED_WAYS) {
      const [api = "", way = ""] = name.split(" ");
      this.#bytes.set(name, metrics.counter("weir_relay_bytes_total", help, { api, way }));
    }
    this.#repeated = metrics.counter(
      "weir_relay_repeated_bytes_total",
      "Bytes of fetched records that this leader did not send to a relay again, because that relay had them from another consumer.",
    );
    this.#tasks = new PeriodicTasks(options, "relaying");
    const reach = new ReachWatch(options);
    const getPauseMs = (): number | undefined =>
      this.routes.isInUse || !this.channels.isEmpty || !this.stranded.isEmpty ? CHECK_EVERY_MS : undefined;
    const checks = [() => this.#check(), () => reach.check(), () => this.stranded.check()].map((run) => this.#tasks.every(getPauseMs, run));
    const lacksZoneBucket = (): boolean => config.zoneBuckets.length > 0 && !this.writer.hasZoneBucket;
    checks.push(
      this.#tasks.every(
        () => (lacksZoneBucket() ? getPauseMs() : undefined),
        () => this.#takeZoneBucket(),
      ),
    );
    metadata.onChange(() => {
      for (const check of checks) check.wake();
    });
  }

  /** True once this broker is shutting down. It then forwards no more requests that change state, such as Produce. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Starts to accept the requests that relays forward to this broker as the leader. */
  serve(openHandler: OpenLaneHandler): void {
    const inbound = new InboundRelays(openHandler, {
      ...this.#options,
      parcels: this.reader,
      buffers: this.buffers,
      incoming: this.#makeBudget(),
      onRepeated: (bytes) => {
        this.#repeated.add(bytes);
        this.#totals.repeatedBytes += bytes;
      },
    });
    this.#inbound = inbound;
    this.#options.streams.onStream((relay, connection) => inbound.accept(relay, connection), STREAM_BYTE);
  }

  count(api: "Produce" | "Fetch" | "ShareFetch", way: RelayWay, bytes: number): void {
    this.#bytes.get(`${api} ${way}`)?.add(bytes);
    if (way === "peer" && api !== "ShareFetch") this.#totals.failedBytes += bytes;
    this.#options.countWork(bytes);
  }

  reportCosts(): Omit<RelayCostFields, "bucketBytes" | "laneBytes"> {
    const { counts, getSentShare } = this.#options.streams;
    return { ...counts, ...this.#totals, parcelDollars: this.#bill.dollars, laneShare: getSentShare() };
  }

  /** Tracks a forwarded request, so that `drain` waits for its outcome. */
  track<Outcome>(outcome: Promise<Outcome>): Promise<Outcome> {
    const forget = (): void => void this.#forwarded.delete(outcome);
    this.#forwarded.add(outcome);
    outcome.then(forget, forget);
    return outcome;
  }

  /**
   * Waits during a shutdown until the forwarded requests are answered, for at most `withinMs`. This must come before the broker leaves the
   * cluster, because the leaders then disconnect it.
   */
  async drain(withinMs: number): Promise<void> {
    this.#isDraining = true;
    if (this.#forwarded.size > 0) await withDeadline(this.#options.clock, withinMs, Promise.allSettled(this.#forwarded));
  }

  getWarnings(): readonly Condition[] {
    return this.writer.getWarnings();
  }

  /** Stops relaying, and ends all relayed client connections at once. */
  close(): void {
    this.#tasks.close();
    this.channels.close();
    this.#inbound?.close();
    this.writer.stop();
  }

  #check(): void {
    this.routes.refresh();
    this.channels.check();
  }

  async #takeZoneBucket(): Promise<void> {
    const store = await this.zoneStores.tryOpenOwn();
    if (store !== undefined) this.writer.useZoneBucket(store);
  }

  #makeBudget(): MemoryBudget {
    return new MemoryBudget(Math.ceil(this.#options.config.requestMemoryBytes / 2));
  }
}
