import { expect, test } from "bun:test";
import { ReadLimiter } from "../../../../src/server/limiters/read-limiter.ts";
import { ManualClock } from "../../support/manual-clock.ts";

/** Each chunk takes 2 ms. */
function makePace() {
  const clock = new ManualClock();
  const delivered: string[] = [];
  const pace = new ReadLimiter<string>(clock, (connection, chunk) => {
    delivered.push(`${connection}${chunk.length}`);
    clock.standStill(2);
  });
  return {
    clock,
    delivered,
    pace,
    take: (connection: string, bytes = 1, mayWait = true) => pace.take(connection, new Uint8Array(bytes), mayWait),
  };
}

test("small chunks are spread over turns in their order, and the others pass them", async () => {
  const { clock, delivered, take } = makePace();
  for (const connection of "abc") take(connection);
  take("d", 2000);
  take("e", 1, false);
  await clock.endTurn();
  expect(delivered).toEqual(["d2000", "e1", "a1", "b1"]);
  await clock.endTurn();
  expect(delivered.slice(4)).toEqual(["c1"]);
});

test("a chunk that waits is delivered once, before the next one of its connection or its end", async () => {
  const { clock, delivered, pace, take } = makePace();
  take("a");
  take("b");
  take("a", 2);
  pace.flush("b");
  expect(delivered).toEqual(["a1", "a2", "b1"]);
  await clock.endTurn();
  expect(delivered).toHaveLength(3);
});

test("a burst of logins takes a millisecond of each turn, and other chunks pass it", async () => {
  const clock = new ManualClock();
  const delivered: number[] = [];
  const pace = new ReadLimiter<number>(clock, (connection) => {
    delivered.push(connection);
    clock.standStill(0.5);
  });
  for (const connection of [1, 2, 3, 4]) pace.take(connection, new Uint8Array(1), false, connection < 4);
  await clock.endTurn();
  expect({ delivered, isSaturated: pace.isSaturated }).toEqual({ delivered: [4, 1, 2], isSaturated: false });
  await clock.endTurn();
  expect(delivered).toEqual([4, 1, 2, 3]);
});
