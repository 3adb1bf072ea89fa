import { expect, test } from "bun:test";
import { CompressionBudget } from "../../../../src/storage/segment/compression-budget.ts";
import { ManualClock } from "../../support/manual-clock.ts";

interface Load {
  /** Cores that the broker uses beside compression. */
  readonly own: number;
  readonly neighbours?: number;
  /** Cores that compressing everything would take. */
  readonly wanted: number;
}

const STEP_MS = 10;

function makeMachine({
  cores = 2,
  quota = cores,
  level = 1,
  yields = true,
}: {
  cores?: number;
  quota?: number;
  level?: number;
  yields?: boolean;
}) {
  const clock = new ManualClock();
  let [usedMs, idleMs] = [0, 0];
  const processor = { readCores: () => quota, readUsedMs: () => usedMs, readIdleMs: () => idleMs };
  const yieldsTo = yields ? processor : undefined;
  const budget = new CompressionBudget({ clock, yieldsTo, segmentZstdLevel: level, uploadSizeBytes: 64 << 20 });
  /** The level of each step in ten seconds. */
  const run = async ({ own, neighbours = 0, wanted }: Load): Promise<readonly number[]> => {
    const levels: number[] = [];
    for (let step = 0; step < 1_000; step += 1) {
      levels.push(budget.chooseLevel());
      const spent = levels.at(-1) === 0 ? 0 : wanted;
      budget.spend(spent * STEP_MS);
      usedMs += (own + spent) * STEP_MS;
      idleMs += Math.max(0, cores - own - neighbours - spent) * STEP_MS;
      await clock.advance(STEP_MS);
    }
    return levels;
  };
  return { budget, run };
}

const storedShare = (levels: readonly number[]): number => levels.filter((level) => level === 0).length / levels.length;

test("with idle processors everything is compressed at the configured level", async () => {
  const { budget, run } = makeMachine({ level: 5 });
  expect(new Set(await run({ own: 0.5, wanted: 0.8 }))).toEqual(new Set([5]));
  expect(budget.hasRoom()).toBe(true);
});

test("a busy broker goes to level 1, then stores, and returns when the load ends", async () => {
  const { budget, run } = makeMachine({ level: 5 });
  const busy = await run({ own: 1.4, wanted: 0.6 });
  expect([...new Set(busy)]).toEqual([5, 1, 0]);
  expect(storedShare(busy)).toBeGreaterThan(0.7);
  expect(budget.hasRoom()).toBe(false);
  expect(new Set((await run({ own: 0.2, wanted: 0.1 })).slice(100))).toEqual(new Set([5]));
  expect(budget.hasRoom()).toBe(true);
});

test("compression gets what the reserve leaves", async () => {
  // Two cores, less 0.6 and 1.0, are half of what is wanted.
  const levels = await makeMachine({}).run({ own: 1, wanted: 0.8 });
  expect(storedShare(levels.slice(200))).toBeCloseTo(0.5, 1);
});

test("a quota is a limit on an idle machine, and so are neighbours without a quota", async () => {
  const load = { own: 0.7, wanted: 0.3 };
  expect(storedShare(await makeMachine({ cores: 16 }).run(load))).toBe(0);
  expect(storedShare(await makeMachine({ cores: 16, quota: 1 }).run(load))).toBeGreaterThan(0.4);
  expect(storedShare(await makeMachine({ cores: 16 }).run({ ...load, neighbours: 15 }))).toBeGreaterThan(0.4);
});

test("a light load is compressed beside any neighbour", async () => {
  expect(storedShare(await makeMachine({}).run({ own: 0.1, neighbours: 2, wanted: 0.09 }))).toBe(0);
});

test("without processors to yield to, the level never changes", async () => {
  const { budget, run } = makeMachine({ level: 5, yields: false });
  expect(new Set(await run({ own: 1.4, wanted: 0.6 }))).toEqual(new Set([5]));
  expect([budget.hasRoom(), makeMachine({ level: 0 }).budget.hasRoom()]).toEqual([true, false]);
});

test("idle time that steps back is no room, and without any count the quota decides", async () => {
  const hasRoomWith = async (idleStepMs: number): Promise<boolean> => {
    const clock = new ManualClock();
    const yieldsTo = { readCores: () => 2, readUsedMs: () => 0, readIdleMs: () => (idleStepMs * clock.monotonicMs()) / 1_000 };
    const budget = new CompressionBudget({ clock, yieldsTo, segmentZstdLevel: 1, uploadSizeBytes: 1 << 20 });
    budget.hasRoom();
    await clock.advance(1_000);
    return budget.hasRoom();
  };
  expect([await hasRoomWith(-10), await hasRoomWith(Number.NaN)]).toEqual([false, true]);
});
