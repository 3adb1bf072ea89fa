// Watches: src/bench
/** Unusual loads of `weir bench`, and limits of the cluster. */
import { expect } from "bun:test";
import { benchTest, useBroker } from "../../support/bench-broker.ts";
import { listBenchNames, PASSED, runBench, summarize } from "../../support/bench-process.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";

const broker = useBroker();

const LOADS = [
  "--partitions 1000 --keys 5000 --rate 2000",
  "--partitions 1000 --keys 5000 --rate 500 --transactions",
  "--rate 0.5 --duration 5s",
  "--rate 0.5 --duration 5s --producers 5 --transactions",
  "--groups 0",
  "--rate max --transactions --producers 2",
  "--record-size 24 --keys 7 --producers 3 --groups 3",
  "--record-size 2MiB --rate 2 --topic-config max.message.bytes=3MiB",
  "--rate 5000 --transactions --values random --compression snappy --topic-config max.message.bytes=10000",
  ...["gzip", "snappy", "lz4", "zstd"].map((codec) => `--compression ${codec} --rate 300`),
];

for (const load of LOADS)
  benchTest(`every record is read with ${load}`, async () => {
    const end = await runBench(broker.get().bootstrap, (load.includes("--duration") ? load : `--duration 2s ${load}`).split(" "));
    expect(summarize(end)).toEqual(PASSED);
    const {
      records,
      load: { groups },
      topic,
    } = end.result!;
    console.log(`${load}: ${records.acknowledged} records`);
    expect(records.acknowledged).toBeGreaterThan(0);
    expect(records).toMatchObject({ read: Array(groups).fill(records.acknowledged), unacknowledged: 0 });
    expect(await broker.listNames(topic)).toEqual([]);
  });

benchTest("batches obey the cluster's message.max.bytes, and a larger record is refused with an option that helps", async () => {
  await using own = await LocalBrokers.start([1], { "message.max.bytes": "20000" });
  const run = (...words: string[]) => runBench(own.get(1).bootstrap, ["--duration", "1s", ...words]);
  expect(summarize(await run("--transactions"))).toEqual(PASSED);
  const large = ["--rate", "5", "--keys", "5", "--record-size", "30000"];
  const { exitCode, result, stderr } = await run(...large);
  expect({ exitCode, result, stderr }).toEqual({ exitCode: 1, result: undefined, stderr: expect.stringContaining("of 20000") });
  expect(summarize(await run(...large, ...stderr.match(/--topic-config \S+\d/)![0].split(" ")))).toEqual(PASSED);
  const compressed = summarize(await run(...large, "--values", "random", "--compression", "lz4"));
  expect(compressed).toMatchObject({ exitCode: 1, verdict: "incomplete", failure: expect.stringMatching(/larger/), violations: [] });
  expect(await listBenchNames((words) => own.run(1, words))).toEqual([]);
});
