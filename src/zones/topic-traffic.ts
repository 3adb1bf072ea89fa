/**
 * Counts, for each topic, how many bytes stay in a zone, cross zones, or pass between zones through the bucket. It also counts how many
 * parcels the bytes of other zones would take, from which `weir cluster cost` estimates what relays would save.
 *
 * Records for share groups are counted separately, because they cross zones even if the topic is relayed. The file also estimates how many
 * PUTs a WAL in S3 Express One Zone (`wal=express:`) takes, or would take.
 */
import type { Clock } from "../base/clock.ts";
import { ZONE_BUCKET_TIMING } from "../config/zones/zone-buckets.ts";
import {
  type ExpressWalFields,
  type ParcelCountFields,
  type ParcelDelayFields,
  type RecordPathFields,
  UNKNOWN_ZONE,
} from "../protocol/cost-report.ts";
import { WalObjectCount } from "../storage/wal/sides/object-count.ts";
import type { ClientZones, ZoneClient } from "./client-zones.ts";
import type { KnownZones } from "./known-zones.ts";

/**
 * When the traffic counters have entries for this many topics, those of deleted topics are removed. After that, this cleanup runs whenever
 * the number of entries has doubled.
 */
const FIRST_SWEEP_ENTRIES = 1024;

type RecordPaths = { -readonly [Path in keyof RecordPathFields]: number };

/** The part of a request's context that says where its client is. */
export interface CountedRequest extends ZoneClient {
  readonly connection: ZoneClient["connection"] & { readonly rack?: string | undefined };
  readonly relayed?: { readonly isOnLane?: boolean } | undefined;
}

interface CountedTopic {
  readonly topicId: string;
  readonly isInternal: boolean;
}

/** Estimates the parcels that relays would write for the bytes of other zones. `parcels/shared-parcels.ts` implements it. */
export interface ParcelEstimate {
  readonly counts: ParcelCountFields;
  readonly delay: ParcelDelayFields;
  add(bytes: number, nowMs: number, isFetch: boolean): void;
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

export interface TopicCounts {
  readonly produced: RecordPaths;
  readonly fetched: RecordPaths;
  /** The part of the crossed bytes that went between a relay and this broker. */
  readonly onLanes: { produced: number; fetched: number };
  keyedBytes: number;
  shareFetched?: RecordPaths;
}

export class TopicTraffic {
  /** The bytes that relays have carried for this leader, also those of deleted topics. */
  readonly carried = { bucketBytes: 0, laneBytes: 0 };
  readonly #parts: TopicTrafficParts;
  readonly #topics = new Map<string, TopicCounts>();
  readonly #walObjects: WalObjectCount;
  #sweepEntries = FIRST_SWEEP_ENTRIES;

  constructor(parts: TopicTrafficParts) {
    this.#parts = parts;
    this.#walObjects = new WalObjectCount({ ...ZONE_BUCKET_TIMING, intervalMs: parts.expressMs });
  }

  countProduced(request: CountedRequest, topic: CountedTopic, bytes: number, hasKeys = false): void {
    const { zones, clock } = this.#parts;
    if (zones.own === undefined) return;
    this.#walObjects.add(bytes, clock.monotonicMs());
    this.#count(request, topic, bytes, false, hasKeys);
  }

  countFetched(request: CountedRequest, topic: CountedTopic, bytes: number, isForShareGroup = false): void {
    if (this.#parts.zones.own === undefined) return;
    if (isForShareGroup) this.#countShared(request, topic, bytes);
    else this.#count(request, topic, bytes, true);
  }

  /** Takes back fetched bytes that were counted as relayed, because the relay could not read them from the bucket. */
  takeBackFetched({ topicId }: CountedTopic, bytes: number): void {
    const fetched = this.#topics.get(topicId)?.fetched;
    if (fetched === undefined || fetched.relayed < bytes) return;
    fetched.relayed -= bytes;
    this.carried.bucketBytes -= bytes;
  }

  /** The number of parcels that the bytes of all topics would take. */
  get sharedParcels(): ParcelCountFields {
    return this.#parts.parcels.counts;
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

  #count(request: CountedRequest, { topicId, isInternal }: CountedTopic, bytes: number, isFetch: boolean, hasKeys = false): void {
    // Internal topics are not counted, because their records are never relayed between zones through a bucket.
    if (isInternal || bytes === 0) return;
    const counts = this.#topics.get(topicId) ?? this.#add(topicId);
    const path = this.#findPath(request);
    (isFetch ? counts.fetched : counts.produced)[path] += bytes;
    if (hasKeys) counts.keyedBytes += bytes;
    if (path === "local" || path === "unknown") return;
    if (request.relayed !== undefined) this.carried[path === "relayed" ? "bucketBytes" : "laneBytes"] += bytes;
    if (request.relayed?.isOnLane === true) counts.onLanes[isFetch ? "fetched" : "produced"] += bytes;
    const { clock, parcels } = this.#parts;
    parcels.add(bytes, clock.monotonicMs(), isFetch);
  }

  #countShared(request: CountedRequest, { topicId, isInternal }: CountedTopic, bytes: number): void {
    if (isInternal || bytes === 0) return;
    const counts = this.#topics.get(topicId) ?? this.#add(topicId);
    const path = this.#findPath(request);
    counts.shareFetched ??= newPaths();
    // Records for share groups cross zones even if the topic is relayed. The relay in the client's zone gets them directly from the
    // leader, not through the object store.
    counts.shareFetched[path === "relayed" ? "crossed" : path] += bytes;
  }

  #findPath(request: CountedRequest): keyof RecordPaths {
    if (request.relayed !== undefined) return request.relayed.isOnLane === true ? "crossed" : "relayed";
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
    const counts = { produced: newPaths(), fetched: newPaths(), keyedBytes: 0, onLanes: { produced: 0, fetched: 0 } };
    this.#topics.set(topicId, counts);
    return counts;
  }
}
