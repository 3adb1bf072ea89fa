import { expect, test } from "bun:test";
import { StatsSampler } from "../../../../src/api/stats/stats-sampler.ts";
import { Flow, Flows } from "../../../../src/partition/flows.ts";
import { DAY_STEPS, HISTORY_STEPS, STEP_MS } from "../../../../src/protocol/stats-report.ts";
import { ManualClock } from "../../support/manual-clock.ts";

function setUp() {
  const [clock, flows, latencies] = [new ManualClock(), new Flows(), [0, 0]];
  const onBug = (error: unknown) => expect.unreachable(String(error));
  const deleted = new Set<string>();
  const getTopic = (id: string) => (deleted.has(id) ? undefined : { isInternal: id === "internal" });
  const sampler = new StatsSampler({ clock, onBug, flows, getTopic, latencyBuckets: 2, countLatencies: () => latencies });
  const last = (steps: number) => ({ endStep: Math.floor(clock.wallMs() / STEP_MS), steps });
  return {
    clock,
    deleted,
    last,
    sampler,
    latencies,
    step: clock.wallMs() / STEP_MS,
    flowOf: (topicId: string) => new Flow(topicId, flows),
  };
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

test("totals are kept for an hour without a user, and without internal topics", async () => {
  const { clock, sampler, flowOf, latencies, step, last } = setUp();
  const flow = flowOf("a");
  flow.countProduced(1000, 10);
  flowOf("internal").countProduced(7, 7);
  latencies[1] = 3;
  await clock.advance(HISTORY_STEPS * STEP_MS);
  expect(sampler.readTotals(last(HISTORY_STEPS)).rows).toEqual([[step, 1000, 10, 0, 0, 0, 3]]);
  await clock.advance(STEP_MS);
  flow.countProduced(5, 1);
  await clock.advance(STEP_MS);
  expect(sampler.readTotals(last(HISTORY_STEPS)).rows).toEqual([[step + HISTORY_STEPS + 1, 5, 1, 0, 0, 0, 0]]);
});

test("each count of a topic is in exactly one cell of the day, whenever it is read, and leaves after a day", async () => {
  const { clock, sampler, flowOf, last } = setUp();
  const flow = flowOf("a");
  const counted: number[] = [];
  for (let turn = 0; turn < 300; turn++) {
    counted.push(last(0).endStep);
    flow.countProduced(1, 0);
    await clock.advance((1 + ((turn * 37) % 89)) * STEP_MS);
    for (const steps of [HISTORY_STEPS, DAY_STEPS]) {
      const { borders, rows } = sampler.readTopics(["a"], last(steps));
      expect(borders[0]).toBeLessThanOrEqual(last(0).endStep - steps);
      const cells = Map.groupBy(counted, (step) => borders.findLast((border) => border <= step));
      cells.delete(undefined);
      expect(rows).toEqual([...cells].map(([border, steps]) => [border!, steps.length, 0, 0, 0]));
    }
  }
  expect(counted[0]).toBeLessThan(last(0).endStep - DAY_STEPS);
});

test("large counts are rounded by at most 0.05 %", async () => {
  const { clock, sampler, flowOf, last } = setUp();
  const counts = [2_047, 2_049, 123_456_789, 2 ** 45 + 2 ** 34];
  for (const count of counts) flowOf(`${count}`).countProduced(count, 1);
  await clock.advance(STEP_MS);
  const errors = counts.map((count) => Math.abs(sampler.readTopics([`${count}`], last(HISTORY_STEPS)).rows[0]![1]! / count - 1));
  expect(errors[0]).toBe(0);
  expect(Math.max(...errors)).toBeLessThan(0.0005);
});

test("a topic that takes the row of a deleted one starts empty", async () => {
  const { clock, sampler, flowOf, deleted, last } = setUp();
  const old = flowOf("old");
  for (let step = 0; step < 70; step++) {
    old.countProduced(5, 1);
    await clock.advance(STEP_MS);
  }
  deleted.add("old");
  await clock.advance(60 * STEP_MS);
  flowOf("new").countProduced(1, 1);
  old.countFetched(9, 9);
  await clock.advance(STEP_MS);
  expect(sampler.readTopics(["old"], last(DAY_STEPS)).rows).toEqual([[last(0).endStep - 1, 0, 0, 9, 9]]);
  expect(sampler.readTopics(["new"], last(DAY_STEPS)).rows).toEqual([[last(0).endStep - 1, 1, 1, 0, 0]]);
});
