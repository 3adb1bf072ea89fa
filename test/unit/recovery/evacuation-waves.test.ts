/** The partitions of a dead broker in waves: those that are ready soonest first, in objects of a sensible size. */
import { expect, test } from "bun:test";
import { handOverInWaves, planWaves } from "../../../src/recovery/evacuation-waves.ts";
import type { StreamId } from "../../../src/storage/types.ts";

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
  const storage = { getWaitingBytes: () => 8 * MIB };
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
