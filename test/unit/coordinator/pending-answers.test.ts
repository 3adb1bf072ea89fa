import { expect, test } from "bun:test";
import { PendingAnswers } from "../../../src/coordinator/pending-answers.ts";
import { TimerQueue } from "../../../src/coordinator/timer-queue.ts";
import { ManualClock } from "../support/manual-clock.ts";

function open() {
  const clock = new ManualClock();
  const timers = new TimerQueue(clock);
  return { clock, timers, answers: new PendingAnswers(timers, 5_000) };
}

test("an answer is its first value, and leaves no timer behind", async () => {
  const { timers, answers } = open();
  const { promise, resolve } = answers.create<number>();
  resolve(1);
  resolve(2);
  answers.close();
  expect([await promise, timers.size]).toEqual([1, 0]);
});

test("an answer that waits for too long is not available", async () => {
  const { clock, answers } = open();
  const { promise, resolve } = answers.create<number>();
  await clock.advance(5_000);
  resolve(1);
  expect(await promise).toBe("not-available");
});

test("each answer has its own deadline, also behind answers that were given", async () => {
  const { clock, timers, answers } = open();
  const first = answers.create<number>();
  await clock.advance(1_000);
  const [second, third] = [answers.create<number>(), answers.create<number>()];
  await clock.advance(1_000);
  const fourth = answers.create<number>();
  third.resolve(3);
  first.resolve(1);
  await clock.advance(3_999);
  expect([second.isOpen, third.isOpen, fourth.isOpen]).toEqual([true, false, true]);
  await clock.advance(1);
  expect([second.isOpen, fourth.isOpen]).toEqual([false, true]);
  await clock.advance(1_000);
  expect(await Promise.all([first, second, third, fourth].map(({ promise }) => promise))).toEqual([1, "not-available", 3, "not-available"]);
  expect(timers.size).toBe(0);
});

test("the end of the shard answers who waits, and who comes later", async () => {
  const { timers, answers } = open();
  const waiting = answers.create<number>();
  answers.close();
  const late = answers.create<number>();
  expect([await waiting.promise, await late.promise, timers.size]).toEqual(["not-coordinator", "not-coordinator", 0]);
});
