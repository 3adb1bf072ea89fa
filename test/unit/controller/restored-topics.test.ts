/** What the controller does with a topic that `weir restore --topic` fills. */
import { expect, test } from "bun:test";
import type { NewTopic } from "../../../src/metadata/cluster-metadata.ts";
import { TENANTS } from "../../../src/metadata/maps/tenants.ts";
import { isRestoring, toRestoringConfigs } from "../../../src/metadata/topics/restoring-topics.ts";
import { countSkippedOffsets } from "../../../src/partition/offset-gap.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { DEADLINE_MS } from "./cluster-harness.ts";

const NAME = "shop.orders";
const MARKED = toRestoringConfigs({ leaderEpoch: 9, source: "a point" });

async function begin() {
  const world = await AuditedWorld.open(0);
  const { broker } = world;
  const tenant = { name: "shop", admins: [], limits: { partitions: 3 }, isClosed: false, adopts: true };
  await world.drive(broker.alterConfigs([TENANTS.change(broker.image, "shop", [["shop", tenant]])], DEADLINE_MS));
  const create = async (topic: Partial<NewTopic>) => {
    const usual = { name: NAME, partitionCount: 3, replicationFactor: 1, configs: new Map<string, string>() };
    return (await world.drive(broker.createTopics([{ ...usual, ...topic }], DEADLINE_MS)))[0]!.kind;
  };
  expect(await create({ configs: MARKED })).toBe("done");
  const { topicId } = broker.image.getTopic(NAME)!;
  return { world, broker, create, topicId, fork: { sourceTopicId: topicId, endOffsets: [0, 0, 0] } };
}

test("its fork takes its place with higher leader epochs, and the tenant's limit counts the partitions once", async () => {
  const { broker, create, topicId, fork } = await begin();
  expect(await create({ name: "shop.more", partitionCount: 1, configs: MARKED })).toBe("limit-exceeded");
  expect(await create({ fork })).toBe("done");
  const restored = broker.image.getTopic(NAME)!;
  expect(isRestoring(restored)).toBe(false);
  expect([0, 1, 2].map((partition) => broker.image.getPartition(restored.topicId, partition)!.leaderEpoch)).toEqual([10, 10, 10]);
  expect(broker.image.parts.topicsById.get(topicId)).toBeUndefined();
  expect(await create({ fork })).toBe("exists");
});

test("nothing else takes its name or its records", async () => {
  const { create, fork } = await begin();
  expect(await create({})).toBe("exists");
  expect(await create({ name: "copy", fork })).toBe("invalid-fork");
});

test("a lost WAL leaves no gap in it, because its batches are sent again", async () => {
  const { world, broker, topicId } = await begin();
  expect([topicId, world.topicId].map((id) => countSkippedOffsets(broker.image, id, 0))).toEqual([0, 2 ** 32]);
});
