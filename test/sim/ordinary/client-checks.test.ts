/** The checks must be able to fail. Each meter has 1,000 bytes due every 100 ms, and the first 20 s are calm. */
import { expect, test } from "bun:test";
import { findUsual, judgeLatency, judgeRate } from "./client-checks.ts";
import { Meter } from "./meter.ts";

const CALM = { fromMs: 0, toMs: 20_000 };
const CHECKED = { fromMs: 20_000, toMs: 30_000 };
const NOW_MS = 40_000;

/** `findDoneMs` decides about the work that falls due after the calm. Undefined: there is no such work. */
function judge(findDoneMs: (dueMs: number) => number | undefined) {
  const meter = new Meter();
  for (let dueMs = 0; dueMs < NOW_MS; dueMs += 100) {
    const doneMs = dueMs < CALM.toMs ? dueMs + 50 : findDoneMs(dueMs);
    if (doneMs !== undefined) meter.add(dueMs, 1_000).doneMs = doneMs;
  }
  const usual = findUsual(meter, [CALM], NOW_MS);
  return { rate: judgeRate(meter, usual, CHECKED), latency: judgeLatency(meter, usual, CHECKED, NOW_MS) };
}

test("a client that is a little slower passes", () => {
  expect(judge((dueMs) => dueMs + 300)).toEqual({ rate: undefined, latency: undefined });
});

test("a client that has less to do passes", () => {
  expect(judge((dueMs) => (dueMs % 500 === 0 ? dueMs + 50 : undefined))).toEqual({ rate: undefined, latency: undefined });
});

test("a client with 80 % of its rate fails", () => {
  expect(judge((dueMs) => CALM.toMs + (dueMs - CALM.toMs) / 0.8).rate).toBe("has 8000.0 B/s instead of 10000.0");
});

test("a client that stalls for a second keeps its rate, and fails by its p99", () => {
  expect(judge((dueMs) => Math.max(dueMs + 50, 21_000))).toEqual({
    rate: undefined,
    latency: "waits 900 ms, with a usual p99 of 50 ms and a limit of 350 ms",
  });
});

test("work that is never done counts with its age", () => {
  expect(judge(() => Number.POSITIVE_INFINITY)).toEqual({
    rate: "has 0.0 B/s instead of 10000.0",
    latency: "waits 19900 ms, with a usual p99 of 50 ms and a limit of 350 ms",
  });
});
