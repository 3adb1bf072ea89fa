// Slow: `npm test` leaves this file to CI.
/** What an operator does with tenants, on whole brokers. */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { Trouble } from "../../../src/base/trouble.ts";
import { findDeleted, undeleteTopic } from "../../../src/client/admin/deleted-topics.ts";
import { createFork } from "../../../src/client/admin/fork.ts";
import { commitOffsets } from "../../../src/client/admin/groups/committed-offsets.ts";
import { askTenants } from "../../../src/client/admin/tenants/tenants.ts";
import { createTopic, deleteTopic, growTopic } from "../../../src/client/admin/topic-changes.ts";
import { LATEST } from "../../../src/client/consumer.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { TENANTS } from "../../../src/metadata/maps/tenants.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import { type Region, TwoRegions } from "../links/two-regions.ts";
import { backUp, expectSound, makeSizes, read, startRegion, write } from "../restores/restored-region.ts";
import { addLogins, createTenant, openMember, setTenant } from "./member-clients.ts";

setDefaultTimeout(1_200_000);

const SIZES = addLogins(makeSizes(["deleted.topic.retention.ms=3600000"]));

const toCode = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "done",
    ({ code, message }: Trouble) => `${code}: ${message}`,
  );
const attempt = (region: Region, work: (client: KafkaClient) => Promise<unknown>): string =>
  region.withClient((client) => toCode(work(client)));
const logIn = (region: Region, tenant: string): string => attempt(region, (client) => openMember(client, tenant).listBrokers());
const create = (name: string, partitions: number) => (client: KafkaClient) => createTopic(client, { name, partitions, settings: [] });

test("new, grown, forked, undeleted and automatic topics count against the partition limit", () => {
  const east = startRegion({ sizes: SIZES });
  east.withClient((client) => createTenant(client, "shop", { limits: { partitions: 3 } }));
  east.withClient(create("shop.old", 2));
  write(east, "shop.old", "a");
  east.run(5_000);
  east.withClient((client) => deleteTopic(client, "shop.old"));
  east.withClient(create("shop.orders", 2));
  east.withClient(create("shopping.list", 5));
  const undelete = async (client: KafkaClient) =>
    undeleteTopic(client, (await findDeleted(client, { name: "shop.old", topicId: undefined }))[0]!, { name: "shop.old", settings: [] });
  const fork = async (client: KafkaClient) => {
    const at = { kind: "place", timestamp: LATEST } as const;
    return createFork(client, (await client.owners(["shop.orders"]))[0]!, { name: "shop.fork", settings: [], at, isUncleaned: false });
  };
  const changes = [create("shop.more", 2), fork, undelete, (client: KafkaClient) => growTopic(client, "shop.orders", 4)];
  for (const change of changes) expect(attempt(east, change)).toMatch(/^policy-violation: .*has 2 of at most 3 partitions/);
  const topics = ["shop.first", "shop.second"].map((name) => newMetadataRequestTopic({ name }));
  east.withClient(async (client) =>
    (await client.any()).request(metadataApi, newMetadataRequest({ topics, allowAutoTopicCreation: true })),
  );
  expect(topics.map(({ name }) => east.image.getTopic(name!) !== undefined)).toEqual([true, false]);

  east.withClient((client) => setTenant(client, "shop", { limits: { partitions: 11 } }));
  for (const change of changes) expect(attempt(east, change)).toBe("done");
  expect(east.image.countTenantPartitions("shop")).toBe(11);
  expectSound(east);
});

test("a link copies no topic beyond the limit, and a resync works above it", () => {
  const { east, west } = new TwoRegions({ sizes: SIZES });
  for (const region of [east, west]) region.withClient((client) => createTenant(client, "shop", { limits: { partitions: 2 } }));
  east.withClient(create("shop.orders", 2));
  write(east, "shop.orders", "a");
  west.linkFrom(east);
  west.awaitState(east, "shop.orders", "copying");
  east.withClient((client) => setTenant(client, "shop", { limits: { partitions: null } }));
  east.withClient(create("shop.large", 5));
  west.run(90_000);
  expect(JSON.stringify(west.readStatus(east))).toContain("has 2 of at most 2 partitions");
  expect(west.image.getTopic("shop.large")).toBeUndefined();

  west.command({ verb: "promote", name: "east", topics: ["shop.orders"], isDryRun: false, isForced: true });
  east.withClient((client) => setTenant(client, "shop", { limits: { partitions: 1 } }));
  east.linkFrom(west);
  expect(east.command({ verb: "resync", name: "west", topics: ["shop.orders"] }).topics[0]?.outcome).toBe("done");
  expect(read(east, "shop.orders")).toEqual(["a"]);
  expect(east.history.findings).toEqual([]);
});

test("a group with the prefix needs --adopt, and is the tenant's afterwards", () => {
  const east = startRegion({ sizes: SIZES, brokers: 2 });
  east.withClient(create("orders", 1));
  east.withClient((client) => commitOffsets(client, "shop.billing", [{ topic: "orders", partition: 0, offset: 0n }], "no commit"));
  expect(attempt(east, (client) => createTenant(client, "shop"))).toMatch(/^tenant-prefix-used: .*the group "shop.billing"/);
  expect(attempt(east, (client) => createTenant(client, "shop", {}, true))).toBe("done");
  expect(attempt(east, (client) => createTenant(client, "shop"))).toStartWith("tenant-exists");
});

test("a creation and a closing end the members' connections at every broker, and those of nobody else", () => {
  const east = startRegion({ sizes: SIZES, brokers: 2 });
  const survivors = (change: (client: KafkaClient) => Promise<unknown>) =>
    east.withClient(async (client) => {
      const clients = [openMember(client, "shop"), openMember(client, "bank")];
      const connections = [];
      for (const each of clients) for (const nodeId of await each.listBrokers()) connections.push(await each.broker(nodeId));
      await change(client);
      return Promise.all(connections.map(async (each) => (await toCode(each.request(metadataApi, newMetadataRequest()))) === "done"));
    });
  expect(survivors((client) => createTenant(client, "shop"))).toEqual([false, false, true, true]);
  expect(survivors((client) => createTenant(client, "bank"))).toEqual([true, true, false, false]);
  expect(survivors((client) => setTenant(client, "shop", { limits: { partitions: 5 } }))).toEqual([true, true, true, true]);
  expect(survivors((client) => setTenant(client, "shop", { isClosed: true }))).toEqual([false, false, true, true]);
  expect(logIn(east, "shop")).toContain("the tenant shop is closed");
  expect(attempt(east, (client) => createTenant(client, "shop"))).toStartWith("tenant-exists");
  east.withClient((client) => setTenant(client, "shop", { isClosed: false }));
  expect(logIn(east, "shop")).toBe("done");
});

test("a backup restores tenants, and a broker without an authorizer refuses their members", () => {
  const east = startRegion({ sizes: SIZES });
  east.withClient((client) => createTenant(client, "shop", { limits: { partitions: 2 } }));
  east.withClient((client) => createTenant(client, "bank", { isClosed: true }));
  east.withClient(create("shop.orders", 2));
  const list = (region: Region) => region.withClient((client) => askTenants(client, { verb: "list" }));
  const operator = backUp(east);
  const restored = operator.restore({ sizes: SIZES });
  expect(list(restored)).toEqual(list(east));
  expect([logIn(restored, "shop"), logIn(restored, "bank")]).toEqual(["done", expect.stringContaining("is closed")]);
  expect(attempt(restored, create("shop.more", 1))).toStartWith("policy-violation");

  const open = operator.restore({ sizes: addLogins(makeSizes(), false) });
  expect(TENANTS.get(open.image, "shop")?.isClosed).toBe(false);
  expect(logIn(open, "shop")).toContain("it has no authorizer.class.name");
});
