/**
 * What this process has asked of the object store, and for which topics, since it started: `weir cluster cost` shows it in dollars. Prices
 * are in the classes of Amazon S3 (https://aws.amazon.com/s3/pricing/). Deletions are free.
 */
export const STORE_OPERATIONS = ["createOnce", "put", "get", "getTail", "head", "list", "delete"] as const;
export type StoreOperation = (typeof STORE_OPERATIONS)[number];

export interface StorePrices {
  /** Dollars for 1,000 PUT, COPY, POST or LIST requests. */
  readonly writes: number;
  /** Dollars for 1,000 GET or HEAD requests. */
  readonly reads: number;
  /** Dollars for a GB (10^9 bytes) in a month. */
  readonly storage: number;
}

/** S3 Standard in us-east-1. */
export const S3_PRICES: StorePrices = { writes: 0.005, reads: 0.0004, storage: 0.023 };

/** A bucket of `zone.buckets`. Its objects live for a minute at most, so their storage is left out. */
export interface ZoneBucketPrices extends Omit<StorePrices, "storage"> {
  /** Dollars for a GB that is written, and for one that is read. */
  readonly writtenGb: number;
  readonly readGb: number;
  /** Further dollars for a GB between the bucket and another zone. */
  readonly crossedGb: number;
}

/** S3 Express One Zone in us-east-1. AWS lists no fee for another zone, and nobody has verified that there is none. */
export const EXPRESS_PRICES: ZoneBucketPrices = { writes: 0.00113, reads: 0.00003, writtenGb: 0.0032, readGb: 0.0006, crossedGb: 0 };

export type RequestClass = "writes" | "reads" | "deletions";

const CLASSES: Readonly<Record<StoreOperation, RequestClass>> = {
  createOnce: "writes",
  put: "writes",
  list: "writes",
  get: "reads",
  getTail: "reads",
  head: "reads",
  delete: "deletions",
};

/** The folder of `storage/wal/sides/bucket-keys.ts`, below that of the cluster. */
const WAL_KEY = /^[^/]+\/wal\//;
/** The folder of `metadata/log/keys.ts`. */
const METADATA_KEY = /^[^/]+\/meta\//;

export function priceOfRequests(operation: StoreOperation, count: number, prices: StorePrices): number {
  const kind = CLASSES[operation];
  return kind === "deletions" ? 0 : (count / 1_000) * prices[kind];
}

export class StoreUsage {
  readonly prices: StorePrices;
  readonly requests: Record<RequestClass, number> = { writes: 0, reads: 0, deletions: 0 };
  /** The part of `requests.writes` that stores the WAL in a bucket. */
  walWrites = 0;
  /** The part of `requests` that the metadata log needs. */
  readonly metadataRequests: Record<RequestClass, number> = { writes: 0, reads: 0, deletions: 0 };
  sentBytes = 0;
  receivedBytes = 0;
  /** By zone. The other stats leave these buckets out. */
  readonly zoneBuckets = new Map<string, StoreUsage>();
  /** The size of uploaded segment objects, and that of the record batches in them. */
  objectBytes = 0;
  payloadBytes = 0;
  /** Bytes of uploaded record batches by topic id. */
  readonly payloadByTopic = new Map<string, number>();
  /** The names for `payloadByTopic`. They outlive a deletion, which does not undo the requests. */
  readonly topicNames = new Map<string, string>();
  /** Set when the metadata is known. */
  findTopicName: (topicId: string) => string | undefined = () => undefined;
  /** Bytes of fetched record batches, by the tenant that pays for them. That tenant may not exist. */
  readonly fetchedByTenant = new Map<string | undefined, number>();

  constructor(prices = S3_PRICES) {
    this.prices = prices;
  }

  /** Bytes of uploaded objects for each byte of record batches. */
  get objectShare(): number {
    return this.payloadBytes === 0 ? 1 : this.objectBytes / this.payloadBytes;
  }

  ofZoneBucket(zone: string, { writes, reads }: ZoneBucketPrices): StoreUsage {
    return this.zoneBuckets.getOrInsertComputed(zone, () => new StoreUsage({ writes, reads, storage: 0 }));
  }

  noteRequest(operation: StoreOperation, key = ""): void {
    this.requests[CLASSES[operation]] += 1;
    if (METADATA_KEY.test(key)) this.metadataRequests[CLASSES[operation]] += 1;
    if (operation === "createOnce" && WAL_KEY.test(key)) this.walWrites += 1;
  }

  noteUpload(objectBytes: number, runs: Iterable<{ readonly topicId: string; readonly sizeBytes: number }>): void {
    this.objectBytes += objectBytes;
    for (const { topicId, sizeBytes } of runs) {
      this.payloadBytes += sizeBytes;
      this.payloadByTopic.set(topicId, (this.payloadByTopic.get(topicId) ?? 0) + sizeBytes);
      const name = this.topicNames.has(topicId) ? undefined : this.findTopicName(topicId);
      if (name !== undefined) this.topicNames.set(topicId, name);
    }
  }

  noteFetch(tenant: string | undefined, bytes: number): void {
    this.fetchedByTenant.set(tenant, (this.fetchedByTenant.get(tenant) ?? 0) + bytes);
  }
}
