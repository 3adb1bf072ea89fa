/** `weir cluster cost --by tenant`: who receives which rows, and that they sum to the cluster's cost. */
import { expect, test } from "bun:test";
import type { RequestContext } from "../../../../src/api/handler.ts";
import { reportCosts } from "../../../../src/api/own/cost-report.ts";
import { RecordCounts } from "../../../../src/api/topics/record-counts.ts";
import { sumCosts } from "../../../../src/client/admin/costs.ts";
import { sumTenantCosts } from "../../../../src/client/admin/tenants/tenant-costs.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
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
  return { api, ask, whole: reportCosts(services, () => true) };
}

const TOPICS = { "shop.orders": 1, "shop.carts": 2, "bank.loans": 4, shop: 1, "shops.other": 2 };

test("the rows of the tenants and of no tenant sum to the cost of the cluster, also with an idle broker", async () => {
  const brokers = [await startBroker(TOPICS), await startBroker({ "shop.orders": 0 })];
  const costs = sumTenantCosts(await Promise.all(brokers.map(async ({ ask }) => (await ask("root")).report!)));
  const { dollarsPerMonth } = sumCosts(await Promise.all(brokers.map(({ whole }) => whole)));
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

type Broker = Awaited<ReturnType<typeof startBroker>>;
const readRows = async ({ ask }: Broker) => Object.fromEntries((await ask("root")).report!.tenants.map((row) => [`${row.name}`, row]));

test("a tenant keeps paying for the requests of a topic that it has deleted", async () => {
  const broker = await startBroker({ "shop.scratch": 3, "bank.loans": 1 });
  const { metadata } = broker.api;
  await metadata.deleteTopics([metadata.image.getTopic("shop.scratch")!.topicId]);
  const { shop, bank } = await readRows(broker);
  expect(shop).toMatchObject({ producedBytes: 3e9, objectBytes: 0 });
  expect(shop!.dollarsPerMonth.requests / bank!.dollarsPerMonth.requests).toBeCloseTo(3);
});

test("a broker does not remember every topic that it ever had, and tenants still pay for those that it has summed up", async () => {
  const broker = await startBroker({ "bank.loans": 1 });
  const { metadata, services } = broker.api;
  const rounds = 1_500;
  for (let round = 0; round < rounds; round++) {
    const topicIds = [`shop.scratch-${round}`, `job${round}.output`].map((name) => metadata.addTopic(name).topicId);
    for (const topicId of topicIds) services.storeUsage.noteUpload(5, [{ topicId, sizeBytes: 10 }]);
    for (const tenant of ["shop", `job${round}`]) services.storeUsage.noteFetch(tenant, 7);
    await metadata.deleteTopics(topicIds);
  }
  const names = (await reportCosts(services, () => true)).topics.map(({ name }) => name);
  expect(names.length).toBeLessThan(1_100);
  expect(names).toEqual(expect.arrayContaining(["bank.loans", `shop.scratch-${rounds - 1}`, "shop.(deleted)", "(deleted)"]));
  expect(services.storeUsage.fetchedByTenant.size).toBeLessThan(1_000);
  const paid = { producedBytes: 10 * rounds, fetchedBytes: 7 * rounds };
  expect(await readRows(broker)).toMatchObject({ shop: paid, null: paid, bank: { producedBytes: 1e9 } });
});

test("the only tenant that has written to a broker does not pay for its metadata log", async () => {
  const broker = await startBroker({ "shop.orders": 1 });
  const before = await readRows(broker);
  for (const operation of ["get", "list", "createOnce"] as const) broker.api.services.storeUsage.noteRequest(operation, "id/meta/log/1");
  const after = await readRows(broker);
  expect(after.shop!.dollarsPerMonth.requests).toBeCloseTo(before.shop!.dollarsPerMonth.requests, 3);
  expect([before.null!.dollarsPerMonth.requests, after.null!.dollarsPerMonth.requests > 0]).toEqual([0, true]);
});

test("a member's reads count for its own tenant, and an ordinary user's for that of the topic", async () => {
  const broker = await startBroker({ "shop.orders": 1 });
  const { services, metadata, connection } = broker.api;
  for (const [user, bytes] of Object.entries({ "bank.app": 2e9, dave: 1e9 })) {
    const context = { connection: { ...connection, principal: `User:${user}` } } as unknown as RequestContext;
    new RecordCounts(services).countFetched(context, metadata.image.getTopic("shop.orders"), undefined, {
      bytes,
      records: 1,
    });
  }
  const { shop, bank } = await readRows(broker);
  expect([shop!.fetchedBytes, bank!.fetchedBytes]).toEqual([1e9, 2e9]);
  // Half of 100,000 reads in one second.
  expect(bank!.dollarsPerMonth.requests).toBeCloseTo(0.02 * 30 * 86_400);
});

test("the files of a table count as storage, and a table of unknown size is reported", async () => {
  const broker = await startBroker({ "shop.orders": 1, "bank.loans": 1 });
  const { services, metadata } = broker.api;
  for (const { topicId, name } of [...metadata.image.topics()]) {
    const binding = { name, mode: "append", catalog: "built-in", boundAtMs: 0, wholeFrom: 0, uncompactedFrom: 0 };
    await metadata.alterConfigs([TABLE_BINDINGS.change(metadata.image, topicId, [[topicId, binding]])]);
  }
  const list = async (topics: readonly { name: string }[]) =>
    topics.map(({ name }) => ({ topic: name, bytes: name === "shop.orders" ? 9e9 : null }));
  Object.assign(services, { tables: { list } });
  const { shop, bank } = await readRows(broker);
  expect([shop, bank]).toMatchObject([
    { tableBytes: 9e9, unknownTables: 0, dollarsPerMonth: { storage: expect.closeTo(0.23) } },
    { tableBytes: 0, unknownTables: 1 },
  ]);
});
