// Slow: `npm test` leaves this file to CI.
/** The first hiccup of these seeds does not depend on what brokers do. Each has once led to a restriction that outlasted it. */
import { expect, test } from "bun:test";
import { runOrdinarySimulation } from "./ordinary-simulation.ts";

test.each([
  {
    seed: 24,
    kinds: ["bucket.slow"],
    hiccup: "answers PUTs after 448 ms for all brokers, for 1337 ms",
    promise: "old records are read at once",
  },
  { seed: 1, hiccup: "answers PUTs after 2098 ms for all brokers, for 56350 ms", promise: "brokers have no mark and all their capacity" },
  {
    seed: 3,
    hiccup: "broker 1 restarts, and for 56108 ms its address is silent",
    promise: "no client has stalled and the broker is ready",
  },
])(
  "after the hiccup of seed $seed, $promise",
  ({ seed, kinds, hiccup }) => {
    const account: string[] = [];
    const { findings } = runOrdinarySimulation({ seed, kinds, minutes: 0, tell: (line) => account.push(line) });
    expect({ findings, account: account.join("\n") }).toEqual({ findings: [], account: expect.stringContaining(hiccup) });
  },
  300_000,
);
