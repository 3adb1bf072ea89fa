/** The request and response with which `weir cluster cost` collects each broker's costs. */
import { EMPTY, json, ownCall } from "./own-tags.ts";

export interface TopicCostFields {
  readonly name: string;
  /** Bytes of record batches uploaded since the broker started. */
  readonly producedBytes: number;
  /** Bytes of record batches in the object store, before Weir's compression. */
  readonly storedBytes: number;
  /** The same after it. Absent, as the next two: the broker is of an earlier release. */
  readonly objectBytes?: number;
  /** The files of its table's current snapshot. */
  readonly tableBytes?: number;
  /** Tables whose size is not known now. */
  readonly unknownTables?: number;
}

/** Stands for a client that names no zone, or one without a broker. */
export const UNKNOWN_ZONE = "unknown";

/** Bytes on the wire, in one direction. */
export interface ZonePairFields {
  readonly from: string;
  readonly to: string;
  readonly kind: "clients" | "brokers";
  readonly bytes: number;
}

/** Bytes of record batches at their owner, by where the client was. */
export interface RecordPathFields {
  readonly local: number;
  readonly crossed: number;
  readonly relayed: number;
  readonly unknown: number;
}

/** How many parcels the crossed and relayed bytes need with each value of `weir.zone.relay`. */
export interface ParcelCountFields {
  readonly reads: number;
  readonly all: number;
}

export interface TopicZoneFields {
  readonly name: string;
  /** Its `weir.zone.relay`. Null for the row of several topics. */
  readonly relay: "none" | "reads" | "all" | null;
  readonly produced: RecordPathFields;
  readonly fetched: RecordPathFields;
  /** Fetched by share groups, and no part of `fetched`. Relaying saves none of it. Absent: nothing. */
  readonly shareFetched?: RecordPathFields;
  /** The part of `produced` in batches with a key. Absent: the broker is of an earlier release. */
  readonly keyedBytes?: number;
  /** If no other topic shared them. */
  readonly parcels: ParcelCountFields;
}

/** As in `objectstore/store-usage.ts`. */
export type ZoneBucketPriceFields = Readonly<Record<"writes" | "reads" | "writtenGb" | "readGb" | "crossedGb", number>>;

/** The sums over all buckets of `zone.buckets`. */
export interface ZoneBucketFields {
  readonly writes: number;
  /** The part of `writes` that stores the WAL. */
  readonly walWrites: number;
  readonly reads: number;
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** The part of both that concerns the buckets of other zones. */
  readonly crossedBytes: number;
  /** The broker's own zone has one, which is for its parcels. */
  readonly hasParcels: boolean;
  readonly prices: ZoneBucketPriceFields;
}

/** What the records of clients need with `express:`, whichever WAL the broker has. */
export interface ExpressWalFields {
  readonly puts: number;
  readonly bytes: number;
  readonly intervalMs: number;
  readonly prices: ZoneBucketPriceFields;
}

export interface ZoneCostFields {
  /** The broker's own. */
  readonly zone: string;
  /** `zone.price` */
  readonly price: number;
  readonly pairs: readonly ZonePairFields[];
  /** Those with traffic. */
  readonly topics: readonly TopicZoneFields[];
  /** If all topics shared them. */
  readonly parcels: ParcelCountFields;
  /** Absent: the broker is of an earlier release, or its cloud has no buckets for `express:`. */
  readonly expressWal?: ExpressWalFields;
}

/** The costs of one broker since it started. */
export interface CostReportFields {
  readonly elapsedMs: number;
  /** Whose prices apply unless settings say otherwise, such as "S3". Absent: the broker is of an earlier release. */
  readonly service?: string;
  readonly requests: { readonly writes: number; readonly reads: number; readonly deletions: number };
  /** The part of `requests.writes` that stores the WAL in a bucket. Absent: none. */
  readonly walWrites?: number;
  readonly sentBytes: number;
  /** In its uploads: objects' bytes for each byte of record batches. */
  readonly objectShare: number;
  readonly prices: { readonly writes: number; readonly reads: number; readonly storage: number };
  /** Only the partitions that it leads. */
  readonly topics: readonly TopicCostFields[];
  /** Absent: the broker has no zone, or is of an earlier release. */
  readonly zones?: ZoneCostFields;
  /** No part of `requests` and `sentBytes`. Absent: the broker has no `zone.buckets`. */
  readonly zoneBuckets?: ZoneBucketFields;
}

export const GIGABYTE = 1e9;
export const MONTH_MS = 30 * 86_400_000;

export function perMonth(dollars: number, { elapsedMs }: Pick<CostReportFields, "elapsedMs">): number {
  return dollars * (MONTH_MS / Math.max(elapsedMs, 1));
}

/** In dollars: what the replica of a WAL costs in a zone bucket and on a peer. `zonePrice` is that of a GB between zones. */
export function priceReplica({ puts, bytes, prices }: Omit<ExpressWalFields, "intervalMs">, zonePrice: number) {
  const gigabytes = bytes / GIGABYTE;
  return { express: (puts / 1_000) * prices.writes + gigabytes * (prices.writtenGb + prices.crossedGb), peer: gigabytes * zonePrice };
}

export function addPaths(left: RecordPathFields, right: RecordPathFields | undefined): RecordPathFields {
  const sum = (path: keyof RecordPathFields): number => left[path] + (right?.[path] ?? 0);
  return { local: sum("local"), crossed: sum("crossed"), relayed: sum("relayed"), unknown: sum("unknown") };
}

export const COSTS_CALL = ownCall(10_101, EMPTY, json<CostReportFields>());
