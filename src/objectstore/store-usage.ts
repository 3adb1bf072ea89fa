/**
 * Counts this process's object store requests and bytes since it started, and the uploaded bytes of each topic. `weir cluster cost` shows
 * them in dollars. Requests are grouped into the price classes of Amazon S3 (https://aws.amazon.com/s3/pricing/). Deletions are free.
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

/**
 * The prices of a single-zone bucket (the setting `zone.buckets`), such as S3 Express One Zone. The price of storage is left out, because
 * the objects there live for a minute at most.
 */
export interface ZoneBucketPrices extends Omit<StorePrices, "storage"> {
  /** Dollars for a GB that is written, and for one that is read. */
  readonly writtenGb: number;
  readonly readGb: number;
  /** The additional dollars for a GB that is transferred between the bucket and a broker in another zone. */
  readonly crossedGb: number;
}

/** The prices of S3 Express One Zone in us-east-1. AWS lists no fee for access from another zone, but that has not been verified. */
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

/** Matches the keys of WAL objects, which are in `wal/` below the cluster's folder (`storage/wal/sides/bucket-keys.ts`). */
const WAL_KEY = /^[^/]+\/wal\//;
/** Matches the keys of the metadata log, which are in `meta/` below the cluster's folder (`metadata/log/keys.ts`). */
const METADATA_KEY = /^[^/]+\/meta\//;

/**
 * The name under which the cost report sums up the usage of deleted topics that it no longer lists one by one. A tenant's prefix may come
 * before it, as in "shop.(deleted)". No real topic can have this name.
 */
export const DELETED_TOPICS = "(deleted)";
/**
 * The number of deleted topics that the cost report still lists by name. The usage of older ones is summed up under "(deleted)". That
 * cleanup runs whenever the number of topic entries has doubled.
 */
export const NAMED_DELETED_TOPICS = 500;
const FIRST_SWEEP_ENTRIES = 2 * NAMED_DELETED_TOPICS;

/** Looks up topics and tenants in the current cluster metadata. */
export interface UsageNames {
  findTopicName(topicId: string): string | undefined;
  /** Returns the tenant's prefix, such as `shop.`, or "" if no tenant owns the topic. */
  findTenantPrefix(topicName: string): string;
  hasTenant(tenant: string): boolean;
}

interface TopicPayload {
  /** The topic's name. It is kept after the topic's deletion, so that the cost report can still show what the topic has cost. */
  readonly name: string;
  bytes: number;
}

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
  /** The usage of each single-zone bucket (`zone.buckets`), by zone. The other fields of this class do not include these buckets. */
  readonly zoneBuckets = new Map<string, StoreUsage>();
  /** The size of uploaded segment objects, and that of the record batches in them. */
  objectBytes = 0;
  payloadBytes = 0;
  /** Looks up topic names and tenants. It finds nothing until the cluster metadata is loaded and this field is replaced. */
  names: UsageNames = { findTopicName: () => undefined, findTenantPrefix: () => "", hasTenant: () => false };
  /** Bytes of fetched record batches. */
  fetchedBytes = 0;
  /**
   * The fetched bytes that are charged to each tenant, by tenant name. The tenant need not exist yet, because a tenant that is created
   * later can take over existing topics.
   */
  readonly fetchedByTenant = new Map<string, number>();
  /**
   * The uploaded bytes by topic id, in the order of each topic's first upload. An entry that sums up deleted topics has no id, so its key
   * is its name, such as "(deleted)".
   */
  #payloads = new Map<string, TopicPayload>();
  readonly #sweepEntries = { payloads: FIRST_SWEEP_ENTRIES, fetched: FIRST_SWEEP_ENTRIES };

  constructor(prices = S3_PRICES) {
    this.prices = prices;
  }

  /** The total size of uploaded segment objects divided by the size of the record batches in them. It is 1 before the first upload. */
  get objectShare(): number {
    return this.payloadBytes === 0 ? 1 : this.objectBytes / this.payloadBytes;
  }

  /**
   * Lists the bytes of uploaded record batches for each topic. A name may occur several times, for example if a topic was deleted and
   * created again. The caller may yield to the event loop while it iterates.
   */
  listPayloads(): Iterable<Readonly<TopicPayload>> {
    return this.#payloads.values();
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
      const payload = this.#payloads.get(topicId);
      if (payload !== undefined) payload.bytes += sizeBytes;
      else this.#payloads.set(topicId, { name: this.names.findTopicName(topicId) ?? DELETED_TOPICS, bytes: sizeBytes });
    }
    if (this.#payloads.size >= this.#sweepEntries.payloads) this.#sumUpDeletedTopics();
  }

  noteFetch(tenant: string | undefined, bytes: number): void {
    this.fetchedBytes += bytes;
    if (tenant === undefined) return;
    this.fetchedByTenant.set(tenant, (this.fetchedByTenant.get(tenant) ?? 0) + bytes);
    if (this.fetchedByTenant.size >= this.#sweepEntries.fetched) this.#forgetAbsentTenants();
  }

  /**
   * Merges the byte counts of deleted topics into one entry for each tenant. Only the newest deleted topics keep their own entries. It
   * builds a new map, because a report may still be iterating over the old one, and must count each byte once.
   */
  #sumUpDeletedTopics(): void {
    const deleted = [...this.#payloads.keys()].filter((key) => this.names.findTopicName(key) === undefined);
    const summed = new Set(deleted.slice(0, -NAMED_DELETED_TOPICS));
    const payloads = new Map<string, TopicPayload>();
    for (const [key, payload] of this.#payloads) {
      if (summed.has(key) || key === payload.name) {
        const name = this.names.findTenantPrefix(payload.name) + DELETED_TOPICS;
        payloads.getOrInsert(name, { name, bytes: 0 }).bytes += payload.bytes;
      } else payloads.set(key, payload);
    }
    this.#payloads = payloads;
    this.#sweepEntries.payloads = Math.max(FIRST_SWEEP_ENTRIES, 2 * payloads.size);
  }

  #forgetAbsentTenants(): void {
    const fetched = this.fetchedByTenant;
    for (const tenant of fetched.keys()) if (!this.names.hasTenant(tenant)) fetched.delete(tenant);
    this.#sweepEntries.fetched = Math.max(FIRST_SWEEP_ENTRIES, 2 * fetched.size);
  }
}
