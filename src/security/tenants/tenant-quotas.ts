/**
 * The rate limits of all tenants on this broker, and their metrics. All traffic of a tenant's users counts, whatever their client ids and
 * connections. Traffic of users outside the tenant does not count, even on the tenant's topics.
 */

import type { Clock } from "../../base/clock.ts";
import type { MapSource } from "../../metadata/maps/metadata-map.ts";
import { listLiveTenants, TENANTS, type TenantLimits } from "../../metadata/maps/tenants.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import { getTenantName, type User } from "../authorizer.ts";
import { TENANT_QUOTAS, TenantLimiter, type TenantQuota } from "./tenant-limiter.ts";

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
  readonly counts: Readonly<Record<TenantQuota, { amount: number; throttles: number; throttleMs: number }>>;
}

export class TenantQuotas {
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

  constructor({ clock, metadata, metrics }: { clock: Clock; metadata: { readonly image: MapSource }; metrics: Metrics }) {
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

  /** Returns the tenant's rate limiter, or undefined if this user's requests never wait. */
  findLimiter(user: User): TenantLimiter | undefined {
    const use = this.find(user);
    if (use === undefined) return undefined;
    const { produceBytesPerSecond, fetchBytesPerSecond, requestPercentage } = use.limits;
    return (produceBytesPerSecond ?? fetchBytesPerSecond ?? requestPercentage) === undefined ? undefined : use.limiter;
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
    const declareByQuota = (name: string, help: string, read: (counts: TenantUse["counts"][TenantQuota]) => number): void =>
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
