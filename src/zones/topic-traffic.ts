/**
 * Counts, for each topic, how many bytes stay in a zone, cross zones, or pass between zones through the bucket. It also counts how many
 * parcels the bytes of other zones would take, from which `weir cluster cost` estimates what parcels would save.
 *
 * Records for share groups are counted separately, because they never take the bucket. The file also estimates how many
 * PUTs a WAL in S3 Express One Zone (`wal=express:`) takes, or would take.
 */
import type { Clock } from "../base/clock.ts";
import { ZONE_BUCKET_TIMING } from "../config/zones/zone-buckets.ts";
import { type ExpressWalFields, type ParcelDelayFields, type RecordPathFields, UNKNOWN_ZONE } from "../protocol/cost-report.ts";
import { WalObjectCount } from "../storage/wal/sides/object-count.ts";
import type { ClientZones, ZoneClient } from "./client-zones.ts";
import type { KnownZones } from "./known-zones.ts";
import type { RelayedWay } from "./relayed-clients.ts";

/**
 * When the traffic counters have entries for this many topics, those of deleted topics are removed. After that, this cleanup runs whenever
 * the number of entries has doubled.
 */
const FIRST_SWEEP_ENTRIES = 1024;

type RecordPaths = { -readonly [Path in keyof RecordPathFields]: number };

/** The part of a request's context that says where its client is. */
export interface CountedRequest extends ZoneClient {
  readonly connection: ZoneClient["connection"] & { readonly rack?: string | undefined; readonly relayed?: unknown };
}

interface CountedTopic {
  readonly topicId: string;
  readonly isInternal: boolean;
}

/** Estimates the parcels that relays would write for the bytes of other zones. `parcels/shared-parcels.ts` implements it. */
export interface ParcelEstimate {
  readonly count: number;
  readonly delay: ParcelDelayFields;
  add(bytes: number, nowMs: number): void;
}

export interface TopicTrafficParts {
  readonly clock: Clock;
  readonly zones: KnownZones;
  readonly clientZones: ClientZones;
  readonly parcels: ParcelEstimate;
  /**
   * The minimum interval between two PUTs of a WAL in S3 Express One Zone (`wal=express:`). It is used to estimate the number of those
   * PUTs.
   */
  readonly expressMs: number;
  exists(topicId: string): boolean;
}

const newPaths = (): RecordPaths => ({ local: 0, crossed: 0, relayed: 0, unknown: 0 });

type CountKind = "produced" | "fetched" | "shareFetched";

export interface TopicCounts {
  produced: RecordPaths;
  fetched: RecordPaths;
  /** The part of the crossed bytes that went between a relay and this broker. */
  readonly onLanes: Record<CountKind, number>;
  keyedBytes: number;
  shareFetched?: RecordPaths;
}

export class TopicTraffic {
  /** The bytes of all topics, also of deleted ones. `RelayingFields` describes them. */
  readonly totals = { bucketBytes: 0, laneBytes: 0, rackOnlyBytes: 0 };
  readonly #parts: TopicTrafficParts;
  readonly #topics = new Map<string, TopicCounts>();
  readonly #walObjects: WalObjectCount;
  #sweepEntries = FIRST_SWEEP_ENTRIES;

  constructor(parts: TopicTrafficParts) {
    this.#parts = parts;
    this.#walObjects = new WalObjectCount({ ...ZONE_BUCKET_TIMING, intervalMs: parts.expressMs });
  }

  /** `way` matters only for a relayed client. */
  countProduced(request: CountedRequest, topic: CountedTopic, bytes: number, hasKeys = false, way: RelayedWay = "lane"): void {
    const { zones, clock } = this.#parts;
    if (zones.own === undefined) return;
    this.#walObjects.add(bytes, clock.monotonicMs());
    this.#count(request, topic, bytes, way, "produced", hasKeys);
  }

  countFetched(request: CountedRequest, topic: CountedTopic, bytes: number, isForShareGroup = false, way: RelayedWay = "lane"): void {
    if (this.#parts.zones.own === undefined) return;
    this.#count(request, topic, bytes, way, isForShareGroup ? "shareFetched" : "fetched");
  }

  /** Corrects the counts of fetched bytes that should have taken the bucket, and have taken a lane. */
  moveToLane({ topicId }: CountedTopic, bytes: number): void {
    const counts = this.#topics.get(topicId);
    if (counts === undefined || counts.fetched.relayed < bytes) return;
    counts.fetched.relayed -= bytes;
    counts.fetched.crossed += bytes;
    counts.onLanes.fetched += bytes;
    this.totals.bucketBytes -= bytes;
    this.totals.laneBytes += bytes;
  }

  /** The number of parcels that the bytes of all topics would take. */
  get sharedParcels(): number {
    return this.#parts.parcels.count;
  }

  get parcelDelay(): ParcelDelayFields {
    return this.#parts.parcels.delay;
  }

  get expressWal(): Omit<ExpressWalFields, "prices" | "sentShare"> {
    return { puts: this.#walObjects.puts, bytes: this.#walObjects.bytes, intervalMs: this.#parts.expressMs };
  }

  /** Lists the produced bytes by topic id. The balancer learns from them which topics' producers stay in their zones. */
  *listProduced(): Generator<readonly [string, RecordPathFields]> {
    for (const [topicId, { produced }] of this.#topics) yield [topicId, produced];
  }

  /** Returns a topic's byte counts within and across zones, or undefined if nothing was counted for it. */
  find(topicId: string): Readonly<TopicCounts> | undefined {
    return structuredClone(this.#topics.get(topicId));
  }

  #count(
    request: CountedRequest,
    { topicId, isInternal }: CountedTopic,
    bytes: number,
    way: RelayedWay,
    kind: CountKind,
    hasKeys = false,
  ): void {
    if (isInternal || bytes === 0) return;
    const counts = this.#topics.get(topicId) ?? this.#add(topicId);
    const path = this.#findPath(request, way);
    counts[kind] ??= newPaths();
    counts[kind][path] += bytes;
    if (hasKeys) counts.keyedBytes += bytes;
    if (path === "local" || path === "unknown") return;
    const { clock, parcels, clientZones } = this.#parts;
    if (request.connection.relayed === undefined) {
      if (clientZones.find(request) === undefined) this.totals.rackOnlyBytes += bytes;
    } else if (path === "relayed") this.totals.bucketBytes += bytes;
    else {
      this.totals.laneBytes += bytes;
      counts.onLanes[kind] += bytes;
    }
    if (kind !== "shareFetched") parcels.add(bytes, clock.monotonicMs());
  }

  #findPath(request: CountedRequest, way: RelayedWay): keyof RecordPaths {
    if (request.connection.relayed !== undefined) return way === "lane" ? "crossed" : "relayed";
    const { zones, clientZones } = this.#parts;
    const zone = zones.labelOf(clientZones.find(request, request.connection.rack));
    if (zone === zones.own) return "local";
    return zone === UNKNOWN_ZONE ? "unknown" : "crossed";
  }

  #add(topicId: string): TopicCounts {
    if (this.#topics.size >= this.#sweepEntries) {
      for (const id of this.#topics.keys()) if (!this.#parts.exists(id)) this.#topics.delete(id);
      this.#sweepEntries = Math.max(FIRST_SWEEP_ENTRIES, 2 * this.#topics.size);
    }
    const counts = { produced: newPaths(), fetched: newPaths(), keyedBytes: 0, onLanes: { produced: 0, fetched: 0, shareFetched: 0 } };
    this.#topics.set(topicId, counts);
    return counts;
  }
}
