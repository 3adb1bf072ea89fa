import { expect, test } from "bun:test";
import { makeCollector } from "../../../src/machine/make-room.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("room is made only near the limit, and again only after the process has grown", () => {
  let count = 0;
  const { makeRoom } = makeCollector({ limitBytes: 1_000, clock: new ManualClock(), readBytes: () => 580, collect: () => count++ });
  const countAfter = (bytes: number): number => {
    makeRoom(bytes);
    return count;
  };
  expect([10, 50, 50, 110].map(countAfter)).toEqual([0, 1, 1, 2]);
});

test("the garbage of large requests is collected once, and only if half of the memory is used", async () => {
  const clock = new ManualClock();
  let [usedBytes, count] = [400, 0];
  const { onGarbage } = makeCollector({ limitBytes: 1_000, clock, readBytes: () => usedBytes, collect: () => count++ });
  onGarbage();
  await clock.advance(5_000);
  expect(count).toBe(0);
  usedBytes = 600;
  onGarbage();
  onGarbage();
  await clock.advance(5_000);
  expect(count).toBe(1);
});
