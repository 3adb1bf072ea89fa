import { expect, test } from "bun:test";
import { planBalance } from "../../../../src/cluster/moves/balance-plan.ts";
import type { StreamId } from "../../../../src/storage/types.ts";
import { makeBalanceImage } from "./balance-image.ts";

/** Takes batch after batch, as the log would record them. */
function takeAll(topics: Record<string, number[]>, nodeId: number, brokers: readonly number[]): readonly (readonly StreamId[])[] {
  const batches: (readonly StreamId[])[] = [];
  for (;;) {
    const batch = planBalance(makeBalanceImage(topics, brokers), nodeId, batches.length > 0);
    if (batch.length === 0) return batches;
    batches.push(batch);
    for (const { topicId, partition } of batch) topics[topicId]![partition] = nodeId;
  }
}

const count = (topics: Record<string, number[]>, nodeId: number): number =>
  Object.values(topics)
    .flat()
    .filter((owner) => owner === nodeId).length;

test("a newcomer gets its share of every topic, one giver at a time", () => {
  const topics = { a: [1, 2, 1, 2, 1, 2], b: [1, 2, 1, 2, 1, 2], c: [1, 1, 1, 1, 1, 1] };
  const batches = takeAll(topics, 3, [1, 2, 3]);
  expect([1, 2, 3].map((nodeId) => count(topics, nodeId))).toEqual([6, 6, 6]);
  expect(Object.values(topics).every((owners) => owners.includes(3))).toBe(true);
  expect(batches.map((batch) => batch.length)).toEqual([6]);
});

test("nothing moves for little, and what has begun is completed", () => {
  const owners = [...Array(52).fill(1), ...Array(48).fill(2)];
  expect(planBalance(makeBalanceImage({ a: owners }, [1, 2]), 2, false)).toEqual([]);
  expect(planBalance(makeBalanceImage({ a: owners }, [1, 2]), 2, true)).toHaveLength(2);
  expect(planBalance(makeBalanceImage({ a: [1] }, [1, 2]), 2, false)).toEqual([]);
  expect(planBalance(makeBalanceImage({ a: [1, 1] }, [1, 2]), 2, false)).toHaveLength(1);
});

test("large shares come in batches, and partitions of coordinators one by one after the others", () => {
  const topics = { big: Array(2400).fill(1), __consumer_offsets: [1, 1, 1, 1] };
  const sizes = takeAll(topics, 2, [1, 2]).map((batch) => [new Set(batch.map(({ topicId }) => topicId)).size, batch.length]);
  expect(sizes).toEqual([
    [1, 500],
    [1, 500],
    [1, 200],
    [1, 1],
    [1, 1],
  ]);
  expect(topics.__consumer_offsets).toEqual([1, 1, 2, 2]);
});

test("a broker that does not serve takes nothing, and offline partitions do not count", () => {
  expect(planBalance(makeBalanceImage({ a: [1, 1, 1, 1] }, [1]), 2, false)).toEqual([]);
  expect(planBalance(makeBalanceImage({ a: [1, 2, -1, -1] }, [1, 2]), 2, false)).toEqual([]);
});

test("assigned partitions stay with their first broker, and return to it", () => {
  const plan = (owners: number[], lists: string[], nodeId: number) =>
    planBalance(makeBalanceImage({ a: owners }, [1, 2], 1, { a: lists }), nodeId, false).map(({ partition }) => partition);
  expect(plan([1, 1, 1, 1], ["1,2", "1,2", "1,2", "1,2"], 2)).toEqual([]);
  expect(plan([1, 1, 1, 1], ["2,1", "2,1", "1,2", "2,1"], 2)).toEqual([0, 1, 3]);
  // Broker 3 does not run, and -1 names no broker.
  expect(plan([1, 1, 1, 1], ["3,1", "-1,-1", "1,2", "1,2"], 2)).toEqual([1]);
});
