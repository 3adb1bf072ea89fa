/** Lost pages are rebuilt from the indexes of their members, and the controller puts those back into the image. */
import { expect, test } from "bun:test";
import { describeReference } from "../../../src/audit/references.ts";
import { type PlannedRepair, planRepairs } from "../../../src/audit/repair-plan.ts";
import { undoSteps } from "../../../src/metadata/uncleaned.ts";
import { openCluster, startBroker } from "../controller/cluster-harness.ts";
import { crc32c } from "../storage/storage-harness.ts";
import { PagedWorld } from "./paged-world.ts";

async function plan({ base }: PagedWorld): Promise<readonly PlannedRepair[]> {
  return base.drive(planRepairs(await base.openCluster(), crc32c, () => {}));
}

/** Answers the refusals. */
async function apply({ base }: PagedWorld, repairs: readonly PlannedRepair[]): Promise<readonly string[]> {
  const outsider = await base.drive(openCluster({ store: base.bucket, clock: base.clock, nodeId: 99, seed: 7 }));
  const refusals = await base.drive(outsider.repairPages(repairs));
  await base.drive(base.broker.catchUp());
  return refusals;
}

async function locate(world: PagedWorld, topicId = world.base.topicId) {
  return (await world.listRanges(topicId)).map(({ objectKey, baseOffset, endOffset, storedAs }) => [
    objectKey,
    baseOffset,
    endOffset,
    storedAs,
  ]);
}

/** Two objects with one number would make a snapshot unreadable. */
async function expectSnapshotLoads({ base }: PagedWorld): Promise<void> {
  const options = { store: base.bucket, clock: base.clock, snapshotEverySlots: 1 };
  await base.drive(base.broker.close());
  await base.drive((await base.drive(startBroker({ ...options, seed: 8 }))).close());
  const numbers = [...(await base.openCluster()).log.image.objects()].map(({ object }) => object.number);
  expect(new Set(numbers).size).toBe(numbers.length);
}

test("a sound cluster needs no repair", async () => {
  expect(await plan((await PagedWorld.open()).world)).toEqual([]);
});

test.each([
  ["the top page", [2]],
  ["a page within a page", [1]],
  ["two pages within one page", [0, 1]],
])("%s is rebuilt, and each fork finds its blocks under the right topic", async (_, chosen) => {
  const forks: string[] = [];
  const { world, lower, top } = await PagedWorld.open(async (early) => void forks.push(await early.fork("early", 90)));
  forks.push(await world.fork("cut", 45));
  const topicIds = [world.base.topicId, ...forks];
  const before = await Promise.all(topicIds.map((topicId) => locate(world, topicId)));
  await world.base.store.delete(chosen.map((at) => [...lower, top][at]!));
  const repairs = await plan(world);
  expect(repairs.map(({ lost, listedCount, foundCount }) => [lost, listedCount - foundCount])).toEqual(chosen.map(() => [[], 0]));
  expect(await apply(world, repairs)).toEqual([]);
  expect(await Promise.all(topicIds.map((topicId) => locate(world, topicId)))).toEqual(before);
  expect((await world.audit()).lines).toEqual([]);
  expect(await apply(world, repairs)).toHaveLength(chosen.length);
  await expectSnapshotLoads(world);
});

test("a fork's page with objects of its source and of its own is rebuilt", async () => {
  const { world } = await PagedWorld.open();
  const forkId = await world.fork("copy", 90);
  await world.append(forkId, 3);
  await world.base.drive(world.base.broker.deleteTopics([world.base.topicId], 1e9, true));
  const page = await world.pageOut(60, 110, forkId);
  const before = await locate(world, forkId);
  await world.base.store.delete([page]);
  expect(await apply(world, await plan(world))).toEqual([]);
  expect(await locate(world, forkId)).toEqual(before);
});

test("records without a timestamp get the time of their page, so that retention does not delete them at once", async () => {
  const { world } = await PagedWorld.open();
  const { base } = world;
  await world.append(base.topicId, 3, false);
  const page = await world.pageOut(90, 110);
  const findTime = (): number => base.broker.image.getPartitionState(base.topicId, 0)!.ranges.find(90)!.maxTimestampMs;
  const uploadedMs = findTime();
  expect(uploadedMs).toBeGreaterThan(0);
  await base.store.delete([page]);
  expect(await apply(world, await plan(world))).toEqual([]);
  expect(findTime()).toBe(uploadedMs);
});

test("a lost page within a lost page loses no offsets", async () => {
  const { world, lower, top } = await PagedWorld.open();
  const before = await locate(world);
  await world.base.store.delete([top, lower[0]]);
  const repairs = await plan(world);
  expect(repairs).toMatchObject([{ listedCount: 8, foundCount: 7, lost: [] }]);
  await apply(world, repairs);
  expect(await locate(world)).toEqual(before);
});

test("the offsets of members that are gone too are named, and cut out", async () => {
  const { world, lower } = await PagedWorld.open();
  const { keys, base } = world;
  await base.store.delete([lower[1], keys[3]!, keys[5]!]);
  const repairs = await plan(world);
  expect(repairs[0]!.lost.map(describeReference)).toEqual(["orders-0 offsets 30 to 39", "orders-0 offsets 50 to 59"]);
  await apply(world, repairs);
  expect((await locate(world)).slice(3, 5)).toEqual([
    [keys[4], 30, 50, undefined],
    [keys[6], 60, 70, undefined],
  ]);
  expect((await world.audit()).lines).toEqual([]);
  const state = base.broker.image.getPartitionState(base.topicId, 0)!;
  const step = { slot: 1, replacedAtMs: 0, compactedEndOffset: 0, forkLimitOffset: 0, ranges: [state.ranges.find(60)!] };
  expect([...undoSteps({ ...state, uncleaned: [step] }).ranges]).toEqual([...state.ranges]);
});

test("two objects with the same offsets are not guessed between", async () => {
  const { world, lower } = await PagedWorld.open();
  const twin = world.keys[4]!.replace(/.$/, (last) => (last === "0" ? "1" : "0"));
  await world.base.store.put(twin, await world.base.read(world.keys[4]!));
  await world.base.store.delete([lower[1]]);
  await expect(plan(world)).rejects.toThrow("both hold offset 40 of orders-0");
});
