// Watches: src/machine/supervisor.ts src/broker/start/surplus-wals.ts src/cluster/moves test/chaos/hosts
/** Short runs on separate hosts with several brokers each. */
import { describe } from "bun:test";
import { testShortRun } from "../../chaos/hosts/short-run.ts";

const LIGHT = { recordsPerSecond: 200 };
const TWO_BROKERS = { ...LIGHT, settings: { brokers: "2", "group.initial.rebalance.delay.ms": "0" } };

describe("with several brokers on each host, nothing is lost, duplicated, reordered or skipped", () => {
  testShortRun("lost", "auto", 0, TWO_BROKERS);
  testShortRun("notice", "auto", 0, TWO_BROKERS);
  testShortRun("resize", "auto", 0, LIGHT);
});
