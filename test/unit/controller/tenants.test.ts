/** What the controller decides for tenants, and the indexes of the image that it uses. */

import { expect, spyOn, test } from "bun:test";
import { planTopic } from "../../../src/api/topics/topic-creation.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { ClusterImage } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { findTenant, TENANTS, type Tenant } from "../../../src/metadata/maps/tenants.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { CREDENTIALS } from "../../../src/security/credential-store.ts";
import { ImageTenants } from "../../../src/security/tenants/image-tenants.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { createTopic, DEADLINE_MS, drive, type HarnessOptions, startBroker } from "./cluster-harness.ts";

function makeCluster(more: Pick<HarnessOptions, "undelete"> = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const run = <Result>(work: Promise<Result>) => drive(clock, work);
  return { run, start: (nodeId: number) => run(startBroker({ store, clock, nodeId, seed: nodeId, snapshotEverySlots: 2, ...more })) };
}

const planTenant = ({ image }: BrokerMetadata, name: string, fields: Partial<Tenant> = {}) =>
  TENANTS.change(image, name, [[name, { name, admins: [], limits: {}, isClosed: false, ...fields }]]);
const newTopic = (name: string, partitionCount: number) => ({ name, partitionCount, replicationFactor: 1, configs: new Map() });

test("two brokers cannot pass the partition limit together", async () => {
  const { run, start } = makeCluster();
  const [first, second] = [await start(1), await start(2)];
  await run(first.alterConfigs([planTenant(first, "shop", { limits: { partitions: 5 } })], DEADLINE_MS));
  const topicId = await run(createTopic(second, "shop.a", 1));
  const outcomes = await run(
    Promise.all([first.createTopics([newTopic("shop.b", 3)], DEADLINE_MS), second.createTopics([newTopic("shop.c", 3)], DEADLINE_MS)]),
  );
  expect(outcomes.map(([outcome]) => outcome?.kind).sort()).toEqual(["done", "limit-exceeded"]);
  const grow = async (totalCount: number) => (await run(second.createPartitions([{ topicId, totalCount }], DEADLINE_MS)))[0]?.kind;
  expect([await grow(3), await grow(2)]).toEqual(["limit-exceeded", "done"]);
});

test("a name that takes the prefix in the same slot stops the creation of a tenant", async () => {
  const { run, start } = makeCluster();
  const broker = await start(1);
  const creations = [planTenant(broker, "shop"), planTenant(broker, "shop", { adopts: true })];
  const [, outcomes] = await run(Promise.all([createTopic(broker, "shop.a"), broker.alterConfigs(creations, DEADLINE_MS)]));
  expect(outcomes).toEqual(["conflict", "done"]);
  const bytes = Buffer.from("x");
  const credential = { iterations: 4096, salt: bytes, storedKey: bytes, serverKey: bytes };
  const user = CREDENTIALS.change(broker.image, "bank.bob", [[["bank.bob", "SCRAM-SHA-512"], credential]]);
  expect(await run(broker.alterConfigs([user, planTenant(broker, "bank", { adopts: true })], DEADLINE_MS))).toEqual(["done", "conflict"]);
});

test("the indexes follow deletions, keep names that collide, and are the same after a snapshot", async () => {
  const { run, start } = makeCluster();
  const broker = await start(1);
  const topicIds = [];
  for (const name of ["a.b.c", "a.b_c", "a_b.c", "x_y", "gone.soon"]) topicIds.push(await run(createTopic(broker, name, 2)));
  await run(broker.deleteTopics([topicIds[0]!, topicIds[4]!], DEADLINE_MS));
  for (const { image } of [broker, await start(2)]) {
    expect(["a_b_c", "x.y", "gone_soon", "a"].map((name) => image.listCollidingTopics(name))).toEqual([
      ["a.b_c", "a_b.c"],
      ["x_y"],
      [],
      [],
    ]);
    expect(["a", "a_b", "gone"].map((prefix) => image.countTenantPartitions(prefix))).toEqual([2, 2, 0]);
  }
});

test("a topic follows the creation and release of its tenant, also when deleted, and after a snapshot", async () => {
  const { run, start } = makeCluster({
    undelete: { keptMs: 3_600_000, getRetention: () => ({ policy: "delete", ms: "-1", bytes: "-1" }) },
  });
  const broker = await start(1);
  const listOwners = ({ image }: BrokerMetadata) =>
    Object.fromEntries(
      [...image.topics(), ...image.hiddenTopics()].map((topic) => [topic.name, findTenant(image, topic.tenantName)?.name ?? null]),
    );
  const topicIds = [];
  for (const name of ["shop.gone", "shop.a.b", "shop", ".shop.a", "shopping.a"]) topicIds.push(await run(createTopic(broker, name)));
  const none = { "shop.gone": null, "shop.a.b": null, shop: null, ".shop.a": null, "shopping.a": null };
  expect(listOwners(broker)).toEqual(none);
  await run(broker.alterConfigs([planTenant(broker, "shop", { adopts: true })], DEADLINE_MS));
  await run(broker.deleteTopics([topicIds[0]!], DEADLINE_MS));
  for (const each of [broker, await start(2)]) expect(listOwners(each)).toEqual({ ...none, "shop.gone": "shop", "shop.a.b": "shop" });
  await run(broker.alterConfigs([TENANTS.change(broker.image, "shop", [["shop", undefined]])], DEADLINE_MS));
  expect(listOwners(broker)).toEqual(none);
});

test("among 1,000 tenants, a topic is created without a scan of topics or tenants", async () => {
  const { run, start } = makeCluster();
  const broker = await start(1);
  const names = Array.from({ length: 1_000 }, (_, index) => `t${index}`);
  const tenants = names.map((name) => planTenant(broker, name, { limits: { partitions: 2 } }));
  await run(broker.alterConfigs(tenants, DEADLINE_MS));
  await run(
    broker.createTopics(
      names.map((name) => newTopic(`${name}.a`, 1)),
      DEADLINE_MS,
    ),
  );
  const scans = [ClusterImage, ImageDraft].map(({ prototype }) => spyOn(prototype, "topics"));
  const listings = spyOn(TENANTS, "resources");
  try {
    const request = { name: "t7.b", partitionCount: 1, replicationFactor: 1, assignments: [], configs: [] };
    expect(planTopic({ config: fakeConfig({}), metadata: broker, tenants: new ImageTenants(broker) }, request)).toMatchObject({
      name: "t7.b",
    });
    await run(createTopic(broker, "t7.b"));
    expect([...scans, listings].map(({ mock }) => mock.calls.length)).toEqual([0, 0, 0]);
  } finally {
    for (const spy of [...scans, listings]) spy.mockRestore();
  }
});
