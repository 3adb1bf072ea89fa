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
  /** The number of Iceberg tables whose size is currently unknown. Their storage is missing from the bill. */
  readonly unknownTables: number;
  readonly dollarsPerMonth: { readonly requests: number; readonly storage: number; readonly total: number };
}

/** The bills of all tenants. The fields that it inherits from `Bill` are the sums over `tenants`. */
export interface TenantCosts extends Bill {
  /** The number of seconds that the costs cover. Each broker measures from its start, and this is the shortest of those times. */
  readonly elapsedSeconds: number;
  /** The tenants' bills, the most expensive first. The entry with the name null covers all topics that belong to no tenant. */
  readonly tenants: readonly (Bill & { readonly name: string | null })[];
}

/**
 * Reads the costs of tenants from all brokers. A user with DESCRIBE on the cluster gets all tenants. Other users get the tenants that they
 * are a member or an administrator of, and are rejected if there are none. It does not retry, and rejects with a Trouble.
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
    fetchedBytes: sum((row) => row.fetchedBytes),
    tableBytes: sum((row) => row.tableBytes),
    unknownTables: sum((row) => row.unknownTables),
    dollarsPerMonth,
  };
}
