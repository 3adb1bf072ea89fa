import { expect, test } from "bun:test";
import { CallTimeout } from "../../../../src/base/waits/call-timeout.ts";
import { Progress } from "../../../../src/base/waits/progress.ts";
import { ManualClock } from "../../support/manual-clock.ts";

/** A connection that moves a byte a millisecond, until `endBytes`. */
function trickle(clock: ManualClock, endBytes: number) {
  const beganMs = clock.monotonicMs();
  return () => {
    const ageMs = clock.monotonicMs() - beganMs;
    return { bytes: Math.min(ageMs, endBytes), agoMs: Math.max(0, ageMs - endBytes) };
  };
}

test("a time-out counts from the last byte", async () => {
  const clock = new ManualClock();
  const progress = new Progress(clock);
  progress.watch(trickle(clock, 10_500));
  const timeout = new CallTimeout(clock, 1_000, undefined, undefined, progress);
  await clock.advance(11_499);
  expect(timeout.expired).toBe(false);
  await clock.advance(1);
  expect(timeout.expired).toBe(true);
});

test("a second attempt is progress for the whole only beyond the first", async () => {
  const clock = new ManualClock();
  const whole = new Progress(clock);
  const endWatch = whole.beginAttempt().watch(trickle(clock, 1_000));
  await clock.advance(3_000);
  expect(whole.silentMs).toBe(2_000);
  endWatch();
  const second = whole.beginAttempt();
  second.watch(trickle(clock, 5_000));
  await clock.advance(900);
  expect([whole.silentMs, second.silentMs]).toEqual([2_900, 0]);
  await clock.advance(200);
  expect(whole.silentMs).toBe(0);
});
