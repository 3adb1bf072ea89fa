/** The part of /metrics that a tenant gets. */
import { expect, test } from "bun:test";
import { TenantScrapes, type TenantView } from "../../../src/console/tenant-scrape.ts";
import { ManualClock } from "../support/manual-clock.ts";

const OWN = [
  "# HELP kafka_consumergroup_lag Lag.",
  "# TYPE kafka_consumergroup_lag gauge",
  'kafka_consumergroup_lag{consumergroup="shop.g",topic="shop.orders",partition="0"} 3',
  'kafka_topic_partitions{topic="shop.orders"} 1',
  'weir_tenant_partitions{tenant="shop"} 1',
];
const FOREIGN = [
  'kafka_consumergroup_lag{consumergroup="bank.g",topic="shop.orders",partition="0"} 4',
  'kafka_consumergroup_lag{consumergroup="shop.g",topic="bank.pay",partition="0"} 5',
  String.raw`kafka_consumergroup_members{consumergroup="bank.\",consumergroup=\"shop.g"} 6`,
  'weir_tenant_partitions{tenant="bank"} 7',
  "# HELP weir_connections Open connections.",
  "weir_connections 8",
  "weir_tenant_count 9",
  'weir_link_lag_records{link="secret",topic="shop.orders"} 10',
];
const viewOf = (tenant: string): TenantView => ({ tenants: [tenant], mayDescribe: (_, name) => name.startsWith(`${tenant}.`) });

test("a tenant gets only listed metrics whose every name it may describe, and tenants share a rendering", async () => {
  const clock = new ManualClock();
  let renderings = 0;
  const scrapes = new TenantScrapes(clock, async () => {
    renderings++;
    return [...OWN, ...FOREIGN].join("\n");
  });
  expect(await scrapes.render(viewOf("shop"))).toBe(`${OWN.join("\n")}\n`);
  expect(await scrapes.render(viewOf("new"))).toBe("");
  expect(renderings).toBe(1);
  await clock.advance(5_000);
  await scrapes.render(viewOf("shop"));
  expect(renderings).toBe(2);
});
