import { expect, test } from "bun:test";
import { LoopAllowance } from "../../../../src/zones/compression/loop-allowance.ts";

function setUp() {
  const time = { nowMs: 0, busyMs: 0 };
  const allowance = new LoopAllowance({ clock: { monotonicMs: () => time.nowMs }, processor: { readBusyMs: () => time.busyMs } });
  /** Returns how many kB may be compressed now. */
  const takeAll = (): number => {
    let count = 0;
    while (allowance.take(1_000)) count++;
    return count;
  };
  return { time, takeAll };
}

test("256 KiB are compressed at once, and then 80 kB for each millisecond", () => {
  const { time, takeAll } = setUp();
  expect(takeAll()).toBe(262);
  time.nowMs = 1;
  expect(takeAll()).toBe(80);
});

test("only 4 kB for each millisecond are compressed for a second after one in which the event loop was busy", () => {
  const { time, takeAll } = setUp();
  takeAll();
  Object.assign(time, { nowMs: 1_000, busyMs: 950 });
  takeAll();
  time.nowMs += 10;
  expect(takeAll()).toBe(40);
  Object.assign(time, { nowMs: 2_000, busyMs: 1_700 });
  expect(takeAll()).toBe(262);
});
