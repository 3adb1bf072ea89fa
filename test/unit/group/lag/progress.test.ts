// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { judgeLag } from "../../../../src/client/admin/lag-attention.ts";
import { findAll, Member, startWorld } from "./consumer-world.ts";
import { type LagWorld, MINUTE_MS } from "./lag-world.ts";

/** The group has committed offset 1, and three records are there. */
async function start(): Promise<{ world: LagWorld; member: Member }> {
  const world = await startWorld();
  for (const _ of [0, 1, 2]) await world.produce(0);
  await world.commit(1);
  await world.sample();
  return { world, member: await Member.join(world) };
}

const expectNone = async (world: LagWorld) => expect(await findAll(world)).toEqual([]);

test("a sink that commits every ten minutes is not stuck, on a busy topic or a quiet one", async () => {
  for (const isBusy of [true, false]) {
    const { world, member } = await start();
    for (const _ of [0, 1, 2]) {
      await world.run(10 * MINUTE_MS, async () => {
        if (isBusy) await world.produce(0);
        member.fetchAtEnd();
        await expectNone(world);
      });
      await member.commit(world.log.highWatermark);
      for (const _ of [0, 1]) await world.produce(0);
    }
  }
});

test("a consumer that fetches and never commits is reported after an hour", async () => {
  const { world, member } = await start();
  await world.run(59 * MINUTE_MS, async () => member.fetchAtEnd());
  await expectNone(world);
  await world.run(2 * MINUTE_MS, async () => member.fetchAtEnd());
  expect(await findAll(world)).toMatchObject([{ code: "group-not-committing", severity: "info", clientIds: ["test"] }]);
});

test("a consumer that has fetched to the end and then hangs is stuck, and nobody is told to skip a record", async () => {
  const { world, member } = await start();
  member.fetch(1, 3);
  await world.run(7 * MINUTE_MS);
  const [finding] = await findAll(world);
  expect(finding).toMatchObject({ code: "group-stuck", message: expect.stringContaining('client "test" has stopped fetching') });
  expect(finding?.remedy).not.toMatch(/skip|reset/);
});

test("a group that used to commit promptly is stuck although its library fetches ahead", async () => {
  const { world, member } = await start();
  const follow = async () => {
    for (const _ of [0, 1]) await world.produce(0);
    member.fetchAtEnd();
  };
  await world.run(4 * MINUTE_MS, () => follow().then(() => member.commit(world.log.highWatermark)));
  await world.run(4 * MINUTE_MS, follow);
  await expectNone(world);
  await world.run(2 * MINUTE_MS, follow);
  expect(await findAll(world)).toMatchObject([{ code: "group-stuck", message: expect.stringContaining("used to commit within a minute") }]);
});

test("a consumer that seeks back to a record again and again is reported with that record within two minutes", async () => {
  const { world, member } = await start();
  await world.run(2 * MINUTE_MS, async () => member.fetch(2, 3));
  const message = expect.stringMatching(/past record 2 of t, partition 1, .* has gone back to that record at least \d+ times/);
  expect(await findAll(world)).toMatchObject([{ code: "group-stuck", message }]);
  await member.commit(3);
  await world.run(10_000);
  await expectNone(world);
});

test("retries are also reported in a partition that has no offset yet", async () => {
  const world = await startWorld();
  await world.produce(0);
  const member = await Member.join(world);
  await world.run(3 * MINUTE_MS, async () => member.fetch(0, 1));
  expect(await findAll(world)).toMatchObject([{ code: "group-stuck", message: expect.stringContaining("past record 0 of t") }]);
});

test("one commit of the last record's own offset names both causes, and several name the usual one", async () => {
  const { world, member } = await start();
  const follow = async () => member.fetchAtEnd();
  await member.commit(2);
  await world.run(6 * MINUTE_MS, follow);
  expect(await findAll(world)).toMatchObject([{ code: "group-commits-too-low", remedy: expect.stringMatching(/^Either/) }]);
  for (const offset of [3, 4]) {
    await world.produce(0);
    await member.commit(offset);
    await world.run(90_000, follow);
  }
  const remedy = expect.stringMatching(/^Usually the application commits one too low/);
  expect(await findAll(world)).toMatchObject([{ code: "group-commits-too-low", remedy }]);
});

test("a single record that came after the commit is no commit that is too low, also if the commit is repeated", async () => {
  const { world, member } = await start();
  await member.commit(3);
  await world.run(MINUTE_MS, async () => member.fetchAtEnd());
  await world.h.clock.advance(1);
  await world.produce(0);
  await world.run(9 * MINUTE_MS, async () => {
    member.fetchAtEnd();
    await member.commit(3);
    await expectNone(world);
  });
});

test("a consumer that restarts at one offset is reported while another partition advances", async () => {
  const { world, member } = await start();
  await member.leave();
  let offset = 0;
  await world.run(80_000, async () => {
    const restarted = await Member.join(world);
    await restarted.commit(++offset, 0);
    await restarted.leave();
  });
  const message = expect.stringMatching(/^Group "g" has not got past record 1 of t, partition 1, .* joined and left at least \d times/);
  expect(await findAll(world)).toMatchObject([{ code: "group-rebalancing", topic: "t", partition: 1, message, clientIds: ["test"] }]);
  expect(await findAll(world, { group: "other" })).toEqual([]);
  expect(await findAll(world, { topic: "t" })).toHaveLength(1);
});

test("members that time out are reported, and not the record at which they stand", () => {
  const stalled = { group: "g", topic: "t", partition: 1, offset: 1, forMs: 1, partitions: 1 };
  const member = { memberId: "m", clientId: "test", host: "h" };
  const series = { group: "g", member, cause: "session-timeout", reason: null, count: 3, forMs: 1, isOneClient: true } as const;
  const report = {
    transactions: [],
    omitted: {},
    isFiltered: true,
    groups: [{ kind: "rebalancing", ...stalled, restarts: 3 }],
    history: [{ kind: "rebalances", ...series, pattern: "expiring", harm: "removed-alive" }],
  } as const;
  expect(judgeLag([report])).toMatchObject([{ severity: "warning", message: expect.stringContaining("heartbeats stopped") }]);
});

test("a batch job is not blamed for old offsets of a topic that it no longer reads", async () => {
  const { world, member } = await start();
  await member.leave();
  world.h.metadata.addTopic("other", 4);
  for (const _ of [0, 1, 2, 3]) {
    await (await Member.join(world, "other")).leave();
    await world.run(30_000);
    await expectNone(world);
  }
});

test("partitions that no member has are named, and their group is not called stuck as well", async () => {
  const { world, member } = await start();
  await member.leave();
  await Member.join(world, "t", [0, 2]);
  await world.run(8 * MINUTE_MS);
  expect(await findAll(world)).toMatchObject([{ code: "group-partitions-unassigned", message: expect.stringContaining("2 partitions") }]);
});

test("a static member that commits seldom is not stuck after it has moved to another host", async () => {
  const { world, member } = await start();
  await member.leave();
  const moved = await Member.join(world, "t", undefined, "10.0.0.9");
  await world.run(8 * MINUTE_MS, async () => moved.fetchAtEnd());
  await expectNone(world);
});
