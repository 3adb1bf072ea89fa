import { expect, test } from "bun:test";
import { HedgeTimes } from "../../../../../src/storage/wal/sides/hedge-times.ts";

test("the time follows the p95 of recent objects of a similar size, and is at most 250 ms", () => {
  const times = new HedgeTimes();
  const noteMany = (draw: (index: number) => number): number => {
    for (let index = 0; index < 200; index++) times.note(10_000, draw(index));
    return times.getMs(20_000);
  };
  expect(times.getMs(20_000)).toBe(250);
  expect(noteMany((index) => ((index * 7) % 100) + 0.5)).toBe(95);
  expect(noteMany((index) => (index % 2 === 0 ? 900 : 4))).toBe(250);
  expect(noteMany((index) => (index % 25 === 0 ? 900 : 4))).toBe(5);
  expect(times.getMs(2_000_000)).toBe(250);
});

test("a slow period of the bucket does not delay the hedges after it", () => {
  const times = new HedgeTimes();
  for (let index = 0; index < 400; index++) times.note(10_000, index < 200 ? 20 : 3_000);
  expect(times.getMs(10_000)).toBe(21);
});
