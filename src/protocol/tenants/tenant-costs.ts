/**
 * The request with which `weir cluster cost --by tenant` gets each broker's costs by tenant. The broker computes the dollars itself, so
 * that a tenant's member never receives the broker's totals.
 */
import { EMPTY, json, ownCall } from "../own-tags.ts";

export interface TenantCostFields {
  /** The tenant's name. It is null for the row of all topics without a tenant, including the internal ones. */
  readonly name: string | null;
  /** Bytes of record batches uploaded since the broker started. */
  readonly producedBytes: number;
  /** Bytes in the bucket, after Weir's compression. */
  readonly objectBytes: number;
  /** The bytes fetched by the tenant's members, and by ordinary users from its topics. */
  readonly fetchedBytes: number;
  /** The size of the files in the current snapshots of the tenant's Iceberg tables. */
  readonly tableBytes: number;
  readonly unknownTables: number;
  readonly dollarsPerMonth: { readonly requests: number; readonly storage: number };
}

export interface TenantCostReport {
  readonly elapsedMs: number;
  /**
   * One row for each tenant. A client with DESCRIBE on the cluster gets all tenants, and a row for the topics without one. Any other client
   * gets the tenants that it belongs to or administers.
   */
  readonly tenants: readonly TenantCostFields[];
}

export const TENANT_COSTS_CALL = ownCall(10_185, EMPTY, json<TenantCostReport>());
