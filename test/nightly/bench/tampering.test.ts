// Watches: src/bench test/chaos/bench
/** Every way in which a proxy damages one record, and correct responses that `weir bench` could mistake for a violation. */
import { expect } from "bun:test";
import { listBatches } from "../../../src/client/consumer.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { endTxnApi } from "../../../src/protocol/messages/end-txn.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import type { DecodedRecord } from "../../../src/protocol/records.ts";
import {
  describeTampering,
  makeBatch,
  onFetched,
  readRecords,
  runTampered,
  SMALL_LOAD,
  SMALL_RATE,
  TAMPERINGS,
} from "../../chaos/bench/tampering.ts";
import { benchTest, useBroker } from "../../support/bench-broker.ts";
import { BenchProcess, PASSED, runBench, summarize } from "../../support/bench-process.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { KafkaProxy } from "../../support/kafka-proxy.ts";

const broker = useBroker();

for (const tampering of TAMPERINGS)
  benchTest(`${describeTampering(tampering)} is reported`, async () => {
    const { found, wanted } = await runTampered(broker.get().kafkaPort, tampering);
    expect(found).toEqual(wanted);
  });

benchTest("a leader that always sends the batch before the asked one does not flood the violations", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  let previous: Uint8Array | undefined;
  onFetched(proxy, (data) => {
    const [batch] = listBatches(data);
    if (batch === undefined) return;
    previous ??= makeBatch(readRecords(batch.bytes).slice(0, 1), batch.bytes);
    data.records = previous;
  });
  expect(summarize(await runBench(proxy.bootstrap, SMALL_LOAD)).violations).toMatchObject([
    { kind: "duplicate", offset: 0, records: 1 },
    { kind: "lost", offset: 1, records: 9 },
  ]);
});

benchTest("a batch that begins before the asked offset is no duplicate", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  const log = new Map<bigint, DecodedRecord>();
  onFetched(proxy, (data) => {
    const batches = listBatches(data);
    for (const record of batches.flatMap(({ bytes }) => readRecords(bytes))) log.set(record.offset, record);
    if (batches.length > 0) data.records = makeBatch([...log.values()], batches[0]!.bytes);
  });
  expect(summarize(await runBench(proxy.bootstrap, SMALL_LOAD))).toEqual(PASSED);
});

benchTest("a partition that waits while others fill the responses has lost nothing", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  // Each response takes a second, and has the records of one partition.
  proxy.on(fetchApi, async ({ forward }) => {
    await Bun.sleep(1_000);
    const response = await forward();
    const filled = response.responses[0]!.partitions.filter((data) => listBatches(data).length > 0);
    for (const data of filled.slice(1)) data.records = new Uint8Array(0);
    return response;
  });
  expect(summarize(await runBench(proxy.bootstrap, ["--duration", "1s", "--rate", "100", "--keys", "100", "--partitions", "16"]))).toEqual(
    PASSED,
  );
});

benchTest("a commit that arrives after its retry does not commit the next transaction", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  using direct = await KafkaConnection.open(broker.get().kafkaPort);
  let deliver: (() => Promise<unknown>) | undefined;
  const delivered = Promise.withResolvers<void>();
  let isDelivered = false;
  proxy.on(endTxnApi, async ({ request, version, forward }) => {
    if (request.committed && deliver === undefined) {
      deliver = () => direct.request(endTxnApi, version, request);
      return undefined;
    }
    if (!request.committed && deliver !== undefined && !isDelivered) {
      isDelivered = true;
      await deliver();
      delivered.resolve();
    }
    return forward();
  });
  await using bench = new BenchProcess(proxy.bootstrap, [...SMALL_RATE, "--duration", "10m", "--transactions"]);
  await delivered.promise;
  await bench.interrupt();
  expect(summarize(await bench.ended)).toEqual(PASSED);
});

benchTest("a coordinator that does not know the new topic yet is asked again", async () => {
  using proxy = new KafkaProxy(broker.get().kafkaPort);
  let count = 0;
  proxy.on(offsetCommitApi, async ({ forward }) => {
    const response = await forward();
    if (count++ < 2) for (const partition of response.topics[0]!.partitions) partition.errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
    return response;
  });
  expect(summarize(await runBench(proxy.bootstrap, SMALL_LOAD))).toEqual(PASSED);
});

for (const duration of ["1s", "1h"])
  benchTest(`a run of ${duration} does not pass if the cluster rejects every record`, async () => {
    using proxy = new KafkaProxy(broker.get().kafkaPort);
    proxy.on(produceApi, async ({ forward }) => {
      const response = await forward();
      for (const partition of response.responses[0]!.partitionResponses) partition.errorCode = ErrorCodes.UNKNOWN_SERVER_ERROR;
      return response;
    });
    const end = await runBench(proxy.bootstrap, [...SMALL_RATE, "--duration", duration]);
    expect(summarize(end)).toEqual({ exitCode: 1, verdict: "incomplete", failure: expect.stringContaining("not written"), violations: [] });
  });
