/** Weir beside Apache Kafka 4.4, a short run; `bun test/conformance/kafka/differential.ts --seeds 2000` is the long one. */
import { expect, test } from "bun:test";
import { allowed, partings, readings } from "../../conformance/kafka/differential/allowed.ts";
import { missingPeer, Peers, readServedVersions } from "../../conformance/kafka/differential/peers.ts";
import { summarize } from "../../conformance/kafka/differential/summary.ts";
import { DifferentialRun } from "../../conformance/kafka/differential.ts";
import { testIf } from "../../support/tools.ts";

const missing = missingPeer();

testIf(missing === undefined, missing ?? "")(
  "seeded requests get Kafka's answers, field by field",
  async () => {
    const peers = await Peers.start();
    try {
      const { served } = await readServedVersions(peers);
      // Of these ten seeds three have members of the consumer protocol.
      const options = { first: 100_012, requestsPerSeed: 60, parallel: 4, shrinks: false, seconds: 60, statePath: undefined };
      const run = new DifferentialRun(peers, served, { ...options, seeds: Number(process.env.DIFFERENTIAL_SEEDS ?? 10) });
      await run.run();
      console.log(run.report().at(-1));
      expect(Object.keys(run.state.found)).toEqual([]);
      const consumerApis = ["ConsumerGroupHeartbeat", "ConsumerGroupDescribe", "ListConfigResources"];
      expect(Object.keys(run.state.apiCounts)).toEqual(expect.arrayContaining(consumerApis));
    } finally {
      await peers.stop();
    }
  },
  300_000,
);

test("the page of differences names every noticeable difference, and the file that lists all", () => {
  const page = summarize({ seeds: 1, compared: 2, apis: { Fetch: { "4": 2 } }, diverged: 0 });
  const noticeable = [...allowed, ...partings, ...readings].filter(({ shown }) => shown === "noticeable");
  expect(noticeable).not.toBeEmpty();
  for (const { reason } of noticeable) expect(page).toContain(reason);
  expect(page).toContain("`test/conformance/kafka/differential/allowed.ts`");
});
