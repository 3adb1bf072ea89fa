/**
 * Each tenant's part of what this broker spends in the object store. Requests are made for all topics together, so they are divided by
 * produced bytes. Those of a broker that has received no records belong to no tenant.
 */
import { listTenants, type Tenant, tryReadTenantName } from "../../metadata/maps/tenants.ts";
import { type CostReportFields, GIGABYTE, perMonth } from "../../protocol/cost-report.ts";
import { TENANT_COSTS_CALL, type TenantCostFields, type TenantCostReport } from "../../protocol/tenants/tenant-costs.ts";
import { isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { reportStoreUsage, sumStoredBytes } from "./cost-report.ts";
import type { OwnService } from "./own-service.ts";

export const TENANT_COSTS_SERVICE: OwnService<null, TenantCostReport> = {
  call: TENANT_COSTS_CALL,
  permission: "per-resource",
  isBare: true,
  answer(services, _request, context) {
    const { authorizer, metadata } = services;
    const member = authorizer.findTenant(context.connection);
    const own = member?.isClosed === false ? [member] : authorizer.listAdministered(context.connection);
    if (isAllowedOnCluster(services, context, PERMISSIONS[60].reports, own.length > 0))
      return report(services, listTenants(metadata.image), true);
    return own.length === 0 ? refusalOf(PERMISSIONS[60].reports) : report(services, own, false);
  },
};

/** `hasRest`: `tenants` are all, and the other topics get a row. */
function report(services: ApiServices, tenants: readonly Tenant[], hasRest: boolean): TenantCostReport {
  const names = [...tenants.map(({ name }) => name), ...(hasRest ? [null] : [])];
  const rows = new Map(names.map((name) => [name, { producedBytes: 0, storedBytes: 0 }]));
  let allBytes = 0;
  for (const topic of services.metadata.image.topics()) {
    const producedBytes = services.storeUsage.payloadByTopic.get(topic.topicId) ?? 0;
    allBytes += producedBytes;
    const row = rows.get(tryReadTenantName(topic.name) ?? null) ?? rows.get(null);
    if (row === undefined) continue;
    row.producedBytes += producedBytes;
    row.storedBytes += sumStoredBytes(services, topic);
  }
  const usage = reportStoreUsage(services);
  const requestDollars = perMonth(priceRequests(usage), usage);
  const price = (name: string | null, producedBytes: number, objectBytes: number): TenantCostFields => {
    const share = allBytes === 0 ? Number(name === null) : producedBytes / allBytes;
    const dollarsPerMonth = { requests: share * requestDollars, storage: (objectBytes / GIGABYTE) * usage.prices.storage };
    return { name, producedBytes, objectBytes: Math.round(objectBytes), dollarsPerMonth };
  };
  const priced = [...rows].map(([name, { producedBytes, storedBytes }]) => price(name, producedBytes, storedBytes * usage.objectShare));
  return { elapsedMs: usage.elapsedMs, tenants: priced };
}

/** What `client/admin/costs.ts` shows kind by kind. */
function priceRequests({ requests, prices, zoneBuckets }: Omit<CostReportFields, "topics">): number {
  const ofBucket = (requests.writes * prices.writes + requests.reads * prices.reads) / 1_000;
  if (zoneBuckets === undefined) return ofBucket;
  const { writes, reads, sentBytes, receivedBytes, crossedBytes, prices: zone } = zoneBuckets;
  const ofBytes = (sentBytes * zone.writtenGb + receivedBytes * zone.readGb + crossedBytes * zone.crossedGb) / GIGABYTE;
  return ofBucket + (writes * zone.writes + reads * zone.reads) / 1_000 + ofBytes;
}
