/** Each tenant's bill, summed over the brokers. */

import { TENANT_COSTS_CALL, type TenantCostFields, type TenantCostReport } from "../../../protocol/tenants/tenant-costs.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { readFromAllBrokers } from "../costs.ts";

export interface Bill {
  readonly producedBytes: number;
  /** Bytes in the bucket, after Weir's compression. */
  readonly objectBytes: number;
  readonly fetchedBytes: number;
  readonly tableBytes: number;
  /** Tables whose size is not known now. Their files are missing from the bill. */
  readonly unknownTables: number;
  readonly dollarsPerMonth: { readonly requests: number; readonly storage: number; readonly total: number };
}

/** The totals are the sums of `tenants`. */
export interface TenantCosts extends Bill {
  /** For how long costs were measured, at the broker that started last. */
  readonly elapsedSeconds: number;
  /** The tenants' bills, the most expensive first. The entry with the name null covers all topics that belong to no tenant. */
  readonly tenants: readonly (Bill & { readonly name: string | null })[];
}

/**
 * With DESCRIBE on the cluster, it returns all tenants. Otherwise it returns those that the client is a member or an administrator of. Any
 * other client is rejected. Tries once, and rejects with a Trouble.
 */
export async function readTenantCosts(client: KafkaClient): Promise<TenantCosts> {
  return sumTenantCosts(await readFromAllBrokers(client, TENANT_COSTS_CALL, "costs by tenant"));
}

export function sumTenantCosts(reports: readonly TenantCostReport[]): TenantCosts {
  const rows = reports.flatMap(({ tenants }) => tenants);
  const tenants = [...Map.groupBy(rows, ({ name }) => name)].map(([name, ofTenant]) => ({ name, ...sumRows(ofTenant) }));
  tenants.sort((left, right) => right.dollarsPerMonth.total - left.dollarsPerMonth.total);
  const elapsedSeconds = reports.length === 0 ? 0 : Math.round(Math.min(...reports.map(({ elapsedMs }) => elapsedMs)) / 1_000);
  return { elapsedSeconds, ...sumRows(rows), tenants };
}

function sumRows(rows: readonly TenantCostFields[]): Bill {
  const sum = (read: (row: TenantCostFields) => number): number => rows.reduce((total, row) => total + read(row), 0);
  const requests = sum((row) => row.dollarsPerMonth.requests);
  const storage = sum((row) => row.dollarsPerMonth.storage);
  const dollarsPerMonth = { requests, storage, total: requests + storage };
  return {
    producedBytes: sum((row) => row.producedBytes),
    objectBytes: sum((row) => row.objectBytes),
    fetchedBytes: sum((row) => row.fetchedBytes ?? 0),
    tableBytes: sum((row) => row.tableBytes ?? 0),
    unknownTables: sum((row) => row.unknownTables ?? 0),
    dollarsPerMonth,
  };
}
