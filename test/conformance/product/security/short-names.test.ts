/** Which connections of a member use short names. */
import { expect } from "bun:test";
import { fetchAll, produceValues, readMetadata } from "../../../support/raw-client.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { adminOf, createServedTopic, runWeirAs, startTenantBrokers, TENANT_NAMES } from "../../support/tenant-brokers.ts";

testIf(hasWeir, weirMissing)(
  "Kafka clients use short names, also through a relay, and weir uses stored names",
  async () => {
    await using cluster = await startTenantBrokers(["a", "b"]);
    await cluster.createTopic("orders", [2]);
    for (const tenant of TENANT_NAMES) await cluster.createTopic(`${tenant}.orders`, [2]);
    for (const tenant of TENANT_NAMES) {
      using member = await cluster.reach(2, { user: adminOf(tenant) });
      await createServedTopic(cluster, adminOf(tenant), "own", 1);
      expect((await readMetadata(member, null)).topics.map(({ name }) => name).sort()).toEqual(["orders", "own"]);
      expect(await produceValues(member, "orders", 0, [tenant])).toMatchObject({ errorCode: 0 });
      expect((await fetchAll(member, "orders", 0)).map(({ value }) => `${value}`)).toEqual([tenant]);
    }
    using operator = await cluster.reach(2);
    expect([(await fetchAll(operator, "orders", 0)).length, (await fetchAll(operator, "shop.orders", 0)).length]).toEqual([0, 1]);
    expect((await runWeirAs(cluster, adminOf("shop"), "topic", "list")).match(/\S*(?:orders|own)\b/g)).toEqual(["shop.orders", "shop.own"]);
  },
  300_000,
);
