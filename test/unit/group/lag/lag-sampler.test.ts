// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { declareLagMetrics } from "../../../../src/group/lag/lag-metrics.ts";
import { GROUP_LAG_CALL } from "../../../../src/protocol/lag/lag-report.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import type { FakeStream } from "../../support/fake-storage.ts";
import { PausingClock } from "../../support/pausing-clock.ts";
import { LagWorld, MINUTE_MS } from "./lag-world.ts";

const HOUR_MS = 60 * MINUTE_MS;

test("the lag in time is the age of the first unread record, also within a compressed batch", async () => {
  const world = await LagWorld.start();
  await world.produce(3 * HOUR_MS, { codec: 1, records: [0, 1, 2].map((hours) => ({ value: "v", timestampDelta: hours * HOUR_MS })) });
  await world.commit(1);
  const heard: unknown[] = [];
  world.lag.sampler.onSample((lags, atMs) => heard.push([lags, atMs]));
  expect(await world.sample()).toEqual([2, 2 * HOUR_MS]);
  expect(heard).toEqual([
    [[{ groupId: "g", topic: "t", topicId: world.topicId, lag: 2, lagMs: 2 * HOUR_MS, rank: expect.any(Number) }], world.h.clock.wallMs()],
  ]);
  await world.commit(3);
  expect(await world.sample()).toEqual([0, 0]);
});

test("a group that stands still is read once, and one that moves is not read", async () => {
  const world = await LagWorld.start();
  for (let count = 0; count < 5; count++) await world.produce(HOUR_MS);
  await world.commit(0);
  await world.run(MINUTE_MS, () => world.produce(0));
  expect([await world.sample(), world.glances]).toEqual([[11, HOUR_MS + MINUTE_MS], 1]);
  for (const offset of [1, 2, 3]) {
    await world.commit(offset);
    expect([await world.sample(), world.glances]).toEqual([[11 - offset, HOUR_MS + MINUTE_MS], 1]);
  }
});

test("markers and aborted records at the end of the log are no lag in time", async () => {
  const world = await LagWorld.start();
  await world.commit(0);
  await (await world.beginTransaction())(true);
  await world.sample();
  await world.commit(1);
  await world.h.clock.advance(MINUTE_MS);
  expect(await world.sample()).toEqual([1, 0]);
  const end = await world.beginTransaction();
  await world.run(MINUTE_MS);
  expect(await world.sample()).toEqual([2, MINUTE_MS]);
  await end(false);
  expect(await world.sample()).toEqual([3, 0]);
  await world.produce(0);
  const [group] = (await world.ask(GROUP_LAG_CALL, { groups: ["g"], hasPartitions: true })).groups;
  expect(group?.partitions).toMatchObject([{ offset: 1, next: 4, lagMs: 0 }]);
});

test("a record that log compaction has removed is no longer the oldest", async () => {
  const world = await LagWorld.start();
  await world.produce(2 * HOUR_MS);
  await world.produce(HOUR_MS);
  await world.commit(0);
  expect(await world.sample()).toEqual([2, 2 * HOUR_MS]);
  (world.log.stream as FakeStream).batches.shift();
  world.h.metadata.setPartition(world.topicId, 1, { compaction: { completeFromOffset: 1, purgedEndOffset: 0 } });
  const [group] = (await world.ask(GROUP_LAG_CALL, { groups: ["g"], hasPartitions: true })).groups;
  expect(group?.partitions).toMatchObject([{ next: 1, lagMs: HOUR_MS }]);
});

test.each([
  ["a year behind", 365 * 24 * HOUR_MS],
  ["half an hour ahead", -HOUR_MS / 2],
])("a producer whose clock is %s does not change the lag", async (_, ageMs) => {
  const world = await LagWorld.start();
  await world.commit(0);
  await world.run(MINUTE_MS);
  await world.produce(ageMs);
  await world.sample();
  await world.run(2 * MINUTE_MS);
  expect(await world.sample()).toEqual([1, 2 * MINUTE_MS]);
});

test("an owner that does not answer gives no lag of 0", async () => {
  const world = await LagWorld.start();
  await world.commit(0);
  world.h.metadata.setPartition(world.topicId, 1, { ownerNodeId: 2 });
  expect(await world.sample()).toEqual([undefined, undefined]);
});

test("an owner that no longer answers gives no lag of 0, and a lag that it has told goes on", async () => {
  const world = await LagWorld.start();
  await world.produce(HOUR_MS);
  await world.commit(0);
  expect(await world.sample()).toEqual([1, HOUR_MS]);
  world.h.metadata.setPartition(world.topicId, 1, { ownerNodeId: 2, leaderEpoch: 1 });
  expect(await world.sample()).toEqual([1, HOUR_MS]);
  await world.commit(1);
  expect(await world.sample()).toEqual([undefined, undefined]);
  expect((await world.ask(GROUP_LAG_CALL, { groups: ["g"], hasPartitions: false })).groups).toMatchObject([{ lagMs: null }]);
});

test("hidden groups and topics are left out, and a deleted group is forgotten", async () => {
  const world = await LagWorld.start();
  await world.produce(HOUR_MS);
  await world.commit(0);
  const ask = async (...hidden: string[]) =>
    (await world.ask(GROUP_LAG_CALL, { groups: ["g", "none"], hasPartitions: false }, hidden)).groups;
  expect(await ask()).toEqual([{ group: "g", lagMs: HOUR_MS, committedAtMs: world.h.clock.wallMs(), partitions: [] }]);
  expect(await ask("t")).toEqual([{ group: "g", lagMs: null, committedAtMs: null, partitions: [] }]);
  expect(await ask("g")).toEqual([]);
  await world.sample();
  await world.h.services.groups.deleteGroup("g");
  expect(await world.sample()).toEqual([undefined, undefined]);
  expect(world.lag.sampler.getPartition(world.topicId, 1)).toBeUndefined();
});

test("of too many series, those that lag longest are exposed", async () => {
  const metrics = new PrometheusMetrics();
  const lags = Array.from({ length: 5_002 }, (_, index) => ({
    groupId: `g${index}`,
    topic: "t",
    topicId: "",
    lag: 7,
    lagMs: index * 1000,
  }));
  declareLagMetrics(metrics, { lags });
  const text = await metrics.render();
  expect(text).toContain('weir_group_lag_seconds{consumergroup="g5001",topic="t"} 5001\n');
  expect(text).toContain('weir_group_lag_records{consumergroup="g2",topic="t"} 7\n');
  expect(text.includes('"g1"')).toBe(false);
  expect(text).toContain("weir_group_topic_lags_omitted 2\n");
});

test("a long round pauses, and its listeners receive each group once", async () => {
  const clock = new PausingClock();
  const world = await LagWorld.start({}, clock);
  await world.produce(0);
  for (let group = 0; group < 210; group++) await world.commit(0, `g${group}`);
  const { sampler } = world.lag;
  const heard: (typeof sampler.lags)[] = [];
  sampler.onSample((lags) => heard.push(lags));
  await sampler.sample();
  expect(heard.map(({ length }) => length)).toEqual([200, 10]);
  expect(heard.flat()).toEqual([...sampler.lags]);
  expect(clock.pauses).toBeGreaterThan(210);
});

test("a sampler that is closed at any pause of a round exposes no lag", async () => {
  let pause = 0;
  for (let wasClosed = true; wasClosed;) {
    const clock = new PausingClock();
    const world = await LagWorld.start({ "offsets.topic.num.partitions": "1" }, clock);
    await world.produce(0);
    await world.commit(0);
    pause++;
    clock.onPause = () => clock.pauses === pause && world.lag.sampler.close();
    await world.lag.sampler.sample();
    wasClosed = clock.pauses >= pause;
    expect(world.lag.sampler.lags).toHaveLength(wasClosed ? 0 : 1);
  }
  expect(pause).toBeGreaterThan(5);
});
