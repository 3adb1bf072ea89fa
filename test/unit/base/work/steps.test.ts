import { expect, test } from "bun:test";
import { runSteps, visitInSteps } from "../../../../src/base/work/steps.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("the time of work within other work is reported once", () => {
  const clock = new ManualClock();
  let reportedMs = 0;
  const run = (visit: () => unknown) => runSteps(clock, "a test", visitInSteps([1, 2], visit), { onTime: (ms) => (reportedMs += ms) });
  run(() => run(() => clock.standStill(1)));
  expect(reportedMs).toBe(4);
});
