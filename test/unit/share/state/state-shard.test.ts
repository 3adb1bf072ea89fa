import { expect, test } from "bun:test";
import { SHARE_STATE_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import { HOLDER, range, StateWorld } from "./state-world.ts";

const ACKED = { startOffset: 5, ranges: [range(7, 8, 2, 1)] };

test("a write is answered when it is durable, and is there after a crash", async () => {
  const world = new StateWorld();
  const version = await world.begin();
  expect(version).toMatchObject({ stateEpoch: 1, startOffset: -1, ranges: [] });
  world.storage.isDurableAtOnce = false;
  const answers = [
    world.port.write(world.key, HOLDER, version, ACKED),
    world.port.summarize(world.key),
    world.port.read(world.key, HOLDER),
  ];
  await world.settle();
  expect(answers.map((answer) => Bun.peek.status<unknown>(answer))).toEqual(["pending", "pending", "pending"]);
  world.storage.release();
  expect(await Promise.all(answers)).toMatchObject(["done", { startOffset: 5, finishedCount: 2, leaderEpoch: 3 }, ACKED]);
  const lost = world.port.write(world.key, HOLDER, version, { startOffset: 9, ranges: [] });
  await world.settle();
  await world.crash();
  expect(await lost).toBe("not-now");
  expect(await world.read()).toEqual({ ...version, ...ACKED });
});

test("a write that has timed out is not rolled back, and can be repeated", async () => {
  const world = new StateWorld();
  const version = await world.begin();
  world.storage.hasRoom = false;
  const first = world.port.write(world.key, HOLDER, version, ACKED);
  await world.settle();
  await world.api.clock.advance(5_000);
  expect(await first).toBe("not-now");
  const second = world.port.write(world.key, HOLDER, version, ACKED);
  await world.settle();
  world.storage.grant();
  expect(await second).toBe("done");
  await world.crash();
  expect(await world.read()).toMatchObject(ACKED);
});

test("the writes of one turn share a batch, and those of one share-partition a record", async () => {
  const world = new StateWorld();
  const other = { ...world.key, partition: 1 };
  const versions = [await world.begin(), await world.begin(other)];
  const before = world.stream.batches.length;
  world.storage.isDurableAtOnce = false;
  const write = (offset: number) =>
    world.port.write({ ...world.key, partition: offset % 2 }, HOLDER, versions[offset % 2]!, {
      startOffset: 0,
      ranges: [range(offset, offset, 2, 1)],
    });
  const writes = [];
  for (let offset = 0; offset < 20; offset++) {
    writes.push(write(offset));
    await world.settle();
  }
  await world.api.clock.endTurn();
  world.storage.release();
  expect(new Set(await Promise.all(writes))).toEqual(new Set(["done"]));
  expect(world.stream.batches.slice(before).map(({ baseOffset, lastOffset }) => lastOffset - baseOffset + 1)).toEqual([1, 2]);
  await world.crash();
  expect((await world.read(HOLDER, other)).ranges).toHaveLength(10);
});

test.each([
  ["a move", { leaderEpoch: 4, brokerEpoch: 2 }],
  ["a restart", { leaderEpoch: 3, brokerEpoch: 11 }],
])("after %s the former owner is refused, also by the next load", async (_, next) => {
  const world = new StateWorld();
  const version = await world.begin();
  await world.read(next);
  expect(await world.port.write(world.key, HOLDER, version, ACKED)).toBe("holder-fenced");
  await world.crash();
  expect(await world.port.write(world.key, HOLDER, version, ACKED)).toBe("holder-fenced");
  expect(await world.port.read(world.key, HOLDER)).toBe("holder-fenced");
  expect(await world.port.write(world.key, next, version, ACKED)).toBe("done");
});

test("an initialisation changes nothing when it is repeated, and no owner undoes a reset", async () => {
  const world = new StateWorld();
  const { key } = world;
  const first = await world.begin();
  await world.port.write(key, HOLDER, first, ACKED);
  expect(await world.port.initialize(key, 1, 0)).toBe("done");
  expect(await world.port.initialize(key, 0, 0)).toBe("version-fenced");
  expect(await world.read()).toMatchObject(ACKED);
  const racing = [world.port.write(key, HOLDER, first, { startOffset: 6, ranges: [] }), world.port.initialize(key, 2, 1)];
  expect(await Promise.all(racing)).toEqual(["done", "done"]);
  expect(await world.port.write(key, HOLDER, first, ACKED)).toBe("version-fenced");
  await world.crash();
  const second = await world.read();
  expect(second).toMatchObject({ stateEpoch: 2, startOffset: 1, ranges: [] });
  expect(await world.port.delete(key)).toBe("done");
  expect(await world.port.write(key, HOLDER, second, ACKED)).toBe("not-initialized");
  await world.port.initialize(key, 2, -1);
  expect(await world.port.write(key, HOLDER, second, ACKED)).toBe("version-fenced");
});

test("the state of a deleted topic is removed, at once or by the next load", async () => {
  const world = new StateWorld();
  const keys = ["a", "b"].map((name) => ({ ...world.key, topicId: world.metadata.addTopic(name).topicId }));
  for (const key of [world.key, ...keys]) await world.begin(key);
  const countRecords = () => world.stream.nextOffset;
  const before = countRecords();
  await world.metadata.deleteTopics([keys[0]!.topicId]);
  await world.settle();
  expect(countRecords()).toBe(before + 1);
  world.local.close();
  await world.metadata.deleteTopics([keys[1]!.topicId]);
  await world.crash();
  await world.crash();
  expect(countRecords()).toBe(before + 2);
  expect(world.api.logger.events.filter(({ event }) => event === "share.state-loaded")).toMatchObject([{ fields: { sharePartitions: 1 } }]);
  expect({ read: await world.port.read(keys[0]!, HOLDER), deletion: await world.port.delete(keys[0]!) }).toEqual({
    read: "gone",
    deletion: "done",
  });
  expect(await world.port.read({ ...world.key, topicId: world.metadata.addTopic("a").topicId }, HOLDER)).toBe("not-initialized");
});

test("a partition is not called gone before the image has read on", async () => {
  const world = new StateWorld();
  await world.begin();
  const key = { ...world.key, partition: 4 };
  world.metadata.onReadOn = () => false;
  expect(await world.port.initialize(key, 1, 0)).toBe("not-now");
  world.metadata.onReadOn = () => world.metadata.createPartitions([{ topicId: key.topicId, totalCount: 5 }]);
  expect(await world.port.initialize(key, 1, 0)).toBe("done");
});

test("only an initialisation creates the topic of share state", async () => {
  const world = new StateWorld();
  expect({ summary: await world.port.summarize(world.key), deletion: await world.port.delete(world.key) }).toEqual({
    summary: "not-initialized",
    deletion: "done",
  });
  expect(world.metadata.image.getTopic(SHARE_STATE_TOPIC)).toBeUndefined();
  expect(await world.port.initialize(world.key, 1, 0)).toBe("done");
  const { configs } = world.metadata.image.getTopic(SHARE_STATE_TOPIC)!;
  expect(Object.fromEntries(configs)).toMatchObject({ "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1" });
});
