// Slow: `npm test` leaves this file to CI.
/** A group's offsets stand still. Only its own timeout and its habits make that a warning. */
import { expect, test } from "bun:test";
import { findAll, Member, startWorld } from "./consumer-world.ts";
import { type LagWorld, MINUTE_MS } from "./lag-world.ts";

const listWarnings = async (world: LagWorld) => (await findAll(world)).filter(({ severity }) => severity !== "info");
const runCalmly = (world: LagWorld, forMs: number, between?: () => Promise<unknown>) =>
  world.run(forMs, async () => {
    await between?.();
    expect(await listWarnings(world)).toEqual([]);
  });

/** The member has committed each record at once for four minutes. Now two records wait, and it has fetched them. */
async function startPrompt(pollIntervalMs = 5 * MINUTE_MS) {
  const world = Object.assign(await startWorld(), { pollIntervalMs });
  const member = await Member.join(world);
  await world.run(4 * MINUTE_MS, async () => {
    await world.produce(0);
    member.fetchAtEnd();
    await member.commit(world.log.highWatermark);
  });
  const offset = world.log.highWatermark;
  for (const _ of [0, 1]) await world.produce(0);
  return { world, member, offset };
}

test.each([5, 15])("a prompt consumer that hangs gets a warning after its max.poll.interval.ms of %d minutes", async (minutes) => {
  const { world } = await startPrompt(minutes * MINUTE_MS);
  await world.run(minutes * MINUTE_MS, async () => expect(await findAll(world)).toEqual([]));
  await world.run(2 * MINUTE_MS);
  const message = expect.stringContaining("It used to commit a record within");
  expect(await listWarnings(world)).toMatchObject([{ code: "group-stuck", message }]);
});

test("a prompt consumer that retries one record gets a warning, and no advice to skip the record", async () => {
  const { world, member, offset } = await startPrompt();
  const retry = async () => member.fetch(offset, offset + 2);
  await runCalmly(world, 4 * MINUTE_MS, retry);
  await world.run(3 * MINUTE_MS, retry);
  const [warning] = await listWarnings(world);
  expect(warning?.message).toContain("has gone back to that record");
  expect(warning?.remedy).not.toMatch(/skip|reset|pass over/);
});

test("a prompt consumer that keeps restarting at one record gets a warning", async () => {
  const { world, member } = await startPrompt();
  await member.leave();
  for (let minute = 0; minute < 8; minute++) {
    await world.run(MINUTE_MS);
    await (await Member.join(world)).leave();
  }
  await world.sample();
  expect(await listWarnings(world)).toMatchObject([{ code: "group-rebalancing", topic: "t" }]);
});

test("a sink that commits by size gets no warning when its topic calms down", async () => {
  const { world, member } = await startPrompt();
  await runCalmly(world, 30 * MINUTE_MS, async () => member.fetchAtEnd());
});

test("jobs of seven minutes get no warning, until one is far outside that habit", async () => {
  const world = await startWorld();
  for (let job = 0; job < 30; job++) await world.produce(0);
  const member = await Member.join(world);
  for (let offset = 0; offset < 20; offset++) {
    member.fetch(offset + 1);
    await member.commit(offset);
    await runCalmly(world, 7 * MINUTE_MS);
  }
  // The latest record had waited for all earlier jobs.
  await runCalmly(world, 4 * 60 * MINUTE_MS);
  await world.run(30 * MINUTE_MS);
  expect(await listWarnings(world)).toMatchObject([{ code: "group-stuck" }]);
});

test("a retry topic with a delay of ten minutes gets no warning, although its coordinator has only seen it busy", async () => {
  const world = await startWorld();
  for (let record = 0; record < 60; record++) await world.produce(10 * MINUTE_MS - record * 10_000);
  const member = await Member.join(world);
  let offset = 0;
  await runCalmly(world, 10 * MINUTE_MS, async () => {
    member.fetch(++offset);
    await member.commit(offset);
  });
  await world.run(MINUTE_MS);
  await world.produce(0);
  await runCalmly(world, 10 * MINUTE_MS, async () => member.fetch(offset, offset + 1));
});
