/**
 * Enforces client quotas on this broker: bytes produced and fetched a second, the time that requests take, partitions created and deleted a
 * second, and new connections a second from an address. Each broker counts for itself, as in Kafka.
 *
 * A rate is kept on average over the quota windows (`quota.window.num`, `quota.window.size.seconds`). After an idle time a client may send
 * ten seconds' worth at once, and then as fast as its quota allows. A request that has arrived is always served. Its response carries the
 * throttle time, and the connection is not read during that time.
 *
 * The requests of a tenant's user also count against the tenant's limits (`tenants/tenant-quotas.ts`), and get the longer of the two
 * throttle times.
 *
 * Without any quota or tenant a request costs a few comparisons.
 */
import type { Clock } from "../base/clock.ts";
import type { Config } from "../config/config.ts";
import type { MapSource } from "../metadata/maps/metadata-map.ts";
import type { Counter, Metrics } from "../telemetry/telemetry.ts";
import type { User, Who } from "./authorizer.ts";
import { type MutationQuota, meterMutations, NO_MUTATION_QUOTA } from "./mutation-quota.ts";
import { QUOTAS } from "./quota-entity.ts";
import { type ClientLimit, QuotaLimits } from "./quota-limits.ts";
import { QuotaMeters } from "./quota-meters.ts";

/** The client that sends a request, and whose connection is paused when it is throttled. */
export interface QuotaClient {
  readonly clientId: string | null;
  readonly connection: Who & {
    pauseReading(delayMs: number): void;
    readonly activity?: { noteThrottled(throttleMs: number, throttling: Throttling): void } | undefined;
  };
}

/** Why a client is throttled. */
export interface Throttling {
  readonly quota: ClientQuota;
  /** The quota's limit per second. */
  readonly rate: number;
  readonly isOfTenant: boolean;
}

/** A kind of rate limit. Every request counts against "request". Produce and fetch requests also count against their byte limit. */
export type RequestQuota = "produce" | "fetch" | "request";

/** A queue in which requests wait for a rate limit, before they take memory or are decoded. */
export interface RequestLimiter {
  /**
   * Returns true if the request may begin now. Otherwise it is queued, and `begin` is called later. With `isLast`, it lets all other requests
   * go first.
   */
  tryAdmit(quota: RequestQuota, bytes: number, begin: () => void, isLast?: boolean): boolean;
  /** Takes a request out of its queue, if it waits. */
  remove(begin: () => void): void;
  /** Takes back the bytes of a Produce that was admitted, and then not served. */
  refund(bytes: number): void;
}

/** The rate limits that all users of a tenant have together. `tenants/tenant-quotas.ts` implements them. */
export interface TenantQuotasPort {
  readonly limitsRequestTime: boolean;
  /** Returns the tenant's rate limiter, or undefined if this user's requests never wait. */
  findLimiter(user: User): RequestLimiter | undefined;
  /** Counts usage against the limits of the client's tenant, and returns the throttle time in ms. */
  count(quota: RequestQuota, client: QuotaClient, amount: number): number;
  /** Reduces `own`, the room that the client's own quota leaves for a Fetch, to what its tenant's limit allows. */
  limitFetch(client: QuotaClient, own: FetchRoom): FetchRoom;
}

export interface QuotasOptions {
  readonly tenantQuotas: TenantQuotasPort;
  readonly config: Config;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly metadata: { readonly image: MapSource };
}

/**
 * What the client's quota allows a Fetch to return: up to `maxBytes`. If the client is above its quota, `maxBytes` is 0, and `throttleMs`
 * is its throttle time.
 */
export interface FetchRoom {
  readonly maxBytes: number;
  readonly throttleMs: number;
}

const UNLIMITED: FetchRoom = { maxBytes: Number.POSITIVE_INFINITY, throttleMs: 0 };

/** The kinds of quota. They are also the label values of the metrics. */
const KINDS = ["produce", "fetch", "request", "mutation", "connection"] as const;
type Kind = (typeof KINDS)[number];
type ClientQuota = Exclude<Kind, "connection">;

export class Quotas {
  readonly #tenants: TenantQuotasPort;
  readonly #options: QuotasOptions;
  readonly #sampleS: number;
  readonly #windowS: number;
  readonly #mutationWindowS: number;
  readonly #meters = mapKinds(() => new QuotaMeters());
  readonly #throttled: Readonly<Record<Kind, ThrottleMetrics>>;
  readonly #getLimits = QUOTAS.derive((image) => new QuotaLimits(image));

  constructor(options: QuotasOptions) {
    const { config, metrics } = options;
    this.#options = options;
    this.#tenants = options.tenantQuotas;
    this.#sampleS = config.getNumber("quota.window.size.seconds");
    this.#windowS = Math.max(1, config.getNumber("quota.window.num") - 1) * this.#sampleS;
    // As in Kafka, the controller mutation quota allows a burst of its rate times the length of all its windows. The other quotas
    // (`#windowS`) count one window less.
    this.#mutationWindowS = config.getNumber("controller.quota.window.num") * config.getNumber("controller.quota.window.size.seconds");
    this.#throttled = mapKinds((kind) => new ThrottleMetrics(metrics, kind));
  }

  /** Counts a Produce request, and returns the throttle time in ms. The client's connection is paused from now on. */
  countProduced(client: QuotaClient, bytes: number): number {
    const { produced } = this.#refresh();
    const ownMs = produced.isEmpty ? 0 : this.#count("produce", produced.find(...namesOf(client)), client, bytes);
    return Math.max(ownMs, this.#tenants.count("produce", client, bytes));
  }

  /** Counts the bytes of a Fetch response. See `countProduced`. */
  countFetched(client: QuotaClient, bytes: number): number {
    const { fetched } = this.#refresh();
    if (bytes === 0) return 0;
    const ownMs = fetched.isEmpty ? 0 : this.#count("fetch", fetched.find(...namesOf(client)), client, bytes);
    return Math.max(ownMs, this.#tenants.count("fetch", client, bytes));
  }

  /** True if any client or tenant has a quota on request time. Only then must the time of each request be measured. */
  get limitsRequestTime(): boolean {
    return this.#tenants.limitsRequestTime || !this.#refresh().requestTime.isEmpty;
  }

  /**
   * Counts the time that a request has taken, and returns the throttle time, like `countProduced`. As in Kafka, the throttle time is at
   * most one quota window.
   */
  countRequestTime(client: QuotaClient, usedMs: number): number {
    const percentOfSecond = usedMs / 10;
    const { requestTime } = this.#refresh();
    const limit = requestTime.isEmpty ? undefined : requestTime.find(...namesOf(client));
    const ownMs = this.#count("request", limit, client, percentOfSecond, this.#sampleS * 1000);
    return Math.max(ownMs, this.#tenants.count("request", client, percentOfSecond));
  }

  /**
   * Returns the quota for a request that creates or deletes partitions. With `isStrict`, mutations above the quota are rejected. Otherwise
   * the client is only throttled.
   */
  limitMutations(client: QuotaClient, isStrict: boolean): MutationQuota {
    const { mutations } = this.#refresh();
    const limit = mutations.isEmpty ? undefined : mutations.find(...namesOf(client));
    if (limit === undefined) return NO_MUTATION_QUOTA;
    const { clock } = this.#options;
    const meter = this.#meters.mutation.get(keyOf(limit), clock.monotonicMs());
    const throttle = (delayMs: number): number => this.#throttle(client, delayMs, "mutation", limit);
    return meterMutations({ clock, meter, rate: limit.rate, windowS: this.#mutationWindowS, isStrict, throttle });
  }

  /** Called before anything is read for a Fetch. A client above its quota gets no records, and its connection is paused. */
  getFetchRoom(client: QuotaClient): FetchRoom {
    return this.#tenants.limitFetch(client, this.#getOwnFetchRoom(client));
  }

  #getOwnFetchRoom(client: QuotaClient): FetchRoom {
    const { fetched } = this.#refresh();
    const limit = fetched.isEmpty ? undefined : fetched.find(...namesOf(client));
    if (limit === undefined) return UNLIMITED;
    const nowMs = this.#options.clock.monotonicMs();
    const roomBytes = this.#meters.fetch.get(keyOf(limit), nowMs).getRoom(nowMs, limit.rate, this.#windowS);
    // Allow the fetch at least as many bytes as the quota grants in one window. Otherwise a client that is always at its quota would fetch
    // a few bytes at a time.
    if (roomBytes >= 0) return { maxBytes: Math.ceil(Math.max(roomBytes, limit.rate * this.#sampleS)), throttleMs: 0 };
    return { maxBytes: 0, throttleMs: this.#throttle(client, (-roomBytes / limit.rate) * 1000, "fetch", limit) };
  }

  /** Counts a new connection from `host`. Returns how many milliseconds too early it came for the quota, or 0 if it is allowed. */
  countConnection(host: string): number {
    const rate = this.#refresh().findConnectionRate(host);
    if (rate === undefined) return 0;
    const nowMs = this.#options.clock.monotonicMs();
    const meter = this.#meters.connection.get(host, nowMs);
    const waitMs = meter.waitMs(nowMs, rate, this.#windowS);
    if (waitMs === 0) meter.count(nowMs);
    else this.#throttled.connection.count(waitMs);
    return waitMs;
  }

  #refresh(): QuotaLimits {
    return this.#getLimits(this.#options.metadata.image);
  }

  #count(kind: ClientQuota, limit: ClientLimit | undefined, client: QuotaClient, amount: number, maxThrottleMs?: number): number {
    if (limit === undefined) return 0;
    const nowMs = this.#options.clock.monotonicMs();
    const meter = this.#meters[kind].get(keyOf(limit), nowMs);
    const room = meter.getRoom(nowMs, limit.rate, this.#windowS) - amount;
    meter.count(nowMs, amount);
    return room >= 0 ? 0 : this.#throttle(client, (-room / limit.rate) * 1000, kind, limit, maxThrottleMs);
  }

  #throttle({ connection }: QuotaClient, delayMs: number, kind: ClientQuota, { rate }: ClientLimit, maxMs = MAX_THROTTLE_MS): number {
    const throttleMs = Math.min(Math.ceil(delayMs), maxMs);
    this.#throttled[kind].count(throttleMs);
    connection.pauseReading(throttleMs);
    connection.activity?.noteThrottled(throttleMs, { quota: kind, rate, isOfTenant: false });
    return throttleMs;
  }
}

/** The largest throttle time that a response can carry. */
export const MAX_THROTTLE_MS = 2 ** 31 - 1;

function mapKinds<Value>(make: (kind: Kind) => Value): Readonly<Record<Kind, Value>> {
  return Object.fromEntries(KINDS.map((kind) => [kind, make(kind)])) as Record<Kind, Value>;
}

function namesOf({ clientId, connection }: QuotaClient): [user: string, clientId: string] {
  return [connection.principal.slice(connection.principal.indexOf(":") + 1), clientId ?? ""];
}

function keyOf({ user, clientId }: ClientLimit): string {
  return JSON.stringify([user, clientId]);
}

class ThrottleMetrics {
  readonly #count: Counter;
  readonly #seconds: Counter;

  constructor(metrics: Metrics, quota: string) {
    this.#count = metrics.counter("weir_quota_throttled_total", "Requests and connections above a client quota.", { quota });
    this.#seconds = metrics.counter("weir_quota_throttle_seconds_total", "Sum of the throttle times for client quotas.", { quota });
  }

  count(throttleMs: number): void {
    this.#count.add(1);
    this.#seconds.add(throttleMs / 1000);
  }
}
