import { expect, test } from "bun:test";
import { LagHistory } from "../../../../../src/api/stats/lag-history.ts";
import { joinLagHistories } from "../../../../../src/console/api/stats/join-lag-histories.ts";
import { DAY_STEPS, HISTORY_STEPS, STEP_MS } from "../../../../../src/protocol/stats-report.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

function setUp() {
  const clock = new ManualClock();
  const [first, second] = [1, 2].map(() => new LagHistory({ clock, hasTopic: () => true })) as [LagHistory, LagHistory];
  /** One step, with the lag by topic. A record has waited for 100 ms. */
  const sample = async (coordinator: LagHistory, lags: Readonly<Record<string, number>>) => {
    const samples = Object.entries(lags).map(([topic, lag]) => ({ groupId: "g", topic, topicId: topic, lag, lagMs: lag * 100 }));
    coordinator.record(samples, clock.wallMs());
    await clock.advance(STEP_MS);
  };
  const read = (steps = HISTORY_STEPS) => {
    const span = { endStep: clock.wallMs() / STEP_MS, steps };
    return joinLagHistories([first.read("g", () => true, span), second.read("g", () => true, span)], span);
  };
  return { clock, first, second, sample, read };
}

test("records are added, the time is the longest, and the past of an earlier coordinator is kept without counting twice", async () => {
  const { clock, first, second, sample, read } = setUp();
  await sample(first, { a: 0, b: 0 });
  await sample(first, { a: 1, b: 5 });
  await sample(second, { a: 2, b: 1 });
  expect([read().lag.slice(-4), read().lagMs.slice(-4)]).toEqual([
    [null, 0, 6, 3],
    [null, 0, 500, 200],
  ]);
  await clock.advance(2 * HISTORY_STEPS * STEP_MS);
  expect(new Set(read(DAY_STEPS).lag)).toEqual(new Set([null, 6]));
});

test("a sample holds until the next of a slow coordinator, and a longer silence is a gap", async () => {
  const { clock, first, sample, read } = setUp();
  await sample(first, { a: 1 });
  await clock.advance(2 * STEP_MS);
  await sample(first, { a: 2 });
  await clock.advance(7 * STEP_MS);
  expect(read().lag.slice(-11)).toEqual([1, 1, 1, 2, 2, 2, 2, 2, 2, null, null]);
});

test("a topic that cannot be measured makes the sum partial, and never 0", async () => {
  const { first, sample, read } = setUp();
  for (const lags of [{ a: 1 }, { a: 1, b: 50 }, { a: 1 }, { a: 0 }, { a: 0, b: 60 }]) await sample(first, lags as Record<string, number>);
  expect(read().lag.slice(-5)).toEqual([1, 51, 1, null, 60]);
  expect(read().isPartial.slice(-5)).toEqual([false, false, true, true, false]);
});

test("a group that is created again starts empty, also at an earlier coordinator", async () => {
  const { first, second, sample, read } = setUp();
  await sample(first, { a: 7 });
  await sample(second, { a: 8 });
  second.forget("g");
  await sample(second, { a: 1 });
  expect(read().lag.slice(-3)).toEqual([null, null, 1]);
});
