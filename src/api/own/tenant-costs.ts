/**
 * Divides this broker's object store costs among the tenants. One object store request serves many topics. So the cost of writes is divided
 * in proportion to produced bytes. The cost of reads is divided in proportion to produced plus fetched bytes, because the merging of small
 * objects reads the produced data too.
 *
 * Requests for the metadata log are charged to no tenant. Otherwise a tenant that has sent the only record since a restart would pay for
 * all of them.
 */

import { forEachInSlices } from "../../base/collections/in-slices.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { listLiveTenants } from "../../metadata/maps/tenants.ts";
import { type CostReportFields, GIGABYTE, perMonth } from "../../protocol/cost-report.ts";
import { TENANT_COSTS_CALL, type TenantCostFields, type TenantCostReport } from "../../protocol/tenants/tenant-costs.ts";
import type { TenantView } from "../../security/authorizer.ts";
import { isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { reportStoreUsage } from "./cost-report.ts";
import type { OwnService } from "./own-service.ts";
import { startReport } from "./own-service.ts";
import { addUsage, measureTopics, newUsage, readTableSizes } from "./topic-usage.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "metadata" | "partitions" | "ranges" | "storeUsage" | "tables">;

export const TENANT_COSTS_SERVICE: OwnService<Services, null, TenantCostReport> = {
  call: TENANT_COSTS_CALL,
  permission: "per-resource",
  isBare: true,
  answer(services, _request, context) {
    const { authorizer, metadata } = services;
    const member = authorizer.findTenant(context.connection);
    const own = member?.isClosed === false ? [member] : authorizer.listAdministered(context.connection);
    if (isAllowedOnCluster(services, context, PERMISSIONS[60].reports, own.length > 0))
      return report(services, listLiveTenants(metadata.image), true);
    return own.length === 0 ? refusalOf(PERMISSIONS[60].reports) : report(services, own, false);
  },
};

/**
 * Builds the cost report, with one row for each of `tenants`. If `hasRest` is true, `tenants` must be all tenants, and an extra row has the
 * usage that belongs to none of them.
 */
async function report(services: Services, tenants: readonly TenantView[], hasRest: boolean): Promise<TenantCostReport> {
  const { storeUsage } = services;
  const names = [...tenants.map(({ name }) => name), ...(hasRest ? [null] : [])];
  const newRow = () => ({ ...newUsage(), fetchedBytes: 0 });
  const [rows, all] = [new Map(names.map((name) => [name, newRow()])), newRow()];
  const listSums = (tenant: string | undefined) => [all, rows.get(tenant ?? null) ?? rows.get(null) ?? newRow()];
  const usages = await measureTopics(services, await readTableSizes(services));
  await forEachInSlices(startReport(services), usages, ([topic, usage]) => {
    for (const sum of listSums(tryReadTenantName(topic))) addUsage(sum, usage);
  });
  const { fetchedByTenant } = storeUsage;
  const ofTenants = tenants.reduce((sum, { name }) => sum + (fetchedByTenant.get(name) ?? 0), 0);
  all.fetchedBytes = storeUsage.fetchedBytes;
  for (const [name, row] of rows) row.fetchedBytes = name === null ? all.fetchedBytes - ofTenants : (fetchedByTenant.get(name) ?? 0);

  const usage = reportStoreUsage(services);
  const { requests, metadataRequests, prices } = storeUsage;
  const ofMetadata = (metadataRequests.writes * prices.writes + metadataRequests.reads * prices.reads) / 1_000;
  const ofReads = ((requests.reads - metadataRequests.reads) * prices.reads) / 1_000;
  const ofWrites = Math.max(0, priceRequests(usage) - ofMetadata - ofReads);
  const priced = [...rows].map(([name, { producedBytes, fetchedBytes, objectBytes, tableBytes, unknownTables }]): TenantCostFields => {
    const isRest = Number(name === null);
    const share = (bytes: number, allBytes: number): number => (allBytes === 0 ? isRest : bytes / allBytes);
    const dollars =
      isRest * ofMetadata +
      share(producedBytes, all.producedBytes) * ofWrites +
      share(producedBytes + fetchedBytes, all.producedBytes + all.fetchedBytes) * ofReads;
    const dollarsPerMonth = { requests: perMonth(dollars, usage), storage: ((objectBytes + tableBytes) / GIGABYTE) * prices.storage };
    return { name, producedBytes, fetchedBytes, objectBytes: Math.round(objectBytes), tableBytes, unknownTables, dollarsPerMonth };
  });
  return { elapsedMs: usage.elapsedMs, tenants: priced };
}

/**
 * Returns the cost in dollars of all object store requests. It includes the requests and data transfers of the per-zone buckets.
 * `client/admin/costs.ts` shows the same total, broken down by kind.
 */
function priceRequests({ requests, prices, zoneBuckets }: Omit<CostReportFields, "topics">): number {
  const ofBucket = (requests.writes * prices.writes + requests.reads * prices.reads) / 1_000;
  if (zoneBuckets === undefined) return ofBucket;
  const { writes, reads, sentBytes, receivedBytes, crossedBytes, prices: zone } = zoneBuckets;
  const ofBytes = (sentBytes * zone.writtenGb + receivedBytes * zone.readGb + crossedBytes * zone.crossedGb) / GIGABYTE;
  return ofBucket + (writes * zone.writes + reads * zone.reads) / 1_000 + ofBytes;
}
