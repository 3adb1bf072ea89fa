/** `weir topic restore-uncleaned` on the executable. */
import { expect } from "bun:test";
import { join } from "node:path";
import { forEachBatch } from "../../../../src/partition/batch/stored-batches.ts";
import { viewOf } from "../../../../src/protocol/big-endian.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../../src/protocol/messages/fetch.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { createTopicRaw, deleteTopicRaw, fetchAll, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";
import { setConfigs } from "../../kafka/admin/config-requests.ts";
import { readCommitted } from "../../kafka/transactions-raw.ts";
import { EAGER_BROKER, EAGER_TOPIC, untilCompacted, writeTransactions } from "../../support/keyed-transactions.ts";

const TOPIC = 2;
const run = (name: string, body: () => Promise<void>): void => testIf(hasWeir, weirMissing)(name, body, 300_000);
const command = ({ bootstrap }: WeirProcess, line: string) =>
  runTool([weirExecutable, ...line.split(" "), "--bootstrap-server", bootstrap]);

function start({ path }: TemporaryFolder): Promise<WeirProcess> {
  return WeirProcess.start({
    folder: path,
    settings: { ...EAGER_BROKER, wal: `file:${path}/wal?size=16MiB`, "object.store": `file:${path}/store` },
  });
}

async function expectCommitted(weir: WeirProcess, topic: string, values: string[]): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  expect((await readCommitted(connection, topic)).values).toEqual(values);
  if (hasTool("kcat"))
    expect((await mustRunTool(["kcat", "-C", "-q", "-e", "-b", weir.bootstrap, "-t", topic])).trim().split("\n")).toEqual(values);
}

/** Offsets of the batches with a record or a marker, and first offsets of the aborted transactions that a reader is told of. */
async function describeLog(weir: WeirProcess, topic: string) {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const topics = [newFetchTopic({ topic, partitions: [newFetchPartition({ partitionMaxBytes: 1 << 20 })] })];
  const { responses } = await connection.request(fetchApi, 12, newFetchRequest({ isolationLevel: 1, topics }));
  const { records, abortedTransactions } = responses[0]!.partitions[0]!;
  const bytes = records as Uint8Array;
  const offsets: number[] = [];
  forEachBatch(bytes, viewOf(bytes), ({ baseOffset, recordCount }) => recordCount > 0 && offsets.push(baseOffset));
  return { offsets, aborted: (abortedTransactions ?? []).map(({ firstOffset }) => Number(firstOffset)) };
}

run("a topic that was compacted by mistake comes back whole, after several runs and a kill -9", async () => {
  using folder = new TemporaryFolder("uncleaned");
  await using first = await start(folder);
  using before = await KafkaConnection.open(first.kafkaPort);
  await createTopicRaw(before, "orders");
  await produceValues(before, "orders", 0, ["without a key"]);
  await writeTransactions(before, "orders", ["one", "aborted", "two"]);
  const original = await fetchAll(before, "orders", 0);
  const early = await command(first, "topic restore-uncleaned orders again");
  expect(early).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("Topic orders was not compacted within") });
  await setConfigs(before, TOPIC, "orders", EAGER_TOPIC);
  for (const value of ["three", "four"]) {
    await writeTransactions(before, "orders", ["aborted", value]);
    await untilCompacted(first, before, "orders");
  }
  await expectCommitted(first, "orders", ["four"]);
  expect(first.log()).toMatch(/compaction\.keyless-removed .* topic=orders partition=0 count=1/);
  await first.kill();
  const inspect = [weirExecutable, "object", "inspect", "--override", `object.store=file:${folder.path}/store`];
  let reports = "";
  for (const key of new Bun.Glob("*/data/*").scanSync(join(folder.path, "store"))) reports += (await runTool([...inspect, key])).stdout;
  for (const state of [/state:? +referenced/, /state:? +kept after compaction/]) expect(reports).toMatch(state);

  await using weir = await start(folder);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const { stdout } = await command(weir, "topic restore-uncleaned orders again");
  expect(stdout).toMatch(/^restored topic orders as again\nPARTITION +COMPLETE FROM +FORKED AT\n +0 +0 +15\n$/);
  expect(await deleteTopicRaw(connection, "orders")).toBe(0);
  expect(await produceValues(connection, "again", 0, ["five"])).toMatchObject({ errorCode: 0, baseOffset: 15 });
  await expectCommitted(weir, "again", ["without a key", "one", "two", "three", "four", "five"]);
  expect((await fetchAll(connection, "again", 0)).slice(0, original.length)).toEqual(original);
  expect((await command(weir, "config describe topic again")).stdout).toMatch(/\nretention\.ms +-1 +topic/);
});

run("a topic that was compacted at format 4 loses its abort markers, and comes back from the migration on", async () => {
  using folder = new TemporaryFolder("format-4");
  await mustRunTool(["tar", "-xzf", join(import.meta.dir, "../../../fixtures/format-4/cluster.tar.gz"), "-C", folder.path]);
  await using weir = await start(folder);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await writeTransactions(connection, "table", ["third"]);
  await untilCompacted(weir, connection, "table");
  expect(await describeLog(weir, "table")).toEqual({ offsets: [6, 7], aborted: [] });
  await weir.kill();

  await using again = await start(folder);
  await expectCommitted(again, "table", ["third"]);
  const { stdout } = await command(again, "topic restore-uncleaned table again --output json");
  expect(JSON.parse(stdout).partitions).toEqual([{ partition: 0, completeFrom: 6, forkedAt: 8 }]);
  await expectCommitted(again, "again", ["second", "third"]);
});

run("log compaction can be undone with --memory, which frees other replaced objects at once", async () => {
  using folder = new TemporaryFolder("uncleaned");
  await using weir = await WeirProcess.start({ folder: folder.path, args: ["--memory"], settings: EAGER_BROKER });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, "orders", { configs: EAGER_TOPIC });
  await writeTransactions(connection, "orders", ["one", "aborted", "two"]);
  await untilCompacted(weir, connection, "orders");
  // The pass that sets this gauge also releases what has expired.
  await askUntil(
    () => weir.readMetric("weir_compaction_uncleaned_bytes"),
    (bytes) => bytes! > 0,
  );
  await expectCommitted(weir, "orders", ["two"]);
  expect(await command(weir, "topic restore-uncleaned orders again")).toMatchObject({ exitCode: 0 });
  await expectCommitted(weir, "again", ["one", "two"]);
});
