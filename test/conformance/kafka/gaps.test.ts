/** What a fetch answers where offsets have no records. `test/nightly/clients/gap-clients.test.ts` reads the same logs with the client libraries. */
import { afterAll, expect } from "bun:test";
import type { StoredBatch } from "../../../src/partition/batch/batch-layout.ts";
import { forEachBatch } from "../../../src/partition/batch/stored-batches.ts";
import { viewOf } from "../../../src/protocol/big-endian.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { type FetchRequest, fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { CONTROL_BIT } from "../../../src/protocol/record-batch.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, deleteRecordsRaw, type FetchOptions, fetchRequest, listOffset, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, type WeirProcess, weirMissing } from "../../support/weir-process.ts";
import { commitOffset } from "../support/commit-offset.ts";
import { GAP_LOGS, startOverGaps, unpackEarlierGapLogs, untilUploaded } from "../support/gap-logs.ts";

const OFFSETS_TOPIC = "__consumer_offsets";

let folder: TemporaryFolder | undefined;
let started: Promise<WeirProcess> | undefined;

async function start(): Promise<WeirProcess> {
  folder = new TemporaryFolder("gaps");
  await unpackEarlierGapLogs(folder.path);
  return await startOverGaps(folder.path, { "cluster.brokers": "many" });
}

afterAll(async () => {
  using _folder = folder;
  await (await started)?.kill();
});

function run(name: string, body: (connection: KafkaConnection, weir: WeirProcess) => Promise<void>): void {
  testIf(hasWeir, weirMissing)(
    name,
    async () => {
      started ??= start();
      const weir = await started;
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await body(connection, weir);
    },
    300_000,
  );
}

async function send(connection: KafkaConnection, request: FetchRequest, version = 12) {
  return (await connection.request(fetchApi, version, request)).responses.map(({ partitions: [answer] }) => {
    const bytes = answer!.records as Uint8Array;
    const batches: StoredBatch[] = [];
    forEachBatch(bytes, viewOf(bytes), (batch) => batches.push(batch));
    return { errorCode: answer!.errorCode, batches };
  });
}

async function fetch(connection: KafkaConnection, topic: string, offset: number, options: FetchOptions = {}, isolationLevel = 0) {
  const request = { ...fetchRequest(topic, 0, offset, { maxWaitMs: 0, ...options }), isolationLevel };
  return (await send(connection, request, options.version))[0]!;
}

run("the only empty batch that a reader gets is an ordinary one at the end of the log, and it comes alone", async (connection) => {
  for (const { topic, committed, aborted = [], inGap, end } of GAP_LOGS) {
    const records = [...committed, ...aborted].sort((left, right) => left - right);
    for (const [from, maxBytes, version, isolation] of [0, inGap, end - 1].flatMap((from) =>
      [1, 150, 1 << 20].flatMap((size) => [[from, size, 10, 0] as const, [from, size, 12, 1] as const]),
    )) {
      const found: number[] = [];
      for (let offset = from; offset < end;) {
        const { batches } = await fetch(connection, topic, offset, { maxBytes, version }, isolation);
        if (batches.some(({ recordCount }) => recordCount === 0))
          expect(batches).toMatchObject([{ lastOffset: end - 1, attributes: 0, producerId: -1 }]);
        for (const { baseOffset, recordCount, attributes } of batches)
          if (recordCount > 0 && (attributes & CONTROL_BIT) === 0 && baseOffset >= from) found.push(baseOffset);
        offset = batches.at(-1)!.lastOffset + 1;
      }
      expect([topic, found]).toEqual([topic, records.filter((offset) => offset >= from)]);
    }
  }
});

run("a partition in its last gap leaves the whole first batch to the next one", async (connection) => {
  const request = fetchRequest("nothing", 0, 0, { maxBytes: 1, maxWaitMs: 0 });
  request.topics.push(...fetchRequest("runs", 0, 0, { maxBytes: 1 }).topics);
  expect(await send(connection, request, 11)).toMatchObject([{ batches: [] }, { batches: [{ baseOffset: 4, recordCount: 1 }] }]);
});

run("in the last gap, a reader of version 11 waits for a record, and a later one is taken to the end", async (connection, weir) => {
  const patient = { maxWaitMs: 600_000 };
  expect((await fetch(connection, "tail", 3, patient)).batches).toMatchObject([{ lastOffset: 5, recordCount: 0 }]);
  let isAnswered = false;
  const waiting = fetch(connection, "tail", 3, { ...patient, version: 11 }).finally(() => {
    isAnswered = true;
  });
  while (!isAnswered && (await weir.readMetric("weir_waiting_fetches")) === 0) await Bun.sleep(5);
  using writer = await KafkaConnection.open(weir.kafkaPort);
  await produceValues(writer, "tail", 0, ["next"]);
  expect((await waiting).batches).toMatchObject([{ baseOffset: 6, recordCount: 1 }]);
});

run(
  "an old offset leads to the next record in a coordinator's topic, and is out of range after DeleteRecords",
  async (connection, weir) => {
    let start = 0;
    for (let offset = 1n; start === 0; offset++) {
      await commitOffset(weir.kafkaPort, "readers", "runs", offset);
      await untilUploaded(connection, OFFSETS_TOPIC);
      start = Number((await listOffset(connection, OFFSETS_TOPIC, 0, -2n)).offset);
    }
    for (const isolation of [0, 1]) {
      const { errorCode, batches } = await fetch(connection, OFFSETS_TOPIC, 0, {}, isolation);
      expect(errorCode).toBe(ErrorCodes.NONE);
      expect(batches[0]!.baseOffset).toBeGreaterThanOrEqual(start);
      expect(batches[0]!.recordCount).toBeGreaterThan(0);
    }
    for (const offset of [-1, 1e9]) expect((await fetch(connection, OFFSETS_TOPIC, offset)).errorCode).toBe(ErrorCodes.OFFSET_OUT_OF_RANGE);

    await createTopicRaw(connection, "deleted");
    await produceValues(connection, "deleted", 0, ["one", "two"]);
    await deleteRecordsRaw(connection, "deleted", 1);
    expect((await fetch(connection, "deleted", 0)).errorCode).toBe(ErrorCodes.OFFSET_OUT_OF_RANGE);
  },
);
