/** Records over HTTP at three brokers, compared with KafkaJS. */
import { afterAll, beforeAll, expect } from "bun:test";
import { CompressionCodecs, CompressionTypes, Kafka, type KafkaMessage, logLevel, Partitioners } from "kafkajs";
// @ts-expect-error: the package brings no types
import snappyCodec from "kafkajs-snappy";
// @ts-expect-error: the package brings no types
import lz4 from "lz4js";
import { Codec } from "../../../../src/protocol/compression.ts";
import { buildBatch } from "../../../../src/protocol/records.ts";
import { HttpRecords, readAllPages, valuesOf } from "../../../support/http-records.ts";
import type { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, deleteRecordsRaw, deleteTopicRaw, produceBatch } from "../../../support/raw-client.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { tableCrc32c } from "../../../unit/support/table-crc32c.ts";
import { ZonedBrokers } from "../../support/zoned-brokers.ts";

type Encoder = { readonly buffer: Buffer };
CompressionCodecs[CompressionTypes.Snappy] = snappyCodec;
CompressionCodecs[CompressionTypes.LZ4] = () => ({ compress: async ({ buffer }: Encoder) => Buffer.from(lz4.compress(buffer)) });
CompressionCodecs[CompressionTypes.ZSTD] = () => ({ compress: ({ buffer }: Encoder) => Bun.zstdCompress(buffer) });

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const count = (length: number) => Array.from({ length }, (_, index) => index);
let cluster: ZonedBrokers;
let admin: KafkaConnection;
let brokers: HttpRecords[];
let http: HttpRecords;
let kafka: Kafka;

beforeAll(async () => {
  if (!hasWeir) return;
  const settings = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  cluster = await ZonedBrokers.start(["a", "a", "a"], { settings });
  admin = await cluster.connect(1);
  brokers = [1, 2, 3].map((nodeId) => new HttpRecords(cluster.get(nodeId)));
  http = brokers[0]!;
  kafka = new Kafka({ brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20, retries: 10 } });
}, 300_000);
afterAll(() => cluster?.[Symbol.asyncDispose]());

check("KafkaJS reads the bytes that were posted, and puts keys into the same partitions", async () => {
  await cluster.createTopic("in", [1, 2, 3]);
  const json = '{"id": 9007199254740993,"x":1.0, "s":"}\\",:"}';
  const answers = [
    await http.post("in", json, "key=k%C3%A4&header=a:1:2&header=a:3", { "content-type": "application/json", "weir-header-b": "4" }),
    await http.post("in", Uint8Array.of(255, 0), "", { "weir-key": Buffer.from("kä").toString("latin1") }),
    await http.post("in", "", "key=k%C3%A4&tombstone=true"),
    await http.postLines(
      "in",
      [`{"value": ${json} ,"timestamp":5}`, { valueBase64: "/wA=", headers: [{ key: "n" }] }],
      "key=k%C3%A4&allow=beyond-retention",
    ),
    await http.post("in", '[{"value":1e400}, {"value":"text"}]', "key=k%C3%A4", { "content-type": "application/vnd.weir.records+json" }),
  ];
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
  for (const query of ["key=%FF%00", "header=a:%E4"]) expect((await http.post("in", "x", query)).status).toBe(400);
  const messages: KafkaMessage[] = [];
  const all = Promise.withResolvers<void>();
  const consumer = kafka.consumer({ groupId: "in", maxWaitTimeInMs: 20 });
  await consumer.subscribe({ topic: "in", fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void (messages.push(message) === 7 && all.resolve()) });
  await all.promise;
  await consumer.disconnect();
  const values = [json, "\xff\0", undefined, json, "\xff\0", "1e400", "text"];
  expect(messages.map(({ value }) => value?.toString("latin1"))).toEqual(values);
  expect(messages.map(({ key }) => `${key}`)).toEqual(values.map(() => "kä"));
  expect(messages[0]?.headers).toEqual({ a: [Buffer.from("1:2"), Buffer.from("3")], b: Buffer.from("4") });
  expect(messages[3]?.timestamp).toBe("5");

  const keyed = count(30).map((index) => ({ key: `key-${index}`, value: "" }));
  const partitionMetadata = count(3).map((partitionId) => ({ partitionId, leader: 1, partitionErrorCode: 0, replicas: [], isr: [] }));
  const expected = keyed.map((message) => Partitioners.DefaultPartitioner()({ topic: "in", partitionMetadata, message }));
  expect((await http.postLines("in", keyed)).records.map(({ partition }) => partition)).toEqual(expected);
});

check("HTTP reads all codecs and headers of KafkaJS, and hides aborted and open transactions", async () => {
  await createTopicRaw(admin, "out");
  const producer = kafka.producer({ transactionalId: "out", createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const send = async (value: string, compression = CompressionTypes.None) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "out", compression, messages: [{ value, headers: { h: Buffer.of(255) } }] });
    return transaction;
  };
  await (await send("aborted")).abort();
  for (const codec of count(5)) await (await send(`codec ${codec}`, codec)).commit();
  await (await send("aborted")).abort();
  await send("open");
  await producer.disconnect();
  const committed = count(5).map((codec) => `codec ${codec}`);
  const page = await http.read("out");
  expect(valuesOf(page)).toEqual(committed);
  expect(page.records[0]?.headers).toEqual([{ key: "h", value: { encoding: "base64", data: "/w==", bytes: 1, isCut: false } }]);
  expect((await readAllPages(brokers, "out", "order=newest&limit=2")).flatMap(valuesOf)).toEqual(committed.toReversed());
  expect(valuesOf(await http.read("out", "isolation=read_uncommitted"))).toEqual(["aborted", ...committed, "aborted", "open"]);
  expect((await http.fetch("/topics/out/records/0/0/value")).status).toBe(404);
});

check("a cursor that each broker continues in turn loses and repeats nothing, in both directions and with any budget", async () => {
  await cluster.createTopic("turns", [1, 2, 3, 1]);
  const records = count(240).map((n) => ({ key: `${n}`, value: `${n}`.padEnd(n % 7 === 0 ? 30_000 : 9), timestamp: 1000 + n }));
  for (const part of count(12))
    await brokers[part % 3]!.postLines("turns", records.slice(20 * part, 20 * part + 20), "allow=beyond-retention");
  const read = async (query: string) =>
    (await readAllPages(brokers, "turns", query)).flatMap((page) => page.records.map(({ key }) => Number(key?.data)));
  expect(await read("limit=37")).toEqual(count(240));
  expect(await read("limit=37&order=newest")).toEqual(count(240).reverse());
  for (const order of ["oldest", "newest"])
    expect((await read(`order=${order}&scanBytes=1`)).sort((left, right) => left - right)).toEqual(count(240));
  expect(await read("last=5")).toEqual([235, 236, 237, 238, 239]);
  expect(await read("time=1237")).toEqual([237, 238, 239]);
  expect(await read("time=1003&order=newest")).toEqual([2, 1, 0]);
  expect(await read("time=9999")).toEqual([]);
  expect(await read("filter=^23.$&filterType=regex&filterIn=key&limit=3&scanMs=10000")).toEqual(count(240).slice(230));
  expect((await http.read("turns", "partitions=2&offset=3&limit=1")).records).toMatchObject([{ partition: 2, offset: "3" }]);
  const miss = await http.read("turns", "filter=absent&scanBytes=100000");
  expect([miss.records.length, miss.scanned.records + Number(miss.remaining), miss.remaining === "0"]).toEqual([0, 240, false]);
});

check("a wait ends with a record at any broker, and a stream goes on at another broker by Last-Event-ID", async () => {
  await cluster.createTopic("live", [1, 2, 3]);
  const stream = http.stream("live", "from=end");
  const { id } = (await stream.next()).value!;
  const waiting = http.read("live", `cursor=${id}&waitMs=30000`);
  await http.post("live", "one", "partition=2");
  expect(valuesOf(await waiting)).toEqual(["one"]);
  const event = (await stream.next()).value!;
  expect(valuesOf(event.data)).toEqual(["one"]);
  await stream.return();
  await http.postLines("live", [{ value: "two" }, { value: "three" }], "partition=1");
  const resumed = brokers[1]!.stream("live", "from=end", { "last-event-id": event.id! });
  expect(valuesOf((await resumed.next()).value!.data)).toEqual(["two", "three"]);
  await resumed.return();
  const { skipped } = await http.read("live", `cursor=${event.id}&maxLag=1`);
  expect(skipped).toEqual([{ partition: 1, start: "0", end: "1", reason: "behind" }]);
});

check("a cursor of deleted records or of an earlier topic gets 410 with the present range", async () => {
  await createTopicRaw(admin, "gone");
  await http.postLines("gone", [{ value: 1 }, { value: 2 }, { value: 3 }]);
  const { cursor } = await http.read("gone", "limit=1");
  for (const nodeId of [1, 2, 3]) {
    using connection = await cluster.connect(nodeId);
    await deleteRecordsRaw(connection, "gone", 2);
  }
  const ranges = [{ partition: 0, start: "2", end: "3" }];
  expect(await http.read("gone", `cursor=${cursor}`)).toMatchObject({ status: 410, code: "cursor-out-of-range", ranges });
  await deleteTopicRaw(admin, "gone");
  await createTopicRaw(admin, "gone");
  expect(await http.read("gone", `cursor=${cursor}`)).toMatchObject({ status: 410, code: "cursor-of-other-topic" });
});

check("an answer names the records that were not stored, and a retry with a producer id stores nothing twice", async () => {
  await createTopicRaw(admin, "part", { partitions: 2, configs: { "weir.schema.check": "refuse" } });
  const body = JSON.stringify({ schemaType: "JSON", schema: '{"type":"number"}' });
  await fetch(new URL("/registry/subjects/part-value/versions", http.url), { method: "POST", body });
  // Each long value takes a batch of its own, and only the broker checks raw bytes against the schema.
  const long = ["7", "x", "8"].map((value) => ({ value: value.padEnd(300_000) }));
  const answer = await http.postLines("part", [...long, { value: "9", partition: 1 }], "partition=0&schema=false");
  expect([answer.status, ...answer.records.map(({ code, status }) => code ?? status)]).toEqual([
    400,
    "stored",
    "invalid-record",
    "not-sent",
    "stored",
  ]);
  const { producerId } = (await (await http.fetch("/producers", {}, { method: "POST" })).json()) as { producerId: string };
  const send = (broker: HttpRecords, sequence: number, query = "partition=0") =>
    broker.post("part", `${sequence}`, query, { "weir-producer-id": producerId, "weir-sequence": `${sequence}` });
  for (const broker of brokers) expect((await send(broker, 0)).records).toEqual([{ status: "stored", partition: 0, offset: "1" }]);
  expect([(await send(http, 5)).status, (await send(http, 1, "")).status, (await send(http, 1)).status]).toEqual([409, 400, 200]);
  expect(valuesOf(await http.read("part", "partitions=0")).map((value) => value?.trim())).toEqual(["7", "0", "1"]);
});

check("a large value is cut on request, is searched to its end, and downloads whole as an attachment", async () => {
  await createTopicRaw(admin, "large");
  const value = `<html>${"€".repeat(200_000)}Needle`;
  await http.post("large", value);
  const { records } = await http.read("large", "cut=true&filter=nEEDLE");
  expect(records[0]?.value).toEqual({ encoding: "text", data: value.slice(0, 21_849), bytes: 600_012, isCut: true });
  expect(await http.read("large", "filter=Needle&filterType=regex")).toMatchObject({ records: [], scanned: { partly: 1 } });
  const download = await http.fetch("/topics/large/records/0/0/value");
  expect(download.headers.get("content-disposition")).toStartWith("attachment");
  expect([download.headers.get("content-type"), await download.text()]).toEqual(["application/octet-stream", value]);
  expect((await http.fetch("/topics/large/records/0/0/key")).status).toBe(204);
});

check("a batch that expands too far or has countless headers is reported and passed over", async () => {
  await createTopicRaw(admin, "bomb");
  const codec = { id: Codec.zstd, compress: (payload: Uint8Array) => Bun.zstdCompressSync(payload, { level: 1 }) };
  const headers = count(10_001).map(() => ({ key: "", value: null }));
  for (const odd of [{ value: new Uint8Array(65 * 1024 * 1024) }, { value: null, headers }]) {
    const batch = buildBatch({ records: [{ timestamp: BigInt(Date.now()), key: null, ...odd }], codec }, tableCrc32c);
    const codes = [];
    for (const nodeId of [1, 2, 3]) {
      using connection = await cluster.connect(nodeId);
      codes.push((await produceBatch(connection, "bomb", 0, batch)).errorCode);
    }
    expect(codes).toContain(0);
  }
  await http.post("bomb", "after");
  const pages = await readAllPages(brokers, "bomb", "");
  expect(pages.flatMap(valuesOf)).toEqual(["after"]);
  expect(pages.flatMap(({ skipped }) => skipped.map(({ start, reason }) => `${start} ${reason}`))).toEqual([
    "0 unreadable",
    "1 unreadable",
  ]);
});

check("bad input is refused with its cause, and stores nothing", async () => {
  await createTopicRaw(admin, "bad");
  for (const line of ["{", "[]", "{}", '{"value":1,"vaule":2}', '{"value":"\\ud800"}', '{"value":1,"valueBase64":""}'])
    expect(await http.postLines("bad", [{ value: "fine" }, line])).toMatchObject({
      status: 400,
      message: expect.stringContaining("record 2"),
    });
  const queries = ["cursor=AQ", "cursor=AQFh_____________w", "filter=(&filterType=regex", "from=end&time=1", "partitions=1", "offset=x"];
  const codes = await Promise.all(queries.map(async (query) => (await http.read("bad", query)).code));
  expect(codes).toEqual([
    "invalid-cursor",
    "invalid-cursor",
    "invalid-filter",
    "invalid-start",
    "unknown-topic-or-partition",
    "invalid-request",
  ]);
  expect([(await http.post("absent", "x")).status, (await http.read("bad")).records]).toEqual([404, []]);
});

check("a producer and a reader that go from broker to broker lose and repeat nothing when the owner is killed", async () => {
  await cluster.createTopic("killed", [3]);
  const { producerId } = (await (await http.fetch("/producers", {}, { method: "POST" })).json()) as { producerId: string };
  let turn = 0;
  const insist = async <Answer extends { status: number }>(ask: (broker: HttpRecords) => Promise<Answer>): Promise<Answer> => {
    for (;;) {
      const answer = await ask(brokers[turn++ % 3]!).catch(() => undefined);
      if (answer === undefined || answer.status === 503) continue;
      expect(answer).toMatchObject({ status: 200 });
      return answer;
    }
  };
  const read: unknown[] = [];
  let { cursor } = await http.read("killed");
  for (const sequence of count(10)) {
    const headers = { "weir-producer-id": producerId, "weir-sequence": `${sequence}` };
    const send = () => insist((broker) => broker.post("killed", `${sequence}`, "", headers));
    await Promise.all([send(), sequence === 5 && cluster.get(3).kill()]);
    await send();
    const page = await insist((broker) => broker.read("killed", `cursor=${cursor}`));
    read.push(...valuesOf(page));
    cursor = page.cursor;
  }
  expect(read).toEqual(count(10).map(String));
});
