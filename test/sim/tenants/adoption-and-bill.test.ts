// Slow: `npm test` leaves this file to CI.
/** The parts of an adoption and of the bill that several brokers contribute to. */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { Trouble } from "../../../src/base/trouble.ts";
import { readCostReports, sumCosts } from "../../../src/client/admin/costs.ts";
import { findDeleted, purgeDeleted } from "../../../src/client/admin/deleted-topics.ts";
import { createFork } from "../../../src/client/admin/fork.ts";
import { commitOffsets } from "../../../src/client/admin/groups/committed-offsets.ts";
import { readTenantCosts } from "../../../src/client/admin/tenants/tenant-costs.ts";
import { planTenant } from "../../../src/client/admin/tenants/tenants.ts";
import { createTopic, deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { LATEST } from "../../../src/client/consumer.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { makeSizes, startRegion, write } from "../restores/restored-region.ts";
import { addLogins, createTenant, openMember } from "./member-clients.ts";

setDefaultTimeout(1_200_000);

const SIZES = addLogins(makeSizes(["deleted.topic.retention.ms=3600000"]));

test("a group's pattern and a connected user with the prefix refuse an adoption, and topics outside are a warning", () => {
  const east = startRegion({ sizes: SIZES, brokers: 2 });
  east.withClient(async (client) => {
    await createTopic(client, { name: "orders", partitions: 1, settings: [] });
    await commitOffsets(client, "shop.billing", [{ topic: "orders", partition: 0, offset: 0n }], "no commit");
    const member = { groupId: "shop.all", memberId: "m", rebalanceTimeoutMs: 60_000, topicPartitions: [] };
    const joining = newConsumerGroupHeartbeatRequest({ ...member, subscribedTopicRegex: "shop\\..*" });
    expect((await (await client.coordinator("shop.all")).request(consumerGroupHeartbeatApi, joining)).errorCode).toBe(0);
    await openMember(client, "shop").listBrokers();
    expect(await planTenant(client, { verb: "create", name: "shop", settings: {}, adopts: true })).toMatchObject({
      adopted: ["shop.all", "shop.billing"].map((name) => ({ kind: "group", name })),
      conflicts: [{ code: "user-becomes-member" }, { code: "pattern-changes" }],
      warnings: [{ code: "group-reads-outside" }],
    });
    expect(await createTenant(client, "shop", {}, true).catch(({ code }: Trouble) => code)).toBe("tenant-adoption-conflicts");
  });
});

test("stored records count once: for the source, then for its fork, and for a deleted topic until it is purged", () => {
  const east = startRegion({ sizes: SIZES, brokers: 2 });
  east.withClient(async (client) => {
    for (const name of ["shop", "bank"]) await createTenant(client, name);
    await createTopic(client, { name: "shop.orders", partitions: 2, settings: [] });
  });
  write(east, "shop.orders", "a");
  east.run(10_000);
  const readPayers = () =>
    east.withClient(async (client) => {
      const [{ tenants }, { topics }] = [await readTenantCosts(client), sumCosts(await readCostReports(client))];
      const paid = tenants.filter(({ name, objectBytes }) => name !== null && objectBytes > 0);
      const ofTopics = topics.filter(({ name }) => name.includes(".")).reduce((sum, { objectBytes }) => sum + objectBytes, 0);
      expect(paid.reduce((sum, { objectBytes }) => sum + objectBytes, 0)).toBe(ofTopics);
      return paid.map(({ name }) => name);
    });
  const remove = (name: string) => {
    east.withClient((client) => deleteTopic(client, name));
    east.run(2_000);
  };
  east.withClient(async (client) => {
    const fork = { name: "bank.copy", settings: [], at: { kind: "place", timestamp: LATEST }, isUncleaned: false } as const;
    await createFork(client, (await client.owners(["shop.orders"]))[0]!, fork);
  });
  expect(readPayers()).toEqual(["shop"]);
  remove("shop.orders");
  expect(readPayers()).toEqual(["bank"]);
  remove("bank.copy");
  expect(readPayers()).toHaveLength(1);
  east.withClient(async (client) => {
    for (const name of ["shop.orders", "bank.copy"])
      await purgeDeleted(client, (await findDeleted(client, { name, topicId: undefined }))[0]!);
  });
  east.run(2_000);
  expect(readPayers()).toEqual([]);
});
