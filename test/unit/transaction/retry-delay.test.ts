import { expect, test } from "bun:test";
import { RetryDelay } from "../../../src/transaction/retry-delay.ts";
import { ManualClock } from "../support/manual-clock.ts";

/** Begins `count` pauses at once, and returns how long each took. */
async function measurePauses(clock: ManualClock, pace: RetryDelay, count: number, leastMs: number): Promise<number[]> {
  const startedMs = clock.monotonicMs();
  const pauses = Array.from({ length: count }, () => pace.pause(leastMs).then(() => clock.monotonicMs() - startedMs));
  await clock.advance(10_000);
  return Promise.all(pauses);
}

test("the pause grows by 1 ms for each waiter, from the least pause up to 2 s", async () => {
  const clock = new ManualClock();
  const pauses = await measurePauses(clock, new RetryDelay(clock), 2_100, 20);
  expect([1, 20, 21, 1_000, 2_000, 2_100].map((waiter) => pauses[waiter - 1])).toEqual([20, 20, 21, 1_000, 2_000, 2_000]);
});

test("waiters whose pause has ended no longer count", async () => {
  const clock = new ManualClock();
  const pace = new RetryDelay(clock);
  await measurePauses(clock, pace, 100, 20);
  expect(await measurePauses(clock, pace, 1, 20)).toEqual([20]);
});

test("a least pause above 2 s is kept", async () => {
  const clock = new ManualClock();
  expect(await measurePauses(clock, new RetryDelay(clock), 1, 5_000)).toEqual([5_000]);
});
