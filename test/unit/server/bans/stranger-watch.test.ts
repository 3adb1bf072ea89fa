import { expect, test } from "bun:test";
import { StrangerWatch } from "../../../../src/server/bans/stranger-watch.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("a hundred strangers of one address within a second are too many", async () => {
  const clock = new ManualClock();
  const bans: [string, number][] = [];
  const watch = new StrangerWatch(clock, (host, untilMs) => bans.push([host, untilMs - clock.monotonicMs()]));
  const note = (host: string, count: number): number => Array.from({ length: count }, () => watch.note(host)).filter(Boolean).length;
  expect([note("a", 99), note("b", 150)]).toEqual([0, 1]);
  await clock.advance(1000);
  expect([note("a", 99), bans.length]).toEqual([0, 1]);
  expect([note("a", 1), note("a", 50)]).toEqual([1, 0]);
  expect(bans).toEqual([
    ["b", 1000],
    ["a", 1000],
  ]);
});
