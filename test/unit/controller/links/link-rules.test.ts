/** Links in the metadata log. */

import { expect, test } from "bun:test";
import { randomUuid } from "../../../../src/base/random.ts";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import { ControllerLinkEditor } from "../../../../src/controller/links/controller-link-editor.ts";
import type { LinkEdit } from "../../../../src/metadata/links/link-edits.ts";
import { LINKS, type Link } from "../../../../src/metadata/links/link-maps.ts";
import { PRODUCER_ID_FLOOR } from "../../../../src/metadata/maps/producer-id-floor.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
import { LEADER_EPOCH_DISTANCE, LINKED_TOPICS, type LinkedState } from "../../../../src/metadata/topics/copied-topics.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { DEADLINE_MS, drive, openCluster, startBroker } from "../cluster-harness.ts";

const FLOOR = 2 ** 51 + 7;
const FIRST_LEADER_EPOCH = LEADER_EPOCH_DISTANCE + 3;
const LINK: Link = {
  ...{ name: "old", from: "kafka:9092", sourceClusterId: "c", topics: [], excludes: [], forwards: false, acls: "once" },
  ...{ createdAtMs: 1, hasCopiedRights: true, hasSwitched: false },
};

async function setUp() {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock }));
  const edit = async (change: LinkEdit) => (await drive(clock, new ControllerLinkEditor(broker).editLinks(change, DEADLINE_MS)))?.code;
  const addTopic = async (name: string, link = "old") => {
    const topic = { name, partitionCount: 2, replicationFactor: 1, configs: new Map() };
    const topicId = randomUuid(new SystemRandom());
    return {
      topicId,
      code: await edit({ op: "add-topic", topicId, topic, link, sourceTopicId: null, firstTerm: FIRST_LEADER_EPOCH, nowMs: 2 }),
    };
  };
  const setState = (state: LinkedState, revision: number, ...topicIds: string[]) =>
    edit({ op: "change-topics", nowMs: 3, edits: topicIds.map((topicId) => ({ topicId, revision, set: { state } })) });
  return { clock, store, broker, edit, addTopic, setState, create: () => edit({ op: "create", link: LINK, producerIdFloor: FLOOR }) };
}

test("the first link moves the producer ids, also those of a block that a broker has", async () => {
  const { clock, store, broker, edit, create } = await setUp();
  expect(await drive(clock, broker.allocateProducerId(DEADLINE_MS))).toBe(0);
  expect([await create(), await create()]).toEqual([undefined, "link-exists"]);
  expect(await edit({ op: "create", link: { ...LINK, name: "other" }, producerIdFloor: FLOOR + 1e6 })).toBeUndefined();
  expect(await drive(clock, broker.allocateProducerId(DEADLINE_MS))).toBe(FLOOR);
  const { image } = await drive(clock, openCluster({ store, clock, seed: 5 }));
  expect(PRODUCER_ID_FLOOR.get(image, null)).toBe(FLOOR);
});

test("every partition of a copy begins with its first leader epoch, also one that is added later", async () => {
  const { clock, broker, create, addTopic } = await setUp();
  await create();
  const { topicId } = await addTopic("a");
  await drive(clock, broker.createPartitions([{ topicId, totalCount: 3 }], DEADLINE_MS));
  expect([0, 1, 2].map((partition) => broker.image.getPartition(topicId, partition)?.leaderEpoch)).toEqual(
    Array(3).fill(FIRST_LEADER_EPOCH),
  );
  expect([(await addTopic("a")).code, (await addTopic("b", "none")).code]).toEqual(["link-topic-exists", "link-unknown"]);
  expect(broker.image.getTopic("b")).toBeUndefined();
});

test("a late change cannot end a later promotion, and changes no other topic", async () => {
  const { broker, create, addTopic, setState } = await setUp();
  await create();
  const [a, b] = [(await addTopic("a")).topicId, (await addTopic("b")).topicId];
  await setState("promoting", 0, a, b);
  await setState("copying", 1, b);
  await setState("promoting", 2, b);
  expect(await setState("promoted", 1, a, b)).toBe("link-conflict");
  expect([LINKED_TOPICS.get(broker.image, a)?.state, LINKS.get(broker.image, "old")?.hasSwitched]).toEqual(["promoting", false]);
  expect(await setState("promoted", 1, a)).toBeUndefined();
  expect(LINKS.get(broker.image, "old")?.hasSwitched).toBe(true);
  expect(await setState("copying", 2, a)).toBe("link-conflict");
});

test("a link is deleted only without copies, and leaves only the entries of failed-over topics", async () => {
  const { clock, broker, edit, create, addTopic, setState } = await setUp();
  await create();
  const [a, b] = [(await addTopic("a")).topicId, (await addTopic("b")).topicId];
  await setState("promoted", 0, (await addTopic("c")).topicId);
  await setState("failed-over", 0, a);
  expect(await edit({ op: "delete", name: "old" })).toBe("link-has-topics");
  await drive(clock, broker.deleteTopics([b], DEADLINE_MS));
  expect(await edit({ op: "delete", name: "old" })).toBeUndefined();
  expect([...LINKED_TOPICS.resources(broker.image)]).toEqual([a]);
  expect(LINKED_TOPICS.get(broker.image, a)?.link).toBe("");
  expect(broker.image.getTopic("a")?.topicId).toBe(a);
});

test("after a resync the copy has the table's settings, and the fork with the former records has none", async () => {
  const { clock, broker, edit, create } = await setUp();
  await create();
  const configs = new Map(Object.entries({ "weir.table": "append", "weir.table.name": "chosen", "retention.ms": "1000" }));
  await drive(clock, broker.createTopics([{ name: "t", partitionCount: 1, replicationFactor: 1, configs }], DEADLINE_MS));
  const attempt = { topicId: broker.image.getTopic("t")!.topicId, attemptId: "a", nowMs: 4 };
  const ids = { keptId: randomUuid(new SystemRandom()), copyId: randomUuid(new SystemRandom()), sourceTopicId: null, groupIds: [] };
  const ends = { endOffsets: [0], commonEnds: null, sourcePartitionCount: 1, sourceEpoch: 0 };
  expect(await edit({ op: "begin-resync", link: "old", ...attempt })).toBeUndefined();
  expect(await edit({ op: "finish-resync", ...attempt, ...ids, ...ends })).toBeUndefined();
  expect(broker.image.getTopic("t")?.configs).toEqual(configs);
  expect([...broker.image.getTopic("__t.before-resync")!.configs.keys()]).toEqual(["retention.ms"]);
});

test("a loss that `weir table resume` has accepted does not cover the offsets that a resync fills with other records", async () => {
  const { clock, broker, edit, create } = await setUp();
  await create();
  await drive(clock, broker.createTopics([{ name: "t", partitionCount: 2, replicationFactor: 1, configs: new Map() }], DEADLINE_MS));
  const { topicId } = broker.image.getTopic("t")!;
  const binding = { name: "t", mode: "upsert", catalog: "built-in", boundAtMs: 1, wholeFrom: 0, uncompactedFrom: 0, acceptedEnds: [90, 5] };
  await drive(clock, broker.alterConfigs(TABLE_BINDINGS.planChanges(broker.image, [[topicId, binding]]), DEADLINE_MS));
  const attempt = { topicId, attemptId: "a", nowMs: 4 };
  const ids = { keptId: randomUuid(new SystemRandom()), copyId: randomUuid(new SystemRandom()), sourceTopicId: null, groupIds: [] };
  const ends = { endOffsets: [0, 0], commonEnds: null, tableEnds: [40, 40], sourcePartitionCount: 2, sourceEpoch: 0 };
  expect(await edit({ op: "begin-resync", link: "old", ...attempt })).toBeUndefined();
  expect(await edit({ op: "finish-resync", ...attempt, ...ids, ...ends })).toBeUndefined();
  expect(TABLE_BINDINGS.get(broker.image, ids.copyId)?.acceptedEnds).toEqual([40, 5]);
});
