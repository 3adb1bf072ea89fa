/** What `weir bench` reads after its load, what it sends, and what it leaves in the cluster's list of applications. */
import { expect } from "bun:test";
import { listBatches } from "../../../../src/client/consumer.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { onFetched, SMALL_LOAD } from "../../../chaos/bench/tampering.ts";
import { benchTest, useBroker } from "../../../support/bench-broker.ts";
import { BenchProcess, mustPassBench, runBench, summarize } from "../../../support/bench-process.ts";
import { KafkaProxy } from "../../../support/kafka-proxy.ts";
import { askUntil } from "../../../support/local-brokers.ts";

const broker = useBroker();

benchTest("records that are not at the acknowledged offsets fail the run", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  proxy.on(produceApi, async ({ forward }) => {
    const response = await forward();
    for (const partition of response.responses[0]!.partitionResponses) partition.baseOffset += 1n;
    return response;
  });
  expect(summarize(await runBench(proxy.bootstrap, SMALL_LOAD))).toMatchObject({
    exitCode: 1,
    violations: [{ kind: "moved", offset: 1, records: 10 }],
  });
});

benchTest("a second reading that is interrupted claims only what it has read", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  proxy.on(fetchApi, async ({ forward }) => {
    const response = await forward();
    for (const data of response.responses[0]?.partitions ?? [])
      if (data.partitionIndex === 1) Object.assign(data, { errorCode: ErrorCodes.KAFKA_STORAGE_ERROR, records: null });
    return response;
  });
  await using bench = new BenchProcess(proxy.bootstrap, ["--duration", "1s", "--rate", "20", "--partitions", "2", "--groups", "0"]);
  const hasProgress = (text: string): boolean => /reading the topic again: [1-9]\d* of \d+ records \| /.test(text);
  await askUntil(async () => bench.stderr, hasProgress, 90_000);
  await bench.interrupt();
  await bench.interrupt();
  const { exitCode, result } = await bench.ended;
  expect({ exitCode, ...result }).toMatchObject({ exitCode: 1, verdict: "incomplete", secondReading: { unfinishedPartitions: 1 } });
  expect(result!.secondReading.read).toBeLessThan(result!.records.acknowledged);
});

benchTest("batches obey batch.size and linger.ms, and the result names the properties without effect", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  const sizes: number[] = [];
  proxy.on(produceApi, ({ request, forward }) => {
    for (const { records } of request.topicData[0]!.partitionData)
      sizes.push(...listBatches({ records, abortedTransactions: null }).map(({ bytes }) => bytes.length));
    return forward();
  });
  const properties = ["batch.size=16384", "linger.ms=60000", "acks=1", "buffer.memory=1"].flatMap((each) => ["--command-property", each]);
  const { batches, load } = await mustPassBench(proxy.bootstrap, ["--duration", "1s", "--rate", "40", ...properties]);
  // A header has 61 bytes, and a record 1,009. The end of the load sends the rest.
  expect(sizes.toSorted((left, right) => right - left)).toEqual([16, 16, 8].map((count) => 61 + count * 1_009));
  expect(batches).toEqual({ maxBytes: 16_384, lingerMs: 60_000, meanRecords: 13.3 });
  expect(load.ignoredProperties).toEqual(["acks", "buffer.memory"]);
});

benchTest("the second reading begins at the start of the log, and fetches nothing below it", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  const codes = new Set<number>();
  onFetched(proxy, ({ errorCode }) => codes.add(errorCode));
  await using bench = new BenchProcess(proxy.bootstrap, ["--duration", "1h", "--rate", "20", "--partitions", "1", "--groups", "0"]);
  const topic = await bench.awaitLoad();
  await broker.run(["consume", topic, "--from", "beginning", "--max-messages", "1"]);
  await broker.run(["topic", "empty", topic, "--accept-data-loss"]);
  await bench.interrupt();
  expect(summarize(await bench.ended)).toMatchObject({ exitCode: 1, violations: [{ kind: "deleted", offset: 0 }] });
  expect([...codes]).toEqual([ErrorCodes.NONE]);
});

benchTest("a clean run leaves no error in the list of applications", async () => {
  await mustPassBench(broker.get().bootstrap, [...SMALL_LOAD, "--transactions", "--command-property", "client.id=clean-bench"]);
  expect(await broker.run(["cluster", "clients"])).toContain("clean-bench");
  expect(await broker.run(["cluster", "clients", "--problems"])).not.toContain("clean-bench");
});
