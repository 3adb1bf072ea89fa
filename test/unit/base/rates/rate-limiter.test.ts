import { expect, test } from "bun:test";
import { RateLimiter } from "../../../../src/base/rates/rate-limiter.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const MEBIBYTE = 1024 * 1024;

async function pass(clock: ManualClock, seconds: number): Promise<void> {
  for (let step = 0; step < 10 * seconds; step++) {
    await clock.advance(100);
  }
}

test("all who share a pacer keep to its rate together, and large amounts do not starve small ones", async () => {
  const clock = new ManualClock();
  const limiter = new RateLimiter(clock, 10 * MEBIBYTE);
  const stop = new AbortController();
  const moved = { large: 0, small: 0 };
  const work = async (who: keyof typeof moved, mebibytes: number) => {
    for (; ; moved[who] += mebibytes) await limiter.spend(mebibytes * MEBIBYTE, 0, stop.signal);
  };
  const ended = Promise.allSettled([work("large", 50), work("small", 1)]);
  await pass(clock, 21);
  stop.abort();
  await ended;
  expect(moved).toEqual({ large: 100, small: 105 });
});

test("the time that the work took counts, and a longer pause does not", async () => {
  const clock = new ManualClock();
  const limiter = new RateLimiter(clock, 1000);
  await clock.advance(60_000);
  let isPaid = false;
  const paid = limiter.spend(3000, 1000).then(() => (isPaid = true));
  await pass(clock, 1.9);
  expect(isPaid).toBe(false);
  await pass(clock, 0.1);
  expect(await paid).toBe(true);
});

test("a new rate applies to the rest of an amount that is being paid", async () => {
  const clock = new ManualClock();
  let rate = MEBIBYTE;
  let isPaid = false;
  const paid = new RateLimiter(clock, () => rate).spend(11 * MEBIBYTE).then(() => (isPaid = true));
  rate = 10 * MEBIBYTE;
  await pass(clock, 1.9);
  expect(isPaid).toBe(false);
  await pass(clock, 0.1);
  expect(await paid).toBe(true);
});
