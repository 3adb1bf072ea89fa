/** The rules by which brokers suspect each other, and choose a recovering broker. */
import type { Mutant } from "../mutant.ts";

const SUSPICIONS = "src/cluster/takeover/suspicions.ts";
const SUSPICION_TESTS = ["test/sim/machines/suspicions.test.ts"];
const RECOVERING_BROKER_TESTS = ["test/sim/machines/recovering-brokers.test.ts"];

export const SUSPICION_RULES: readonly Mutant[] = [
  {
    name: "stranger-waits-briefly",
    harm: "of two brokers that cannot reach each other, each new process fences the other one",
    file: SUSPICIONS,
    find: "report.heardSlot === undefined || isHeard(report)",
    replace: "isHeard(report)",
    tests: SUSPICION_TESTS,
  },
  {
    name: "outage-is-forgotten",
    harm: "the first broker that reaches the bucket after an outage of the network fences all others",
    file: SUSPICIONS,
    find: "LONG_WAIT_MS - observer.sinceOutageMs",
    replace: "Number.NEGATIVE_INFINITY",
    tests: SUSPICION_TESTS,
  },
  {
    name: "cascade-unlimited",
    harm: "an overload takes one broker after the other",
    file: SUSPICIONS,
    find: " || watched.isProtected",
    replace: "",
    tests: SUSPICION_TESTS,
  },
  {
    name: "blind-time-counts",
    harm: "a recovering broker that cannot read the log counts that time against the suspect",
    file: "src/cluster/takeover/observer-clock.ts",
    find: "if (this.#isOnTime) this.#nowMs += stepMs;",
    replace: "this.#nowMs += stepMs;",
    tests: SUSPICION_TESTS,
  },
  {
    name: "log-request-not-repeated",
    harm: "a connection into a dead zone holds up the metadata log",
    file: "src/metadata/log/impatient-store.ts",
    find: "    schedule(1);\n",
    replace: "",
    tests: SUSPICION_TESTS,
  },
  {
    name: "patience-stays-short",
    harm: "recovering brokers replace each other for ever during a long scan",
    file: "src/metadata/takeovers/remote-wals.ts",
    find: "longestPauseMs(TIMEOUTS, count)",
    replace: "longestPauseMs(TIMEOUTS, 1)",
    tests: RECOVERING_BROKER_TESTS,
  },
  {
    name: "retired-wal-not-adopted",
    harm: "partitions that an evacuation could give to nobody wait for a later registration",
    file: "src/cluster/takeover/takeover-tasks.ts",
    find: "if (remoteWal !== undefined) return this.#findAdoption(report.broker, 0);",
    replace: "if (remoteWal !== undefined) return undefined;",
    tests: RECOVERING_BROKER_TESTS,
  },
];
