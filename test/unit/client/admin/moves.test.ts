import { expect, test } from "bun:test";
import { planDrain } from "../../../../src/client/admin/moves.ts";

const topic = (name: string, ...leaders: number[]) => ({
  name,
  topicId: "",
  isInternal: false,
  partitions: leaders.map((leaderId, partition) => ({ partition, leaderId, leaderEpoch: 0, replicas: [leaderId], isr: [leaderId] })),
});

test("what a drained broker has goes to those with the fewest partitions", () => {
  const moves = planDrain([topic("a", 1, 1, 1, 2), topic("b", 1, 2)], [1, 2, 3], 1);
  expect(moves.map(({ topic: name, partition, to }) => `${name}:${partition} to ${to}`)).toEqual([
    "a:0 to 3",
    "a:1 to 3",
    "a:2 to 2",
    "b:0 to 3",
  ]);
  expect(planDrain([topic("a", 2)], [1, 2], 1)).toEqual([]);
  expect(() => planDrain([topic("a", 1)], [1], 1)).toThrow("no other broker is running");
});

test("a topic with a home zone goes to the brokers of that zone, however many partitions they have", () => {
  const moves = planDrain([topic("a", 1, 1, 2, 2, 2), topic("b", 1)], [1, 2, 3], 1, new Map([["a", [2]]]));
  expect(moves.map(({ to }) => to)).toEqual([2, 2, 3]);
});
