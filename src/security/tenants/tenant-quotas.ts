/**
 * The rate limits of all tenants on this broker, and their metrics. All traffic of a tenant's users counts, whatever their client ids and
 * connections. Traffic of users outside the tenant does not count, even on the tenant's topics.
 */

import type { Clock } from "../../base/clock.ts";
import type { MapSource } from "../../metadata/maps/metadata-map.ts";
import { listLiveTenants, TENANTS, type TenantLimits } from "../../metadata/maps/tenants.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import { getTenantName, type User } from "../authorizer.ts";
import {
  type FetchRoom,
  MAX_THROTTLE_MS,
  type QuotaClient,
  type QuotasOptions,
  type RequestQuota,
  type TenantQuotasPort,
} from "../quotas.ts";
import { BURST_S, LONGEST_FETCH_WAIT_MS, TENANT_QUOTAS, TenantLimiter } from "./tenant-limiter.ts";

/** The maximum number of time series of each per-tenant metric. */
export const MAX_TENANT_SERIES = 5_000;

/** What a tenant has used since the broker started. */
export interface TenantUse {
  limits: TenantLimits;
  readonly limiter: TenantLimiter;
  /**
   * The tenant's usage and throttling for each kind of limit. `amount` is in bytes for "produce" and "fetch". For "request" it is request
   * time, where 100 means one second.
   */
  readonly counts: Readonly<Record<RequestQuota, { amount: number; throttles: number; throttleMs: number }>>;
}

export class TenantQuotas implements TenantQuotasPort {
  readonly #sampleS: number;
  readonly #clock: Clock;
  readonly #metadata: { readonly image: MapSource };
  readonly #uses = new Map<string, TenantUse>();
  readonly #refresh = TENANTS.derive((image) => {
    const tenants = listLiveTenants(image);
    const names = new Set(tenants.map(({ name }) => name));
    for (const name of this.#uses.keys()) if (!names.has(name)) this.#uses.delete(name);
    for (const { name, limits } of tenants) this.#uses.getOrInsertComputed(name, () => this.#makeUse(name)).limits = limits;
    return { limitsRequestTime: tenants.some(({ limits }) => limits.requestPercentage !== undefined) };
  });

  constructor({ config, clock, metadata, metrics }: Omit<QuotasOptions, "tenantQuotas">) {
    this.#sampleS = config.getNumber("quota.window.size.seconds");
    this.#clock = clock;
    this.#metadata = metadata;
    this.#declareMetrics(metrics);
  }

  get limitsRequestTime(): boolean {
    return this.#refresh(this.#metadata.image).limitsRequestTime;
  }

  /** Returns undefined if the user is not a member of a tenant. */
  find(user: User): TenantUse | undefined {
    const name = getTenantName(user);
    return name === "" ? undefined : this.#getUses().get(name);
  }

  findLimiter(user: User): TenantLimiter | undefined {
    const use = this.find(user);
    if (use === undefined) return undefined;
    const { produceBytesPerSecond, fetchBytesPerSecond, requestPercentage } = use.limits;
    return (produceBytesPerSecond ?? fetchBytesPerSecond ?? requestPercentage) === undefined ? undefined : use.limiter;
  }

  /** The connection is not paused, because its next request waits in the tenant's rate limiter. */
  count(quota: RequestQuota, client: QuotaClient, amount: number): number {
    const use = this.find(client.connection);
    if (use === undefined) return 0;
    const { limiter, counts } = use;
    counts[quota].amount += amount;
    // Count the usage in the tenant's rate limiter. Produced bytes are left out, because the limiter counted them when it admitted the
    // request. Request time is capped. So one slow request, or a pause of the broker's process during it, blocks the tenant for at most one
    // quota window.
    if (quota === "fetch") limiter.count(quota, amount);
    else if (quota === "request") limiter.count(quota, Math.min(amount, (limiter.getRate(quota) ?? 0) * this.#sampleS));
    const throttleMs = Math.min(limiter.getThrottleMs(quota), MAX_THROTTLE_MS);
    if (throttleMs === 0) return 0;
    counts[quota].throttles += 1;
    counts[quota].throttleMs += throttleMs;
    client.connection.activity?.noteThrottled(throttleMs, { quota, rate: limiter.getRate(quota) ?? 0, isOfTenant: true });
    return throttleMs;
  }

  limitFetch(client: QuotaClient, own: FetchRoom): FetchRoom {
    const limiter = this.find(client.connection)?.limiter;
    const rate = limiter?.getRate("fetch");
    if (rate === undefined) return own;
    const tenantMs = this.count("fetch", client, 0);
    if (tenantMs === 0) return { maxBytes: Math.min(own.maxBytes, Math.ceil(rate * BURST_S)), throttleMs: own.throttleMs };
    client.connection.pauseReading(Math.min(tenantMs, LONGEST_FETCH_WAIT_MS));
    return { maxBytes: 0, throttleMs: Math.max(own.throttleMs, tenantMs) };
  }

  #getUses(): ReadonlyMap<string, TenantUse> {
    this.#refresh(this.#metadata.image);
    return this.#uses;
  }

  #makeUse(name: string): TenantUse {
    const none = () => ({ amount: 0, throttles: 0, throttleMs: 0 });
    // If the tenant no longer exists, its rate limiter applies no limits. That happens if a request is still queued when its tenant is
    // deleted.
    const limiter = new TenantLimiter(this.#clock, () => this.#getUses().get(name)?.limits ?? {});
    return { limits: {}, limiter, counts: { produce: none(), fetch: none(), request: none() } };
  }

  #declareMetrics(metrics: Metrics): void {
    const declare = (name: string, help: string, read: (use: TenantUse) => number | undefined): void =>
      metrics.observedSeries(name, help, ["tenant"], () =>
        Iterator.from(this.#getUses())
          .flatMap(([tenant, use]) => (read(use) === undefined ? [] : [{ labels: { tenant }, value: read(use)! }]))
          .take(MAX_TENANT_SERIES),
      );
    const declareByQuota = (name: string, help: string, read: (counts: TenantUse["counts"][RequestQuota]) => number): void =>
      metrics.observedSeries(name, help, ["tenant", "quota"], () =>
        Iterator.from(this.#getUses())
          .flatMap(([tenant, { limiter, counts }]) =>
            TENANT_QUOTAS.flatMap((quota) =>
              limiter.getRate(quota) === undefined ? [] : { labels: { tenant, quota }, value: read(counts[quota]) },
            ),
          )
          .take(MAX_TENANT_SERIES),
      );
    const toSeconds = ({ limits }: TenantUse, percent = limits.requestPercentage): number | undefined =>
      limits.requestPercentage === undefined ? undefined : percent! / 100;

    declare("weir_tenant_produced_bytes_total", "Bytes of Produce requests from a tenant's members.", (use) => use.counts.produce.amount);
    declare("weir_tenant_fetched_bytes_total", "Bytes of record batches sent to a tenant's members.", (use) => use.counts.fetch.amount);
    declare("weir_tenant_request_seconds_total", "Request time of a tenant that has a limit for it.", (use) =>
      toSeconds(use, use.counts.request.amount),
    );
    declare("weir_tenant_produce_limit_bytes", "What a tenant may produce in a second.", (use) => use.limits.produceBytesPerSecond);
    declare("weir_tenant_fetch_limit_bytes", "What a tenant may fetch in a second.", (use) => use.limits.fetchBytesPerSecond);
    declare("weir_tenant_request_limit_seconds", "The request time that a tenant may use in a second.", (use) => toSeconds(use));
    declare("weir_tenant_partition_limit", "The most partitions of a tenant, in the whole cluster.", (use) => use.limits.partitions);
    declareByQuota("weir_tenant_throttled_total", "Requests above a tenant's limit.", ({ throttles }) => throttles);
    declareByQuota("weir_tenant_throttle_seconds_total", "Sum of a tenant's throttle times.", ({ throttleMs }) => throttleMs / 1000);
  }
}
