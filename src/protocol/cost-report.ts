/** The request and response with which `weir cluster cost` collects each broker's costs. */
import { EMPTY, json, ownCall } from "./own-tags.ts";

export interface TopicCostFields {
  readonly name: string;
  /** Bytes of record batches uploaded since the broker started. */
  readonly producedBytes: number;
  /** Bytes of record batches in the object store, before Weir's compression. */
  readonly storedBytes: number;
  /** The stored bytes after Weir's compression. */
  readonly objectBytes: number;
  /** The size of the files in the current snapshot of the topic's Iceberg table. */
  readonly tableBytes: number;
  /** The number of Iceberg tables that are missing from `tableBytes`, because their size is not known now. */
  readonly unknownTables: number;
}

/** The name under which a report shows topics that the client may not describe. No real topic can have this name. */
export const HIDDEN_TOPICS = "(hidden by ACLs)";

/** The zone name that is used for a client that names no zone, or names a zone without a broker. */
export const UNKNOWN_ZONE = "unknown";

/** The network bytes that were sent from one zone to another, in one direction. */
export interface ZonePairFields {
  readonly from: string;
  readonly to: string;
  readonly kind: "clients" | "brokers";
  readonly bytes: number;
}

/**
 * The bytes of record batches at a partition's leader, by their way: within the zone (`local`), over the network between zones
 * (`crossed`), to or from a relay through the bucket (`relayed`), or to or from an unknown zone.
 */
export interface RecordPathFields {
  readonly local: number;
  readonly crossed: number;
  readonly relayed: number;
  readonly unknown: number;
}

export interface ParcelDelayFields {
  /** How long a parcel collects records, unless it is full. */
  readonly intervalMs: number;
  /** The usual time of its PUT and a GET together. It is an assumption about the kind of bucket, and no measurement. */
  readonly requestsMs: number;
}

export interface LaneByteFields {
  readonly produced: number;
  readonly fetched: number;
  /** It is absent if share groups have fetched nothing. */
  readonly shareFetched?: number;
}

export interface TopicZoneFields {
  readonly name: string;
  /** It is present only if the topic has `weir.zone.parcels=true`, and never in the row HIDDEN_TOPICS. */
  readonly allowsParcels?: true;
  readonly produced: RecordPathFields;
  readonly fetched: RecordPathFields;
  /** The bytes that share groups have fetched, which `fetched` does not include. They never take the bucket. Absent if there are none. */
  readonly shareFetched?: RecordPathFields;
  /** The part of `produced` that is in batches with a key. */
  readonly keyedBytes: number;
  /** The parts of the three `crossed` counts that went over the lanes of relays. Absent if there are none. */
  readonly onLanes?: LaneByteFields;
}

/** The prices of a zone bucket, in dollars for 1,000 requests or for a GB. See `ZoneBucketPrices` in `objectstore/store-usage.ts`. */
export type ZoneBucketPriceFields = Readonly<Record<"writes" | "reads" | "writtenGb" | "readGb" | "crossedGb", number>>;

/** One broker's requests and bytes, summed over all buckets of `zone.buckets`. */
export interface ZoneBucketFields {
  readonly writes: number;
  /** The number of `writes` that store the WAL. */
  readonly walWrites: number;
  readonly reads: number;
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** The part of `sentBytes` and `receivedBytes` that went to or came from buckets in other zones. */
  readonly crossedBytes: number;
  /** Whether the broker's own zone has a bucket for the temporary objects that carry relayed records. */
  readonly hasParcels: boolean;
  readonly prices: ZoneBucketPriceFields;
}

/**
 * Estimates the PUT requests and bytes that this broker's produce traffic would need if its WAL were replicated to a zone bucket
 * (`express:`). Every broker makes this estimate, whatever kind of WAL it really has.
 */
export interface ExpressWalFields {
  readonly puts: number;
  readonly bytes: number;
  readonly intervalMs: number;
  readonly prices: ZoneBucketPriceFields;
  /** The share of `bytes` that a replica on a peer sends, or would send. */
  readonly sentShare: number;
}

/** The bytes that a broker has written to its streams to other zones, before and after compression. */
export interface StreamCountFields {
  readonly bytes: number;
  readonly sentBytes: number;
}

export interface WalStreamFields extends StreamCountFields {
  /** It is absent while the replica is compressed only because the cluster has no tenant. */
  readonly compression?: "on" | "off" | "ended-by-tenants";
  /** With "ended-by-tenants", the share of its bytes that the replica would send if it were compressed. */
  readonly compressedShare?: number;
}

/** What relaying has really taken at one broker. `bytes` and `sentBytes` are those of its lanes. */
export interface RelayCostFields extends StreamCountFields {
  /** The records of this broker's partitions by their way, also those of deleted topics. */
  readonly bucketBytes: number;
  readonly laneBytes: number;
  /** Fetched bytes that were not sent again, because their relay had them. */
  readonly repeatedBytes: number;
  /** Bytes that took a lane because parcels had failed. */
  readonly failedBytes: number;
  readonly parcelDollars: number;
  /** The share of their bytes that lanes send now, or would send. */
  readonly laneShare: number;
}

export interface RelayingFields extends RelayCostFields {
  /** Whether the broker has `zone.relay.ports`. */
  readonly hasPorts: boolean;
  /** Whether an operator has set `zone.relay=none`. */
  readonly isTurnedOff: boolean;
  /** The cluster format that relays need. It is absent if the cluster has it. */
  readonly neededFormat?: number;
  /** The bytes of records that crossed zones for clients whose zone is known only by `client.rack`. Such clients get no relay. */
  readonly rackOnlyBytes: number;
}

export interface ZoneCostFields {
  /** The broker's own zone. */
  readonly zone: string;
  /** The price of a GB between two zones, in dollars (`zone.price`). */
  readonly price: number;
  readonly pairs: readonly ZonePairFields[];
  /** The topics that have traffic. */
  readonly topics: readonly TopicZoneFields[];
  /** How many temporary objects (parcels) would carry the cross-zone records of all topics through a bucket. */
  readonly parcels: number;
  readonly parcelDelay: ParcelDelayFields;
  /** The estimated usage of an `express:` WAL. It is absent if the broker's cloud has no zone buckets. */
  readonly expressWal?: ExpressWalFields;
  readonly walStream?: WalStreamFields;
  /** It is absent at a broker without peers. Without it, the fields about parcels are not used. */
  readonly relaying?: RelayingFields;
}

/** The costs of one broker since it started. */
export interface CostReportFields {
  readonly elapsedMs: number;
  /** The storage service whose prices apply unless settings override them, such as "S3". */
  readonly service: string;
  readonly requests: { readonly writes: number; readonly reads: number; readonly deletions: number };
  /** The number of `requests.writes` that store the WAL in a bucket. It is absent if there are none. */
  readonly walWrites?: number;
  readonly sentBytes: number;
  /** The compression ratio of this broker's uploads: the bytes of the objects divided by the bytes of the record batches in them. */
  readonly objectShare: number;
  readonly prices: { readonly writes: number; readonly reads: number; readonly storage: number };
  /** The costs by topic, only for the partitions that this broker leads. */
  readonly topics: readonly TopicCostFields[];
  /** The traffic between zones. It is absent if the broker has no zone. */
  readonly zones?: ZoneCostFields;
  /** The usage of zone buckets, which is not included in `requests` and `sentBytes`. Absent if the broker has no `zone.buckets`. */
  readonly zoneBuckets?: ZoneBucketFields;
}

export const GIGABYTE = 1e9;
export const MONTH_MS = 30 * 86_400_000;
/** A broker takes parcels only if they save this share of the price of its lanes. */
export const LEAST_PARCEL_SAVING = 0.2;

export function perMonth(dollars: number, { elapsedMs }: Pick<CostReportFields, "elapsedMs">): number {
  return dollars * (MONTH_MS / Math.max(elapsedMs, 1));
}

/**
 * Returns what a WAL replica costs in dollars, in a zone bucket (`express`) and on a broker in another zone (`peer`). `zonePrice` is what
 * a GB of the WAL costs between zones, which is the fee for its compressed bytes.
 */
export function priceReplica({ puts, bytes, prices }: Pick<ExpressWalFields, "puts" | "bytes" | "prices">, zonePrice: number) {
  const gigabytes = bytes / GIGABYTE;
  return { express: (puts / 1_000) * prices.writes + gigabytes * (prices.writtenGb + prices.crossedGb), peer: gigabytes * zonePrice };
}

export function addPaths(left: RecordPathFields, right: RecordPathFields | undefined): RecordPathFields {
  const sum = (path: keyof RecordPathFields): number => left[path] + (right?.[path] ?? 0);
  return { local: sum("local"), crossed: sum("crossed"), relayed: sum("relayed"), unknown: sum("unknown") };
}

export const getRemoteBytes = ({ crossed, relayed }: RecordPathFields): number => crossed + relayed;

export const COSTS_CALL = ownCall(10_101, EMPTY, json<CostReportFields>());
