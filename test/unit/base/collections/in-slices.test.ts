import { expect, test } from "bun:test";
import { collectInSlices, groupInSlices, sortInSlices } from "../../../../src/base/collections/in-slices.ts";
import { TimeSlices } from "../../../../src/base/time-slices.ts";
import { PausingClock } from "../../support/pausing-clock.ts";

test("an item that is removed during a pause is not visited", async () => {
  const [clock, items] = [new PausingClock(), new Set([1, 2, 3])];
  clock.onPause = () => items.delete(2);
  expect(await collectInSlices(new TimeSlices(clock, "test"), items, (item) => item)).toEqual([1, 3]);
});

test("only undefined is left out, and groups keep their order", async () => {
  const slices = new TimeSlices(new PausingClock(), "test");
  expect(await collectInSlices(slices, [0, undefined, null, ""], (item) => item)).toEqual([0, null, ""]);
  const keyOf = (item: number): number => item % 2;
  expect([...(await groupInSlices(slices, [3, 2, 1], keyOf))]).toEqual([...Map.groupBy([3, 2, 1], keyOf)]);
});

test("a long sort is stable, and no turn has more than a small part of its comparisons", async () => {
  const clock = new PausingClock();
  const items = Array.from({ length: 3_001 }, (_, index) => index);
  const compare = (left: number, right: number): number => ((left * 7919) % 97) - ((right * 7919) % 97);
  const counts = [0];
  clock.onPause = () => counts.unshift(0);
  const sorted = await sortInSlices(new TimeSlices(clock, "test"), items, (left, right) => {
    counts[0]!++;
    return compare(left, right);
  });
  expect(sorted).toEqual(items.toSorted(compare));
  expect(Math.max(...counts)).toBeLessThan(items.length);
});
