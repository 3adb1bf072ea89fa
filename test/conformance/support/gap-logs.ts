/**
 * A bucket with every kind of log whose offsets have gaps: compacted, forked, restored and abandoned ones. Each batch is an upload of its own.
 * `test/fixtures/gaps-df883b9` has the same logs from a release that stored an empty batch for each upload.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import {
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
  newListOffsetsTopic,
} from "../../../src/protocol/messages/list-offsets.ts";
import { buildBatch } from "../../../src/protocol/records.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, listOffset, produceBatch } from "../../support/raw-client.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";
import { setConfigs } from "../kafka/admin/config-requests.ts";
import { insist, RawTransactionalProducer, waitSettled } from "../kafka/transactions-raw.ts";
import { EAGER_TOPIC, untilCompacted } from "./keyed-transactions.ts";

export interface GapLog {
  readonly topic: string;
  readonly committed: readonly number[];
  readonly aborted?: readonly number[];
  /** An offset without a record. */
  readonly inGap: number;
  readonly end: number;
}

const LOST = 2 ** 32;
const TOPIC_RESOURCE = 2;
const EARLIEST_PENDING_UPLOAD = -6n;

export const GAP_LOGS: readonly GapLog[] = [
  { topic: "runs", committed: [4, 7], inGap: 1, end: 8 },
  { topic: "runs-fork", committed: [4, 7, 8], inGap: 5, end: 9 },
  { topic: "batches", committed: [0, 5], inGap: 2, end: 6 },
  { topic: "tail", committed: [0, 2], inGap: 3, end: 6 },
  { topic: "tail-fork", committed: [0, 2, 6], inGap: 4, end: 7 },
  { topic: "nothing", committed: [], inGap: 1, end: 3 },
  { topic: "transactions", committed: [6, 8, 12], aborted: [10], inGap: 1, end: 14 },
  { topic: "transactions-restored", committed: [0, 2, 6, 8, 12], aborted: [4, 10], inGap: 1, end: 14 },
  { topic: "abandoned", committed: [0, 1, 2], inGap: LOST / 2 + 100, end: LOST + 3 },
  { topic: "abandoned-continued", committed: [0, 1, LOST + 2], inGap: 1_000, end: LOST + 3 },
  { topic: "abandoned-compacted", committed: [0, LOST + 2], inGap: LOST, end: LOST + 3 },
];

/** The timestamp of the record at an offset, so that a search by time finds what a fetch at that offset does. */
export function timeOf(offset: number): number {
  return 1_700_000_000_000 + offset;
}

export function startOverGaps(folder: string, settings: Readonly<Record<string, string>> = {}): Promise<WeirProcess> {
  const eager = { "log.cleaner.backoff.ms": "20", "upload.interval.ms": "10", "group.initial.rebalance.delay.ms": "0" };
  const few = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  const own = { wal: `file:${join(folder, "wal")}?size=16MiB`, "log.retention.ms": "-1" };
  return WeirProcess.start({ folder, settings: { ...eager, ...few, ...own, ...settings } });
}

export async function unpackEarlierGapLogs(folder: string): Promise<void> {
  await mustRunTool(["tar", "-xzf", join(repositoryRoot, "test/fixtures/gaps-df883b9/cluster.tar.gz"), "-C", folder]);
}

export async function untilUploaded(connection: KafkaConnection, name: string): Promise<void> {
  const { offset } = await listOffset(connection, name, 0, -1n);
  const topics = [newListOffsetsTopic({ name, partitions: [newListOffsetsPartition({ timestamp: EARLIEST_PENDING_UPLOAD })] })];
  const request = newListOffsetsRequest({ replicaId: -1, topics });
  while ((await connection.request(listOffsetsApi, 11, request)).topics[0]!.partitions[0]!.offset < offset) await Bun.sleep(2);
}

/** A word is a batch, and each letter is the key of a record. "-" is no key. "+" before the word commits it, and "!" aborts it. */
async function write(connection: KafkaConnection, topic: string, words: readonly string[], isUploaded = true): Promise<void> {
  await createTopicRaw(connection, topic);
  const producer = new RawTransactionalProducer(connection, topic, 2);
  if (words.some((word) => /^[+!]/.test(word))) await producer.init();
  for (const word of words) {
    const end = Number((await listOffset(connection, topic, 0, -1n)).offset);
    const keys = word.replace(/^[+!]/, "");
    const records = [...keys].map((key, at) => ({
      timestamp: BigInt(timeOf(end + at)),
      key: key === "-" ? null : Buffer.from(key),
      value: Buffer.from(`v${end + at}`),
    }));
    if (keys === word) await produceBatch(connection, topic, 0, buildBatch({ records }, tableCrc32c));
    else {
      await producer.produceBatch(topic, records.length, (sender) =>
        buildBatch({ records, ...sender, producerId: BigInt(sender.producerId), transactional: true }, tableCrc32c),
      );
      await insist(() => producer.end(word.startsWith("+")), Number);
      await waitSettled(connection, topic);
    }
    if (isUploaded) await untilUploaded(connection, topic);
  }
}

async function writeAbandoned(folder: string): Promise<void> {
  await using weir = await startOverGaps(folder);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await write(connection, "abandoned", ["a", "b", "c"]);
  for (const topic of ["abandoned-continued", "abandoned-compacted"]) await write(connection, topic, ["a", "k"]);
  await weir.kill();
  rmSync(join(folder, "wal"));
  const walId = /walId=(\S+)/.exec(weir.log())![1]!;
  await mustRunTool([weirExecutable, "wal", "abandon", walId, "--accept-data-loss", "--override", `object.store=file:${folder}/store`]);
}

/** Leaves the bucket and the WAL of a stopped broker in `folder`. */
export async function writeGapLogs(folder: string): Promise<void> {
  await writeAbandoned(folder);
  const compacted = {
    runs: "k k k k a k k k",
    batches: "akkk k k",
    tail: "a k k - - -",
    nothing: "- - -",
    transactions: "+k +k !k +a +k",
    "abandoned-compacted": "k",
  };
  const split = Object.entries(compacted).map(([topic, words]) => [topic, words.split(" ")] as const);
  {
    await using weir = await startOverGaps(folder);
    using connection = await KafkaConnection.open(weir.kafkaPort);
    await write(connection, "abandoned-continued", ["k"]);
    for (const [topic, words] of split) await write(connection, topic, words.slice(0, -1));
    await weir.stop();
  }
  // The last batches are uploaded by the stop, with a checkpoint. The earlier release compacts nothing above the newest checkpoint.
  await using weir = await startOverGaps(folder, { "upload.interval.ms": "3600000" });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (const [topic, words] of split) await write(connection, topic, words.slice(-1), false);
  await weir.stop();
  await compactAndFork(folder, Object.keys(compacted));
}

async function compactAndFork(folder: string, topics: readonly string[]): Promise<void> {
  await using weir = await startOverGaps(folder);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (const topic of topics) {
    await setConfigs(connection, TOPIC_RESOURCE, topic, EAGER_TOPIC);
    await untilCompacted(weir, connection, topic);
    await setConfigs(connection, TOPIC_RESOURCE, topic, { "cleanup.policy": "delete" });
  }
  const topicCommand = (...args: string[]) => mustRunTool([weirExecutable, "topic", ...args, "--bootstrap-server", weir.bootstrap]);
  await write(connection, "transactions", ["!k", "+k"]);
  await topicCommand("restore-uncleaned", "transactions", "transactions-restored");
  for (const source of ["runs", "tail"]) {
    await topicCommand("fork", source, `${source}-fork`);
    await write(connection, `${source}-fork`, ["z"]);
  }
  await weir.stop();
}
