import { expect, test } from "bun:test";
import { FigureSampler, WATCHED_FOR_MS, WATCHED_TOPICS_MAX } from "../../../../src/api/figures/figure-sampler.ts";
import { Flow, Flows } from "../../../../src/partition/flows.ts";
import { HISTORY_STEPS, STEP_MS } from "../../../../src/protocol/figure-report.ts";
import { ManualClock } from "../../support/manual-clock.ts";

function setUp() {
  const [clock, flows, latencies] = [new ManualClock(), new Flows(), [0, 0]];
  const onBug = (error: unknown) => expect.unreachable(String(error));
  const sampler = new FigureSampler({ clock, onBug, flows, isInternal: (id) => id === "internal", countLatencies: () => latencies });
  return { clock, sampler, latencies, step: clock.wallMs() / STEP_MS, flowOf: (topicId: string) => new Flow(topicId, flows) };
}

test("rates are the mean of ten seconds, and an idle broker has no timer", async () => {
  const { clock, sampler, flowOf } = setUp();
  expect(clock.timerCount).toBe(0);
  flowOf("a").countProduced(1000, 10);
  flowOf("a").countFetched(500, 5);
  await clock.advance(2_000);
  expect(sampler.readRecent().rates).toEqual(new Map([["a", [100, 1, 50, 0.5]]]));
  await clock.advance(9_999);
  expect(sampler.readRecent().rates.size).toBe(1);
  await clock.advance(1);
  expect(sampler.readRecent().rates.size).toBe(0);
  expect(clock.timerCount).toBe(0);
});

test("a reader that comes before a late timer sees the tick that has ended, once", async () => {
  const { clock, sampler, flowOf } = setUp();
  flowOf("a").countProduced(1000, 10);
  clock.standStill(2_100);
  expect(sampler.readRecent().rates.get("a")).toEqual([100, 1, 0, 0]);
  await clock.advance(2_000);
  expect(sampler.readRecent().rates.get("a")).toEqual([100, 1, 0, 0]);
});

test("totals are kept for an hour without a visitor, and without internal topics", async () => {
  const { clock, sampler, flowOf, latencies, step } = setUp();
  const flow = flowOf("a");
  flow.countProduced(1000, 10);
  flowOf("internal").countProduced(7, 7);
  latencies[1] = 3;
  await clock.advance(HISTORY_STEPS * STEP_MS);
  expect(sampler.readTotals()).toEqual({ firstStep: step, rows: [[step, 1000, 10, 0, 0, 0, 3]] });
  await clock.advance(STEP_MS);
  flow.countProduced(5, 1);
  await clock.advance(STEP_MS);
  expect(sampler.readTotals().rows).toEqual([[step + HISTORY_STEPS + 1, 5, 1, 0, 0, 0, 0]]);
});

test("a topic has a history only while somebody asks, and only so many topics have one", async () => {
  const { clock, sampler, flowOf, step } = setUp();
  flowOf("a").countProduced(1, 1);
  await clock.advance(STEP_MS);
  flowOf("a").countProduced(20, 2);
  await clock.advance(4_000);
  expect(sampler.watch("a")).toEqual({ firstStep: step + 1, rows: [] });
  flowOf("a").countProduced(300, 3);
  await clock.advance(6_000);
  expect(sampler.watch("a").rows).toEqual([[step + 1, 320, 5, 0, 0]]);
  await clock.advance(WATCHED_FOR_MS);
  expect(sampler.watch("a").rows).toEqual([]);
  flowOf("a").countProduced(1, 1);
  await clock.advance(STEP_MS);
  expect(sampler.watch("a").rows).toHaveLength(1);
  for (let topic = 0; topic < WATCHED_TOPICS_MAX; topic++) sampler.watch(`other-${topic}`);
  expect(sampler.watch("a").rows).toEqual([]);
});
