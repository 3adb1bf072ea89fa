/** The partitions of a dead broker in waves: those that are ready soonest first, in objects of a sensible size. */
import { expect, test } from "bun:test";
import { handOverInWaves, handOverSingly, planWaves } from "../../../src/recovery/evacuation-waves.ts";
import type { StreamId } from "../../../src/storage/types.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const MIB = 1 << 20;
const idOf = (partition: number): StreamId => ({ topicId: "t", partition });
const plan = (...bytes: number[]): number[][] =>
  planWaves(bytes.map((each, partition) => ({ id: idOf(partition), bytes: each }))).map((wave) => wave.map(({ partition }) => partition));

test("partitions without records move first, then those with the fewest, about 8 MiB at a time", () => {
  expect(plan(5 * MIB, 0, 2 * MIB, 0, 30 * MIB, 2 * MIB)).toEqual([[1, 3], [2, 5], [0], [4]]);
  expect(plan(0, 0)).toEqual([[0, 1]]);
  expect(plan()).toEqual([]);
});

test("a large rest is at most about 16 objects", () => {
  const waves = plan(...Array.from({ length: 1_000 }, () => 4 * MIB));
  expect(waves.flat()).toHaveLength(1_000);
  expect(waves.length).toBeLessThanOrEqual(17);
});

test("all waves are handed over, several at a time, and their partitions are counted", async () => {
  const running: PromiseWithResolvers<void>[] = [];
  const handOver = {
    async handOverIdle(ids: readonly StreamId[]) {
      const end = Promise.withResolvers<void>();
      running.push(end);
      await end.promise;
      return { moved: ids, kept: [], pauseMs: 0 };
    },
  };
  const storage = { getWaitingBytes: () => 8 * MIB, isRecoveredFromDevice: () => false };
  const work = handOverInWaves(
    Array.from({ length: 6 }, (_, partition) => idOf(partition)),
    { handOver, storage },
  );
  expect(running).toHaveLength(4);
  for (const end of running) end.resolve();
  while (running.length < 6) await Promise.resolve();
  for (const end of running) end.resolve();
  expect(await work).toBe(6);
});

/** 100 partitions, of which those from 10 on have records that did not fit into the ring. A hand-over with `failing` in it throws. */
function withBacklog(failing?: number) {
  const groups: number[][] = [];
  const handOver = {
    async handOverIdle(ids: readonly StreamId[]) {
      groups.push(ids.map(({ partition }) => partition));
      if (ids.some(({ partition }) => partition === failing)) throw new Error("a bad batch");
      return { moved: ids, kept: [], pauseMs: 0 };
    },
  };
  const storage = { getWaitingBytes: () => 4 * MIB, isRecoveredFromDevice: ({ partition }: StreamId) => partition >= 10 };
  return { groups, ids: Array.from({ length: 100 }, (_, partition) => idOf(partition)), options: { handOver, storage } };
}

test("the partitions of a backlog move in one last wave, so that the WAL is read once", async () => {
  const { groups, ids, options } = withBacklog();
  expect(await handOverInWaves(ids, options)).toBe(100);
  expect(groups.map(({ length }) => length)).toEqual([2, 2, 2, 2, 2, 90]);
  expect(Math.min(...groups.at(-1)!)).toBe(10);
});

test("a careful failover moves a backlog in growing groups", async () => {
  const { groups, ids, options } = withBacklog();
  expect(await handOverSingly(ids, { ...options, random: new SeededRandom(1), onFailed: () => {} })).toBe(100);
  expect(groups.map(({ length }) => length)).toEqual([...Array(10).fill(1), 1, 4, 16, 64, 5]);
});

test("a partition that fails does not hold back the others of its group", async () => {
  const { ids, options } = withBacklog(50);
  const failed: number[] = [];
  const onFailed = ({ partition }: StreamId) => void failed.push(partition);
  expect(await handOverSingly(ids, { ...options, random: new SeededRandom(1), onFailed })).toBe(99);
  expect(failed).toEqual([50]);
});
