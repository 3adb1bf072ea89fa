import { expect, test } from "bun:test";
import { withDeadline } from "../../../../src/base/waits/deadline.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { TrackedObjects } from "../../support/tracked-objects.ts";

const never = new Promise<string>(() => {});

test("work that ends in time gives its result or its failure, and leaves no timer", async () => {
  const clock = new ManualClock();
  expect(await withDeadline(clock, 100, Promise.resolve("done"))).toBe("done");
  await expect(withDeadline(clock, 100, Promise.reject(new Error("failed")))).rejects.toThrow("failed");
  expect(clock.timerCount).toBe(0);
});

test("at the deadline the result is undefined, or what onLate returns or throws", async () => {
  const clock = new ManualClock();
  const results: unknown[] = [];
  const note = (result: unknown): void => void results.push(result);
  const failure = new Error("too late");
  withDeadline(clock, 100, never).then(note);
  withDeadline(clock, 100, never, () => "late").then(note);
  withDeadline(clock, 100, never, () => {
    throw failure;
  }).catch(note);
  await clock.advance(99);
  expect(results).toEqual([]);
  await clock.advance(1);
  expect(results).toEqual([undefined, "late", failure]);
});

test("a failure after the deadline is not an unhandled rejection", async () => {
  const clock = new ManualClock();
  const work = Promise.withResolvers<string>();
  const result = withDeadline(clock, 100, work.promise);
  await clock.advance(100);
  work.reject(new Error("late failure"));
  // The runner fails a test during which a rejection stays unhandled for a turn of the event loop.
  await new Promise((resolve) => setImmediate(resolve));
  expect(await result).toBeUndefined();
});

test("work that hangs does not keep the callers that have given up on it, and still answers those that wait", async () => {
  const clock = new ManualClock();
  const work = Promise.withResolvers<string>();
  const requests = new TrackedObjects();
  for (let count = 0; count < 200; count++) {
    const request = { count };
    requests.add(request);
    void withDeadline(clock, 100, work.promise, () => request);
    await clock.advance(100);
  }
  expect(await requests.shareHeld()).toBeLessThan(0.1);
  const waiting = withDeadline(clock, 100, work.promise);
  work.resolve("done");
  expect([await waiting, await withDeadline(clock, 100, work.promise)]).toEqual(["done", "done"]);
  expect(clock.timerCount).toBe(0);
});

test("the failure of work that has missed one deadline reaches a later caller", async () => {
  const clock = new ManualClock();
  const work = Promise.withResolvers<string>();
  void withDeadline(clock, 100, work.promise);
  await clock.advance(100);
  const waiting = withDeadline(clock, 100, work.promise);
  work.reject(new Error("failed"));
  await expect(waiting).rejects.toThrow("failed");
});
