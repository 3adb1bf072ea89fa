import { expect, test } from "bun:test";
import { FetchInterval, SAMPLE_MS } from "../../../src/flow/fetch-interval.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";

function setUp() {
  let [nowMs, busyMs] = [0, 0];
  const pace = new FetchInterval({ clock: { monotonicMs: () => nowMs }, processor: { readBusyMs: () => busyMs }, metrics: NO_METRICS });
  const consumer = {};
  const pass = (ms: number, busyShare: number): void => {
    nowMs += ms;
    busyMs += busyShare * ms;
  };
  /** Returns the pause after a response at the end of that time. */
  const respondAfter = (busyShare: number, ms = SAMPLE_MS): number => {
    pass(ms, busyShare);
    pace.noteUpToDate(consumer);
    return pace.getPauseMs(consumer);
  };
  return { pace, consumer, pass, respondAfter };
}

test("the interval rises to its limit while the loop is busy, and falls when the loop has time", () => {
  const { respondAfter } = setUp();
  const shares = [0.88, 1, 0.92, 0.88, 1, 1, 1, 0.8, 0.8, 0.8, 0.8, 0.8];
  expect(shares.map((share) => respondAfter(share))).toEqual([0, 5, 10, 10, 15, 20, 20, 15, 10, 5, 0, 0]);
});

test("a short burst starts no interval, and none is left after an idle second", () => {
  const { respondAfter } = setUp();
  expect(respondAfter(1, SAMPLE_MS - 1)).toBe(0);
  for (let sample = 0; sample < 4; sample++) respondAfter(1);
  expect(respondAfter(0, 1_000)).toBe(0);
});

test("the interval counts from each consumer's own last response", () => {
  const { pace, consumer, pass, respondAfter } = setUp();
  respondAfter(1);
  pass(3, 1);
  expect([pace.getPauseMs(consumer), pace.getPauseMs({})]).toEqual([2, 0]);
  pass(3, 1);
  expect(pace.getPauseMs(consumer)).toBe(0);
});

test("nobody waits if the kernel does not report the busy time", () => {
  expect(setUp().respondAfter(Number.NaN)).toBe(0);
});
