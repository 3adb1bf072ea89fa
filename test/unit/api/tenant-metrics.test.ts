/** The metrics of tenants. */

import { expect, test } from "bun:test";
import { declareTenantMetrics } from "../../../src/api/stats/tenant-metrics.ts";
import { TENANTS, type TenantLimits } from "../../../src/metadata/maps/tenants.ts";
import { Quotas } from "../../../src/security/quotas.ts";
import { TenantQuotas } from "../../../src/security/tenants/tenant-quotas.ts";
import type { CommittedRangesPort } from "../../../src/storage/ports.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { ApiHarness } from "../support/api-harness.ts";

function startBroker() {
  const api = new ApiHarness();
  const { metadata, clock } = api;
  const metrics = new PrometheusMetrics();
  const reads = { count: 0, eachMs: 0 };
  const getRanges = () => {
    reads.count += 1;
    clock.standStill(reads.eachMs);
    return [{ sizeBytes: 7 }];
  };
  declareTenantMetrics({ ...api.services, metrics, ranges: { getRanges } as unknown as CommittedRangesPort });
  const quotas = new Quotas({ ...api.services, metrics, tenantQuotas: new TenantQuotas({ ...api.services, metrics }) });
  for (const name of ["shop.orders", "shop.carts", "shop", "shops.other"]) metadata.addTopic(name, 2);
  const addTenant = (name: string, limits: TenantLimits) =>
    metadata.alterConfigs([TENANTS.change(metadata.image, name, [[name, { name, admins: [], limits, isClosed: false }]])]);
  const scrape = async (): Promise<string[]> => (await metrics.render()).match(/(?<=^weir_tenant_).*/gm) ?? [];
  return { api, quotas, reads, addTenant, scrape };
}

test("without tenants there are no series, and no partition is looked at", async () => {
  const { scrape, reads } = startBroker();
  expect([await scrape(), reads.count]).toEqual([[], 0]);
});

test("a tenant has its members' traffic, its own partitions on this broker, and the limits that are set", async () => {
  const { api, quotas, addTenant, scrape } = startBroker();
  await addTenant("shop", { partitions: 9, fetchBytesPerSecond: 1_000, requestPercentage: 50 });
  api.metadata.setPartition(api.metadata.image.getTopic("shop.carts")!.topicId, 1, { ownerNodeId: 2 });
  for (const user of ["shop.alice", "carol"]) {
    api.connection.principal = `User:${user}`;
    quotas.countProduced(api.context(9), 300);
    quotas.countFetched(api.context(9), 2_100);
    quotas.countRequestTime(api.context(9), 20);
  }
  expect((await scrape()).sort()).toEqual([
    'fetch_limit_bytes{tenant="shop"} 1000',
    'fetched_bytes_total{tenant="shop"} 2100',
    'partition_limit{tenant="shop"} 9',
    'partitions{tenant="shop"} 3',
    'produced_bytes_total{tenant="shop"} 300',
    'request_limit_seconds{tenant="shop"} 0.5',
    'request_seconds_total{tenant="shop"} 0.02',
    'stored_bytes{tenant="shop"} 21',
    'throttle_seconds_total{tenant="shop",quota="fetch"} 2',
    'throttle_seconds_total{tenant="shop",quota="request"} 0',
    'throttled_total{tenant="shop",quota="fetch"} 1',
    'throttled_total{tenant="shop",quota="request"} 0',
  ]);
});

test("a scrape does not wait for a long sum, and the next one shows it", async () => {
  const { api, reads, addTenant, scrape } = startBroker();
  await addTenant("shop", {});
  reads.eachMs = 1;
  expect([(await scrape()).filter((line) => line.startsWith("stored")), reads.count]).toEqual([[], 2]);
  await api.clock.settle();
  expect(await scrape()).toContain('stored_bytes{tenant="shop"} 28');
  expect(reads.count).toBe(4);
});
