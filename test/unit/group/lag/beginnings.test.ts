// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { findAll, Member, startWorld } from "./consumer-world.ts";
import { type LagWorld, MINUTE_MS } from "./lag-world.ts";

async function start(): Promise<LagWorld> {
  const world = await startWorld();
  for (const _ of [0, 1, 2]) await world.produce(0);
  return world;
}

const listBeginnings = ({ h }: LagWorld) => h.services.groups.history.read("g", 0).events.filter(({ kind }) => kind === "began-at-end");

test.each([true, false])("a new group that begins at the end is reported until it gets a record (it commits: %p)", async (commits) => {
  const world = await start();
  const member = await Member.join(world);
  member.askForEnd();
  member.fetchAtEnd();
  if (commits) await member.commit(3);
  await world.run(2 * MINUTE_MS, async () => member.fetchAtEnd());
  const message = expect.stringContaining("It has not read the 3 records before that");
  expect(await findAll(world)).toMatchObject([{ code: "group-began-at-end", severity: "info", topic: "t", message }]);
  await world.produce(0);
  await world.run(40_000, async () => member.fetchAtEnd());
  expect(await findAll(world)).toEqual([]);
  expect(listBeginnings(world)).toMatchObject([{ topic: "t", records: 3 }]);
});

test("a consumer that has only just begun at the end is not reported, because its first record may be on its way", async () => {
  const world = await start();
  const member = await Member.join(world);
  member.askForEnd();
  member.fetchAtEnd();
  const findAfter = async (forMs: number) => {
    await world.h.clock.advance(forMs);
    await world.sample();
    return findAll(world);
  };
  expect(await findAfter(4_000)).toEqual([]);
  expect(listBeginnings(world)).toMatchObject([{ topic: "t", records: 3 }]);
  expect(await findAfter(10_000)).toMatchObject([{ code: "group-began-at-end" }]);
});

test("a consumer that asks for the end has not begun there, if it reads from the beginning or from its group's offset", async () => {
  for (const offset of [undefined, 3]) {
    const world = await start();
    if (offset !== undefined) await world.commit(offset);
    await world.sample();
    const member = await Member.join(world);
    member.askForEnd();
    member.fetch(offset ?? 0, 3);
    await world.run(MINUTE_MS, async () => member.fetchAtEnd());
    expect({ offset, findings: await findAll(world), events: listBeginnings(world) }).toEqual({ offset, findings: [], events: [] });
  }
});

test("a consumer that begins at the end of an empty topic has missed nothing", async () => {
  const world = await startWorld();
  const member = await Member.join(world);
  member.askForEnd();
  await world.run(MINUTE_MS, async () => member.fetch(0));
  expect(await findAll(world)).toEqual([]);
});

test("a group that reads and has no offset at all is reported after an hour", async () => {
  const world = await start();
  const member = await Member.join(world);
  member.fetch(0, 3);
  await world.run(62 * MINUTE_MS);
  expect(await findAll(world)).toMatchObject([
    { code: "group-not-committing", message: expect.stringContaining("has committed no offset") },
  ]);
});
