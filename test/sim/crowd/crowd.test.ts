// Slow: `npm test` leaves this file to CI.
/** One seed of `crowd-simulation.ts`. */
import { expect, test } from "bun:test";
import { runCrowdSimulation } from "./crowd-simulation.ts";

test("1,000 transactional producers wait behind a silent broker, and neither pings nor other transactions wait for them", () => {
  expect(runCrowdSimulation(1, 1_000)).toMatchObject({ findings: [], mostWaiting: 1_000 });
}, 120_000);
