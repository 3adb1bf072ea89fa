/** What `weir cluster cost --by tenant` asks each broker. The broker applies its prices, so that a member receives none of its totals. */
import { EMPTY, json, ownCall } from "../own-tags.ts";

export interface TenantCostFields {
  /** null: all topics of no tenant, with the internal ones. */
  readonly name: string | null;
  /** Bytes of record batches uploaded since the broker started. */
  readonly producedBytes: number;
  /** Bytes in the bucket, after Weir's compression. */
  readonly objectBytes: number;
  /**
   * The bytes fetched by the tenant's members, and by ordinary users from its topics. A broker of release 0.2.0 sends neither this field
   * nor the next two.
   */
  readonly fetchedBytes?: number;
  /** As in `TopicCostFields`. */
  readonly tableBytes?: number;
  readonly unknownTables?: number;
  readonly dollarsPerMonth: { readonly requests: number; readonly storage: number };
}

export interface TenantCostReport {
  readonly elapsedMs: number;
  /**
   * With DESCRIBE on the cluster: all tenants and the row of no tenant. Otherwise those that the client is a member or an administrator of.
   */
  readonly tenants: readonly TenantCostFields[];
}

export const TENANT_COSTS_CALL = ownCall(10_185, EMPTY, json<TenantCostReport>());
