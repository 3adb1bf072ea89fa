/** `weir cluster cost --by tenant`: who receives which rows, and that they sum to the cluster's cost. */
import { expect, test } from "bun:test";
import { reportCosts } from "../../../../src/api/own/cost-report.ts";
import { sumCosts } from "../../../../src/client/admin/costs.ts";
import { sumTenantCosts } from "../../../../src/client/admin/tenant-costs.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import { EXPRESS_PRICES } from "../../../../src/objectstore/store-usage.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { TENANT_COSTS_CALL } from "../../../../src/protocol/tenants/tenant-costs.ts";
import type { CommittedRangesPort } from "../../../../src/storage/ports.ts";
import { ApiHarness } from "../../support/api-harness.ts";

const SETTINGS = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:root;User:shop.bob",
  "broker.rack": "a",
  "zone.buckets": "b=s3://fast/weir?region=us-east-1",
};

/** Each partition stores 2 GB, and objects have half the size of their batches. */
async function startBroker(gigabytesByTopic: Readonly<Record<string, number>>) {
  const ranges = { ...new ApiHarness().services.ranges, getRanges: () => [{ sizeBytes: 2e9 }] } as unknown as CommittedRangesPort;
  const api = new ApiHarness(SETTINGS, undefined, undefined, undefined, { ranges });
  const { metadata, services } = api;
  for (const name of ["bank", "gone", "shop"]) {
    const tenant = { name, admins: name === "bank" ? ["User:carol"] : [], limits: {}, isClosed: name === "gone" };
    await metadata.alterConfigs([TENANTS.change(metadata.image, name, [[name, tenant]])]);
  }
  for (const [name, gigabytes] of Object.entries(gigabytesByTopic)) {
    services.storeUsage.noteUpload(gigabytes * 0.5e9, [{ topicId: metadata.addTopic(name).topicId, sizeBytes: gigabytes * 1e9 }]);
  }
  for (const usage of [services.storeUsage, services.storeUsage.ofZoneBucket("b", EXPRESS_PRICES)]) {
    Object.assign(usage, { sentBytes: 3e9, receivedBytes: 5e9 });
    Object.assign(usage.requests, { writes: 20_000, reads: 100_000 });
  }
  await api.clock.advance(1_000);
  const ask = async (user: string) => {
    api.connection.principal = `User:${user}`;
    const request = newDescribeClusterRequest({ unknownTaggedFields: TENANT_COSTS_CALL.request.write(null) });
    const response = await api.callOverWire(describeClusterApi, 2, request);
    return { errorCode: response.errorCode, report: TENANT_COSTS_CALL.answer.read(response) };
  };
  return { ask, whole: reportCosts(services, () => true) };
}

const TOPICS = { "shop.orders": 1, "shop.carts": 2, "bank.loans": 4, shop: 1, "shops.other": 2 };

test("the rows of the tenants and of no tenant sum to the cost of the cluster, also with an idle broker", async () => {
  const brokers = [await startBroker(TOPICS), await startBroker({ "shop.orders": 0 })];
  const costs = sumTenantCosts(await Promise.all(brokers.map(async ({ ask }) => (await ask("root")).report!)));
  const { dollarsPerMonth } = sumCosts(brokers.map(({ whole }) => whole));
  for (const kind of ["requests", "storage", "total"] as const) expect(costs.dollarsPerMonth[kind]).toBeCloseTo(dollarsPerMonth[kind], 4);
  expect(costs.tenants).toMatchObject([
    { name: null, producedBytes: 3e9, objectBytes: 2e9 },
    { name: "bank", producedBytes: 4e9, objectBytes: 1e9 },
    { name: "shop", producedBytes: 3e9, objectBytes: 4e9 },
    { name: "gone", producedBytes: 0, objectBytes: 0 },
  ]);
  expect(costs.tenants.map((row) => Math.round((100 * row.dollarsPerMonth.requests) / dollarsPerMonth.requests))).toEqual([65, 20, 15, 0]);
});

test("a member, even a super user, and an administrator receive the operator's row of their tenant and nothing else", async () => {
  const { ask } = await startBroker(TOPICS);
  const { elapsedMs, tenants } = (await ask("root")).report!;
  for (const [user, tenant] of Object.entries({ "shop.alice": "shop", "shop.bob": "shop", carol: "bank" })) {
    expect((await ask(user)).report).toEqual({ elapsedMs, tenants: tenants.filter(({ name }) => name === tenant) });
  }
  for (const user of ["dave", "gone.eve"])
    expect(await ask(user)).toEqual({ errorCode: ErrorCodes.CLUSTER_AUTHORIZATION_FAILED, report: undefined });
});
