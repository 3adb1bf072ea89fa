/** Log compaction of topics to which nothing is written any more, and of ranges that do not fit the key map. */
import { expect } from "bun:test";
import { type BatchOptions, buildBatch, iterateRecords } from "../../../../src/protocol/records.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, initProducerId, listOffset, produceBatch } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, type WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";
import { tableCrc32c } from "../../../unit/support/table-crc32c.ts";
import { setConfigs } from "../../kafka/admin/config-requests.ts";
import { readBatches } from "../../kafka/transactions-raw.ts";
import { startOverGaps, untilUploaded } from "../../support/gap-logs.ts";
import { EAGER_TOPIC, untilCompacted, writeTransactions } from "../../support/keyed-transactions.ts";

const TOPIC = 2;
const PATIENCE_MS = 30_000;
const run = (name: string, body: () => Promise<void>): void => testIf(hasWeir, weirMissing)(name, body, 300_000);
const topicCommand = ({ bootstrap }: WeirProcess, ...args: string[]) =>
  mustRunTool([weirExecutable, "topic", ...args, "--bootstrap-server", bootstrap]);

/** "k=1" is a record, and "k" a tombstone. */
function batchOf(words: readonly string[], fields: Partial<BatchOptions> = {}, timestampMs = Date.now()): Uint8Array {
  const records = words.map((word) => {
    const [key, value] = word.split("=");
    return { timestamp: BigInt(timestampMs), key: Buffer.from(key!), value: value === undefined ? null : Buffer.from(value) };
  });
  return buildBatch({ records, ...fields }, tableCrc32c);
}

async function read(connection: KafkaConnection, topic: string, isCommittedOnly = false): Promise<readonly string[]> {
  const words: string[] = [];
  await readBatches(connection, topic, isCommittedOnly, (batch) => {
    for (const { key, value } of iterateRecords(batch, 0))
      words.push([key, value].flatMap((bytes) => (bytes === null ? [] : Buffer.from(bytes).toString())).join("="));
  });
  return words;
}

async function untilOnly(connection: KafkaConnection, topic: string, words: readonly string[]): Promise<void> {
  const deadlineMs = performance.now() + PATIENCE_MS;
  while (!Bun.deepEquals(await read(connection, topic), words) && performance.now() < deadlineMs) await Bun.sleep(20);
  expect(await read(connection, topic)).toEqual(words);
}

run("quiet topics and forks are compacted without a checkpoint, and lose neither sequences nor aborted transactions", async () => {
  using folder = new TemporaryFolder("quiet");
  await using first = await startOverGaps(folder.path);
  using before = await KafkaConnection.open(first.kafkaPort);
  await createTopicRaw(before, "quiet");
  const { producerId, producerEpoch } = await initProducerId(before);
  const idempotent = batchOf(["k=first"], { producerId: BigInt(producerId), producerEpoch, baseSequence: 0 });
  await produceBatch(before, "quiet", 0, idempotent);
  await writeTransactions(before, "quiet", ["second", "aborted", "third"]);
  await untilUploaded(before, "quiet");
  await topicCommand(first, "fork", "quiet", "fork");
  for (const topic of ["quiet", "fork"]) {
    await setConfigs(before, TOPIC, topic, EAGER_TOPIC);
    await untilOnly(before, topic, ["k=third"]);
  }
  await first.kill();

  await using second = await startOverGaps(folder.path);
  using connection = await KafkaConnection.open(second.kafkaPort);
  expect(await read(connection, "quiet")).toEqual(["k=third"]);
  expect(await produceBatch(connection, "quiet", 0, idempotent)).toEqual({ errorCode: 0, baseOffset: 0 });
  // This upload has a checkpoint, which is made from the compacted log. The restored topic takes its aborted transactions from it.
  await produceBatch(connection, "quiet", 0, batchOf(["other=1"]));
  await untilUploaded(connection, "quiet");
  await topicCommand(second, "restore-uncleaned", "quiet", "whole");
  expect(await read(connection, "whole", true)).toEqual(["k=first", "k=second", "k=third", "other=1"]);
});

run("tombstones of a quiet topic expire, also after a restart, and timestamps in the future delay nothing", async () => {
  using folder = new TemporaryFolder("tombstones");
  await using first = await startOverGaps(folder.path);
  using before = await KafkaConnection.open(first.kafkaPort);
  await createTopicRaw(before, "restarted", { configs: { ...EAGER_TOPIC, "delete.retention.ms": "1500" } });
  const lags = { "min.compaction.lag.ms": "50", "max.compaction.lag.ms": "100" };
  await createTopicRaw(before, "future", { configs: { ...EAGER_TOPIC, ...lags, "delete.retention.ms": "50" } });
  await produceBatch(before, "future", 0, batchOf(["a=1", "k=1", "k"], {}, Date.now() + 3_000_000));
  await untilOnly(before, "future", ["a=1"]);
  await produceBatch(before, "restarted", 0, batchOf(["k=1", "k"]));
  await untilCompacted(first, before, "restarted");
  await first.kill();

  await using second = await startOverGaps(folder.path);
  using connection = await KafkaConnection.open(second.kafkaPort);
  await untilOnly(connection, "restarted", []);
  expect((await listOffset(connection, "restarted", 0, -1n)).offset).toBe(2n);
});

run("without max.compaction.lag.ms, the last record of a log stays even if it is a tombstone", async () => {
  using folder = new TemporaryFolder("last-tombstone");
  await using weir = await startOverGaps(folder.path);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const eager = { "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "1" };
  await createTopicRaw(connection, "table", { configs: { "cleanup.policy": "compact", ...eager } });
  for (const word of ["a=1", "b=1", "a", "b"]) await produceBatch(connection, "table", 0, batchOf([word]));
  await untilCompacted(weir, connection, "table");
  await untilOnly(connection, "table", ["b"]);
  await setConfigs(connection, TOPIC, "table", { "max.compaction.lag.ms": "1" });
  await untilOnly(connection, "table", []);
});

run("a range and a batch with more keys than the key map takes are compacted", async () => {
  using folder = new TemporaryFolder("keys");
  await using weir = await startOverGaps(folder.path, { "log.cleaner.dedupe.buffer.size": "24000" });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, "wide", { configs: { ...EAGER_TOPIC, "message.timestamp.type": "LogAppendTime" } });
  const wordsOf = (value: string) => Array.from({ length: 2_000 }, (_, key) => `${key}=${value}`);
  await produceBatch(connection, "wide", 0, batchOf([...wordsOf("old"), ...wordsOf("new")]));
  await untilOnly(connection, "wide", wordsOf("new"));
  expect((await listOffset(connection, "wide", 0, 0n)).offset).toBe(2_000n);
});
