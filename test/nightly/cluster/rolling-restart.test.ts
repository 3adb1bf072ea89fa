// Watches: src/cluster/moves src/broker/life test/chaos/rolling-restart.ts
/** A short run of `bun test/chaos/rolling-restart.ts`, which has every kind of WAL and prints the pauses. */
import { expect } from "bun:test";
import { buildApplications, runRollingRestart, whyNoRollingRestart } from "../../chaos/rolling-restart.ts";
import { testIf } from "../../support/tools.ts";

const whyNot = whyNoRollingRestart();

testIf(whyNot === undefined, whyNot ?? "")(
  "brokers that return with new ids at their old addresses cause no error in Java, Streams, librdkafka or franz-go",
  async () => {
    await buildApplications();
    const settings = { "group.initial.rebalance.delay.ms": "0", "group.streams.initial.rebalance.delay.ms": "0" };
    const result = await runRollingRestart({ wal: "s3", hasNodeId: false, paces: ["quick"], settings, logs: false, say: console.log });
    expect(result.findings).toEqual([]);
    expect(result.pauses.size).toBe(11);
  },
  300_000,
);
