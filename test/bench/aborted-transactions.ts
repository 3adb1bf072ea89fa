/**
 * What many aborted transactions in one partition cost a broker: its memory, the longest wait of another client, and a read_committed Fetch.
 *
 *   bun test/bench/aborted-transactions.ts [--count N] [--rounds N] [--executable FILE] [--reader FILE] [--keep FOLDER]
 *
 * The transactions have no coordinator, because that is much faster. This program writes their markers itself. Each round restarts the
 * broker, which loads the checkpoint. Further records then make it write one. `--reader` runs the rounds with another executable than the one that
 * wrote the data. `--keep` keeps the data in that folder, and uses it again.
 *
 * The longest wait is that of a client which sends ApiVersions without a pause. Every Fetch response is checked.
 */
import { existsSync, mkdirSync } from "node:fs";
import { parseArgs } from "node:util";
import { CHECKPOINT_BATCHES } from "../../src/partition/checkpoint-schedule.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../src/protocol/messages/api-versions.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../src/protocol/messages/create-topics.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../src/protocol/messages/fetch.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../src/protocol/messages/produce.ts";
import { newWritableTxnMarker, writeTxnMarkersApi } from "../../src/protocol/messages/write-txn-markers.ts";
import { TRANSACTIONAL_BIT } from "../../src/protocol/record-batch.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { encodeBatch } from "../support/record-batch.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { readPeakResidentBytes, readResidentBytes } from "./process-usage.ts";

const { values: given } = parseArgs({
  options: {
    count: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "3" },
    executable: { type: "string", default: weirExecutable },
    reader: { type: "string" },
    keep: { type: "string" },
  },
});
const PRODUCERS = 500;
const WAVES = Math.ceil(Number(given.count) / PRODUCERS);
const TOPIC = "ledger";
const FETCHES = 2_000;
const MIB = 2 ** 20;

using temporary = new TemporaryFolder("aborted");
const folder = given.keep ?? temporary.path;
const settings = {
  wal: `file:${folder}/wal?size=256MiB`,
  "ring.capacity.bytes": "32MiB",
  "transaction.partition.verification.enable": "false",
  "upload.interval.ms": "50",
  "merge.interval.ms": "-1",
  "log.retention.ms": "-1",
};

async function produce(connection: KafkaConnection, records: Uint8Array, transactionalId: string | null): Promise<void> {
  const topicData = [newTopicProduceData({ name: TOPIC, partitionData: [newPartitionProduceData({ index: 0, records })] })];
  const { responses } = await connection.request(
    produceApi,
    9,
    newProduceRequest({ acks: -1, timeoutMs: 60_000, topicData, transactionalId }),
  );
  const { errorCode } = responses[0]!.partitionResponses[0]!;
  if (errorCode !== 0) throw new Error(`Produce got the error ${errorCode}`);
}

/** Each wave has a record of each producer, and then their markers. */
async function fill(): Promise<void> {
  mkdirSync(folder, { recursive: true });
  const weir = await WeirProcess.start({ folder, settings: { ...settings, "upload.interval.ms": "5000" }, executable: given.executable });
  try {
    const connection = await KafkaConnection.open(weir.kafkaPort);
    const topics = [newCreatableTopic({ name: TOPIC, numPartitions: 1, replicationFactor: 1 })];
    await connection.request(createTopicsApi, 5, newCreateTopicsRequest({ topics, timeoutMs: 30_000 }));
    const ids = Array.from({ length: PRODUCERS }, (_, at) => at);
    const markers = ids.map((id) => newWritableTxnMarker({ producerId: BigInt(id), topics: [{ name: TOPIC, partitionIndexes: [0] }] }));
    for (let baseSequence = 0; baseSequence < WAVES; baseSequence++) {
      const batch = { values: ["v"], producerEpoch: 0, baseSequence, attributes: TRANSACTIONAL_BIT };
      await Promise.all(ids.map((producerId) => produce(connection, encodeBatch({ ...batch, producerId }), "ledger")));
      const written = await connection.request(writeTxnMarkersApi, 1, { markers });
      if (written.markers.some(({ topics }) => topics[0]!.partitions[0]!.errorCode !== 0)) throw new Error("a marker was rejected");
    }
  } finally {
    await weir.stop();
  }
}

/** Fetches the record at `offset`, which belongs to an aborted transaction. */
async function fetchAborted(connection: KafkaConnection, offset: number): Promise<void> {
  const partitions = [newFetchPartition({ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 })];
  const topics = [newFetchTopic({ topic: TOPIC, partitions })];
  const { responses } = await connection.request(
    fetchApi,
    12,
    newFetchRequest({ isolationLevel: 1, maxWaitMs: 10_000, minBytes: 1, topics }),
  );
  const { errorCode, abortedTransactions } = responses[0]!.partitions[0]!;
  const isTold = abortedTransactions?.some(
    ({ producerId, firstOffset }) => [producerId, firstOffset].join() === `${offset % PRODUCERS},${offset}`,
  );
  if (isTold !== true) throw new Error(`the Fetch at ${offset} lacks its aborted transaction (error ${errorCode})`);
}

async function findLongestWaitMs(pinging: KafkaConnection, work: Promise<unknown>): Promise<number> {
  let [isDone, longestMs] = [false, 0];
  const done = work.finally(() => {
    isDone = true;
  });
  while (!isDone) {
    const sentMs = performance.now();
    await pinging.request(apiVersionsApi, 0, newApiVersionsRequest({}));
    longestMs = Math.max(longestMs, performance.now() - sentMs);
  }
  await done;
  return longestMs;
}

/** A checkpoint is due after many batches and many uploads. */
async function causeCheckpoint(weir: WeirProcess, connection: KafkaConnection): Promise<void> {
  const records = encodeBatch({ values: ["v"] });
  while (((await weir.readMetric("weir_upload_object_bytes_total")) ?? 0) < 32 * WAVES * PRODUCERS) {
    for (let count = 0; count < CHECKPOINT_BATCHES / 2; count++) {
      await produce(connection, records, null);
      await Bun.sleep(5);
    }
  }
}

async function measure(): Promise<string[]> {
  const weir = await WeirProcess.start({ folder, settings, executable: given.reader ?? given.executable });
  try {
    const [connection, pinging] = [await KafkaConnection.open(weir.kafkaPort), await KafkaConnection.open(weir.kafkaPort)];
    const [emptyBytes, openedMs] = [readResidentBytes(weir.pid), performance.now()];
    const loadWaitMs = await findLongestWaitMs(pinging, fetchAborted(connection, 0));
    const loadMs = performance.now() - openedMs;
    await Bun.sleep(12_000);
    const grownBytes = readResidentBytes(weir.pid) - emptyBytes;
    const peakBytes = readPeakResidentBytes(weir.pid) - emptyBytes;
    const reported = /state_bytes\{kind="aborted_transactions"\} (\S+)/.exec(await weir.metrics())?.[1];
    const fetchTimesMs: number[] = [];
    for (let count = 0; count < FETCHES; count++) {
      const sentMs = performance.now();
      await fetchAborted(connection, 2 * PRODUCERS * Math.floor((count * WAVES) / FETCHES) + (count % 10));
      fetchTimesMs.push(performance.now() - sentMs);
    }
    const writeWaitMs = await findLongestWaitMs(pinging, causeCheckpoint(weir, connection));
    return [
      ...[grownBytes, peakBytes].map((bytes) => (bytes / MIB).toFixed(0)),
      reported === undefined ? "none" : (Number(reported) / (WAVES * PRODUCERS)).toFixed(1),
      ...[loadMs, loadWaitMs, writeWaitMs].map((ms) => ms.toFixed(1)),
      fetchTimesMs.sort((left, right) => left - right)[FETCHES / 2]!.toFixed(2),
    ];
  } finally {
    await weir.stop();
  }
}

if (!existsSync(`${folder}/wal`)) await fill();
console.log(
  "more resident MiB | peak | reported bytes an entry | load ms | longest wait in the load ms | in a checkpoint ms | Fetch p50 ms",
);
for (let round = 0; round < Number(given.rounds); round++) console.log((await measure()).join(" | "));
