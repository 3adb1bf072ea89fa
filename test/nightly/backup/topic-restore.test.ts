// Watches: src/backup/restore src/partition/copies src/api/own/restore-request.ts src/cli/offline/restore-topic-command.ts src/cli/offline/restore-source.ts
/** `weir restore --topic`: every kind of log comes from one cluster's backup into another cluster, and is compared with its original. */
import { afterAll, beforeAll, expect } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { buildBatch } from "../../../src/protocol/records.ts";
import { insist, RawTransactionalProducer, waitSettled } from "../../conformance/kafka/transactions-raw.ts";
import { GAP_LOGS, startOverGaps, untilUploaded, writeGapLogs } from "../../conformance/support/gap-logs.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import {
  createTopicRaw,
  deleteRecordsRaw,
  fetchRequest,
  listOffset,
  produceBatch,
  produceValues,
  readMetadata,
} from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, startRestartable, type WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

const TIMEOUT_MS = 300_000;
const testWeir = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, TIMEOUT_MS);
const folder = new TemporaryFolder("topic-restore");
const vault = join(folder.path, "vault");
const LAST_VALUE = "the last value of the wide topic";
const SEQUENCED = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
let original: WeirProcess;
let target: LocalBrokers;

const run = (broker: WeirProcess, line: string) => runTool([weirExecutable, ...line.split(" "), "--bootstrap-server", broker.bootstrap]);
const restore = (words: string, broker = target.get(1)) => run(broker, `restore --from ${vault} ${words}`);
const backUp = () =>
  mustRunTool([
    weirExecutable,
    "backup",
    "create",
    vault,
    "--override",
    `object.store=file:${folder.path}/store`,
    "--override",
    "upload.interval.ms=10",
  ]);
const ending = (exitCode: number, words: string) => ({ exitCode, stderr: expect.stringContaining(words) });

async function connectToLeader(broker: WeirProcess, topic: string, partition = 0): Promise<KafkaConnection> {
  using any = await KafkaConnection.open(broker.kafkaPort);
  const { brokers, topics } = await askUntil(
    async () => {
      const { brokers, topics } = await readMetadata(any, [topic]);
      return {
        brokers,
        topics: topics.map(({ partitions }) => partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId),
      };
    },
    (answer) => (answer.topics[0] ?? -1) >= 0,
  );
  return await KafkaConnection.open(brokers.find(({ nodeId }) => nodeId === topics[0])!.port);
}

/** All that a reader with read_committed receives. */
async function readLog(broker: WeirProcess, topic: string, partition = 0) {
  using connection = await connectToLeader(broker, topic, partition);
  const start = Number((await listOffset(connection, topic, partition, -2n)).offset);
  const end = Number((await listOffset(connection, topic, partition, -1n, 1)).offset);
  const [batches, aborted] = [[] as string[], new Set<string>()];
  for (let offset = start; offset < end;) {
    const request = { ...fetchRequest(topic, partition, offset), isolationLevel: 1 };
    const fetched = (await connection.request(fetchApi, 12, request)).responses[0]!.partitions[0]!;
    expect(fetched.errorCode).toBe(0);
    for (const { producerId, firstOffset } of fetched.abortedTransactions ?? []) aborted.add(`${producerId} from ${firstOffset}`);
    for (let rest = Buffer.from(fetched.records as Uint8Array); rest.length > 0; rest = rest.subarray(12 + rest.readInt32BE(8))) {
      offset = Number(rest.readBigInt64BE(0)) + rest.readInt32BE(23) + 1;
      // A broker makes up empty batches for the gaps that a fetch meets.
      if (rest.readInt32BE(57) > 0) batches.push(rest.toString("hex", 0, 12 + rest.readInt32BE(8)));
    }
  }
  return { start, end, batches, aborted };
}

async function beginTransaction(connection: KafkaConnection, topic: string): Promise<RawTransactionalProducer> {
  await createTopicRaw(connection, topic);
  const producer = new RawTransactionalProducer(connection, topic, 2);
  await producer.init();
  const records = [{ timestamp: BigInt(Date.now()), key: null, value: Buffer.from("in a transaction") }];
  const build: Parameters<typeof producer.produceBatch>[2] = (sender) =>
    buildBatch({ records, ...sender, producerId: BigInt(sender.producerId), transactional: true }, tableCrc32c);
  expect(await producer.produceBatch(topic, 1, build)).toBe(0);
  return producer;
}

beforeAll(async () => {
  if (!hasWeir) return;
  await writeGapLogs(folder.path);
  {
    await using weir = await startOverGaps(folder.path, { "upload.interval.ms": "3600000" });
    using connection = await KafkaConnection.open(weir.kafkaPort);
    const committed = await beginTransaction(connection, "committed");
    await insist(() => committed.end(true), Number);
    await waitSettled(connection, "committed");
    // The stop takes a checkpoint behind the marker.
    await weir.stop();
  }
  original = await startOverGaps(folder.path, { "segment.zstd.level": "0", "merge.interval.ms": "-1" });
  using connection = await KafkaConnection.open(original.kafkaPort);
  expect(await run(original, "topic fork committed without-marker --at 1")).toMatchObject({ exitCode: 0 });
  await createTopicRaw(connection, "trimmed", { configs: { "retention.ms": "7200000", "max.message.bytes": "5000" } });
  for (const batch of [{ values: ["a"] }, { values: ["b", "c", "d"] }, { values: ["e"], ...SEQUENCED }])
    await produceBatch(connection, "trimmed", 0, encodeBatch({ ...batch, timestampMs: Date.now() }));
  await deleteRecordsRaw(connection, "trimmed", 2);
  await createTopicRaw(connection, "wide", { partitions: 4 });
  for (const value of ["first", "second", LAST_VALUE]) {
    for (const partition of [2, 1, 0]) await produceValues(connection, "wide", partition, [partition === 0 ? value : "other"]);
    await untilUploaded(connection, "wide");
  }
  for (const group of ["billing", "audit"])
    expect(await run(original, `consume trimmed --group ${group} --from beginning --until-end`)).toMatchObject({ exitCode: 0 });
  await beginTransaction(connection, "open");
  await untilUploaded(connection, "open");
  await backUp();
  target = await LocalBrokers.start([1, 2], { "offsets.topic.num.partitions": "1" });
}, TIMEOUT_MS);
afterAll(async () => {
  await original?.kill();
  await target?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

testWeir("compacted logs, forks, gaps and transactions keep their offsets, bytes and outcomes", async () => {
  for (const topic of [...GAP_LOGS.map((log) => log.topic), "without-marker"]) {
    expect(await restore(`--topic ${topic}`)).toMatchObject({ exitCode: 0 });
    expect({ topic, ...(await readLog(target.get(1), topic)) }).toEqual({ topic, ...(await readLog(original, topic)) });
  }
  expect(await readLog(target.get(1), "without-marker")).toMatchObject({ end: 1, aborted: new Set() });
  expect((await readLog(target.get(1), "transactions-restored")).aborted.size).toBe(2);
});

testWeir("a transaction that was open at the point is aborted", async () => {
  expect(await restore("--topic open")).toMatchObject({ exitCode: 0 });
  const { end, aborted } = await askUntil(
    () => readLog(target.get(1), "open"),
    (log) => log.end > 0,
  );
  expect([end, aborted.size]).toEqual([2, 1]);
});

testWeir("a topic keeps its log start and settings under another name, and forgets its producers", async () => {
  expect(await restore("--topic trimmed --as renamed")).toMatchObject({ exitCode: 0 });
  expect(await readLog(target.get(1), "renamed")).toEqual({ ...(await readLog(original, "trimmed")), start: 2, end: 5 });
  const { stdout } = await run(target.get(1), "config describe topic renamed");
  for (const value of ["5000", "7200000"]) expect(stdout).toContain(value);
  expect(stdout).not.toContain("weir.restore");
  using connection = await connectToLeader(target.get(1), "renamed");
  const batch = encodeBatch({ values: ["no duplicate"], ...SEQUENCED });
  expect(await produceBatch(connection, "renamed", 0, batch)).toEqual({ errorCode: 0, baseOffset: 5 });
  expect(await restore("--topic trimmed --as renamed")).toMatchObject(ending(2, "topic-already-exists"));
});

testWeir("only the groups that are asked for get their offsets", async () => {
  const listGroups = async () => (await run(target.get(1), "group list")).stdout.match(/audit|billing/g);
  expect(await restore("--topic trimmed --with-group nobody")).toMatchObject(ending(2, "no-offsets"));
  expect(await listGroups()).toBeNull();
  expect(await restore("--topic trimmed --with-group billing")).toMatchObject({ exitCode: 0 });
  expect(await listGroups()).toEqual(["billing"]);
  expect(await restore("--topic trimmed --all-groups --offsets-only --at 1")).toMatchObject({ exitCode: 0 });
  expect((await run(target.get(1), "group describe audit")).stdout).toMatch(/trimmed\s+0\s+5\s+5\s/);
});

testWeir("retention that would delete the records is lifted with a warning, unless it is given", async () => {
  expect(await restore("--topic runs --as old")).toMatchObject(ending(0, "weir config set topic old retention.ms=604800000"));
  expect((await run(target.get(1), "config describe topic old")).stdout).toMatch(/retention\.ms\W+-1/);
  const given = await restore("--topic runs --as given --set retention.ms=1000");
  expect(given).toMatchObject(ending(0, "warning: retention.ms=1000 deletes restored records"));
});

testWeir("mistakes are refused before a topic is created", async () => {
  for (const [words, cause] of [
    ["--topic absent", "has no topic absent"],
    ["--topic __consumer_offsets", "belongs to the whole cluster"],
    ["--topic runs --as _schemas", "belongs to the whole cluster"],
    ["--topic runs --as wrong --set weir.table=append", "after the restore"],
    ["--topic runs --as wrong --set retention.ms=soon", "retention.ms"],
    ["--topic runs --as wrong --force", "not for --topic"],
    ["--topic trimmed --all-groups --offsets-only", "give its number with --at"],
    ["--as wrong", "name it with --topic"],
  ] as const) {
    const { exitCode, stderr } = await restore(words);
    expect([words, exitCode > 0, stderr]).toEqual([words, true, expect.stringContaining(cause)]);
  }
  expect((await run(target.get(1), "topic list")).stdout).not.toContain("wrong");
  expect((await run(target.get(1), "topic create marked --config weir.restore=2")).stderr).toContain("Only `weir restore --topic` sets it");
});

testWeir("no client uses half a topic, and the command continues with its point after the broker was killed", async () => {
  const files = readdirSync(join(vault, "data"), { recursive: true, withFileTypes: true }).filter((each) => each.isFile());
  const path = files.map((each) => join(each.parentPath, each.name)).find((each) => readFileSync(each).includes(LAST_VALUE))!;
  const [whole, broken] = [readFileSync(path), readFileSync(path)];
  broken[broken.indexOf(LAST_VALUE)]! ^= 1;
  writeFileSync(path, broken);
  using own = new TemporaryFolder("topic-restore");
  const { weir: first, start } = await startRestartable({ folder: own.path }, async () => {});
  await using killed = first;
  for (const name of ["wide", "given-up", "linked"])
    expect(await restore(`--topic wide --as ${name}`, killed)).toMatchObject(ending(1, "backup-damaged"));
  writeFileSync(path, whole);
  await killed.kill();
  await using weir = await start();
  using connection = await KafkaConnection.open(weir.kafkaPort);
  expect((await readMetadata(connection, ["wide"])).topics[0]!.partitions.map(({ leaderId }) => leaderId)).toEqual([-1, -1, -1, -1]);
  expect((await produceValues(connection, "wide", 0, ["early"])).errorCode).toBe(ErrorCodes.POLICY_VIOLATION);
  expect((await listOffset(connection, "wide", 0, -1n)).errorCode).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  for (const line of ["config set topic wide retention.ms=99999999", "topic add-partitions wide --total 5"])
    expect((await run(weir, line)).stderr).toContain("is being restored");
  expect(await run(weir, "config describe topic wide")).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("weir.restore") });
  expect(await run(weir, "topic list")).toMatchObject({ exitCode: 0 });
  expect(await run(weir, "topic describe wide")).toMatchObject(ending(0, "is being restored"));
  expect(await restore("--topic runs --as wide", weir)).toMatchObject(ending(2, "restore-unfinished"));
  expect(await run(weir, "topic delete given-up")).toMatchObject({ exitCode: 0 });
  expect((await run(weir, "topic undelete given-up")).exitCode).not.toBe(0);
  const fetched = await connection.request(fetchApi, 12, fetchRequest("wide", 0, 0));
  expect(fetched.responses[0]!.partitions[0]!.errorCode).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);

  // A link waits for the whole topic, which has another id.
  const untilStatus = (words: RegExp) =>
    askUntil(
      () => run(target.get(1), "link status half"),
      ({ stdout, stderr }) => words.test(stdout + stderr),
      60_000,
    );
  await run(target.get(1), `link create half --from ${weir.bootstrap} --topic linked --acls none`);
  await untilStatus(/is restoring the topic/);
  expect(await restore("--topic wide --as linked", weir)).toMatchObject({ exitCode: 0 });
  await untilStatus(/linked\s.*following/);
  expect(await readLog(target.get(1), "linked")).toEqual(await readLog(original, "wide"));

  await backUp();
  expect(await restore("--topic wide", weir)).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("from point 1 ") });
  expect(await restore("--topic wide")).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("from point 2 ") });
  for (const partition of [0, 1, 2, 3]) {
    const expected = await readLog(original, "wide", partition);
    for (const broker of [weir, target.get(1)]) expect(await readLog(broker, "wide", partition)).toEqual(expected);
  }
  await weir.stop();
  await mustRunTool([weirExecutable, "audit", "--override", `object.store=file:${own.path}/store`]);
});
