/** Searches of the HTTP API, through records that kafkajs has written. */
import { afterAll, beforeAll, expect } from "bun:test";
import { Kafka, logLevel, type Message, Partitioners } from "kafkajs";
import { HttpRecords, readAllPages, valuesOf } from "../../../support/http-records.ts";
import { mustAskRest, registryOf } from "../../../support/registry-rig.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const check = testIf(hasWeir, weirMissing);
const cleanup = new AsyncDisposableStack();
const count = (length: number) => Array.from({ length }, (_, index) => index);
let weir: WeirProcess;
let http: HttpRecords;
let kafka: Kafka;
let admin: ReturnType<Kafka["admin"]>;
let producer: ReturnType<Kafka["producer"]>;

beforeAll(async () => {
  if (!hasWeir) return;
  const folder = cleanup.use(new TemporaryFolder("search")).path;
  weir = cleanup.use(await WeirProcess.start({ folder, settings: { wal: `file:${folder}/wal?size=64MiB` } }));
  http = new HttpRecords(weir);
  kafka = new Kafka({ brokers: [weir.bootstrap], logLevel: logLevel.NOTHING });
  [admin, producer] = [kafka.admin(), kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })];
  await producer.connect();
  cleanup.defer(async () => void (await Promise.all([admin.disconnect(), producer.disconnect()])));
}, 300_000);
afterAll(() => cleanup.disposeAsync());

async function fill(topic: string, numPartitions: number, messages: Message[]): Promise<void> {
  await admin.createTopics({ topics: [{ topic, numPartitions }] });
  if (messages.length > 0) await producer.send({ topic, messages });
}

const findAll = async (topic: string, query: string) => (await readAllPages([http], topic, query)).flatMap(valuesOf);

check("a key is searched in its partition, and in all of them on request or after partitions were added", async () => {
  const messages = count(3000).map((index) => ({ key: `order-${index}`, value: `${index}` }));
  await fill("orders", 4, messages);
  const query = "filterType=key&filter=order-123";
  const page = await http.read("orders", query);
  const { partition } = page.records[0]!;
  expect(page).toMatchObject({ keySearch: { partitioner: "murmur2", partitions: [partition] }, remaining: "0" });
  expect(valuesOf(page)).toEqual(["123"]);
  expect(page.scanned.records).toBeLessThan(1000);
  expect(await http.read("orders", `${query}&allPartitions=true`)).toMatchObject({ scanned: { records: 3000 } });

  await admin.createPartitions({ topicPartitions: [{ topic: "orders", count: 8 }] });
  await http.postLines("orders", messages.slice(0, 1000));
  expect((await http.read("orders", query)).keySearch).toEqual({ whyAll: "other-placement" });
  expect(await findAll("orders", query)).toEqual(["123", "123"]);
});

check("integer keys are found in their partition, and headers by name", async () => {
  const int64 = (value: number) => Buffer.from(value.toString(16).padStart(16, "0"), "hex");
  await fill(
    "numbers",
    5,
    count(200).map((index) => ({ key: int64(index), value: `${index}`, headers: { try: int64(index % 100) } })),
  );
  const page = await http.read("numbers", "filterType=key&filter=42&decode=true");
  expect([valuesOf(page), page.keySearch?.partitions]).toEqual([["42"], [page.records[0]!.partition]]);
  expect(await findAll("numbers", "filterType=key&filter=42&filterDecoder=text")).toEqual([]);
  expect((await findAll("numbers", "filterType=header&filterName=try&filter=42")).sort()).toEqual(["142", "42"]);
  for (const query of [
    "filterType=field&filter=1",
    "filterName=a&filter=1",
    "filterType=key&filter=1&filterIn=value",
    "filterType=key&filter=x&filterDecoder=uuid",
  ])
    expect(await http.read("numbers", query)).toMatchObject({ status: 400, code: "invalid-filter" });
});

check("among records with and without a schema, small pages in both directions lose and repeat no match", async () => {
  const schema = JSON.stringify({ type: "record", name: "R", fields: [{ name: "n", type: "int" }] });
  const { id } = await mustAskRest(registryOf(weir), "POST /subjects/mixed-value/versions", { schema });
  const avro = (n: number) => Buffer.from([0, 0, 0, 0, id, 2 * n]);
  await fill("mixed", 1, []);
  const messages = count(1300).map((index) => ({ key: `${index}`, value: index % 7 < 3 ? avro(index % 50) : `{"n": ${index % 50}}` }));
  for (let at = 0; at < messages.length; at += 130) await producer.send({ topic: "mixed", messages: messages.slice(at, at + 130) });
  const wanted = count(26).map((index) => `${50 * index + 9}`);
  for (const order of ["oldest", "newest"]) {
    const pages = await readAllPages([http], "mixed", `filterType=field&filterName=n&filter=9&decode=true&limit=4&order=${order}`);
    expect(pages.flatMap(({ records }) => records.map(({ key }) => key?.data))).toEqual(order === "oldest" ? wanted : wanted.toReversed());
  }

  await fill(
    "keyed",
    3,
    count(50).map((index) => ({ key: avro(index), value: `${index}` })),
  );
  const page = await http.read("keyed", `filterType=key&decode=true&filter=${encodeURIComponent('{"n": 7}')}`);
  expect([valuesOf(page), page.keySearch]).toEqual([["7"], { whyAll: "schema" }]);
  const named = { key: avro(60).subarray(5), value: "by header", headers: { __key_schema_id: avro(0).subarray(0, 5) }, partition: 0 };
  await producer.send({ topic: "keyed", messages: [named, { key: "plain", value: "other", partition: 0 }] });
  expect(await findAll("keyed", `filterType=key&decode=true&filter=${encodeURIComponent('{"n": 60}')}`)).toEqual(["by header"]);
});

check("a page names the offsets behind an open transaction", async () => {
  await fill("held", 2, [{ value: "before", partition: 1 }]);
  const writer = kafka.producer({ transactionalId: "checkout", createPartitioner: Partitioners.DefaultPartitioner });
  await writer.connect();
  cleanup.defer(() => writer.disconnect());
  const transaction = await writer.transaction();
  await transaction.send({ topic: "held", messages: count(3).map(() => ({ value: "open", partition: 1 })) });
  expect(await http.read("held")).toMatchObject({ records: [{ offset: "0" }], uncommitted: [{ partition: 1, start: "1", end: "4" }] });
  const all = await http.read("held", "isolation=read_uncommitted");
  expect([all.records.length, all.uncommitted]).toEqual([4, []]);
});

check("a search counts the records whose schema is unknown, and no numbers that begin like an id", async () => {
  const time = Buffer.from("0000019a00000001", "hex");
  await fill("orphans", 1, [{ value: Buffer.from("\0\0\0\x7f\x7f\x0aBasel") }, { key: time, value: time }, { value: "{}" }]);
  const { scanned } = await http.read("orphans", "filterType=field&filterName=city&filter=Basel&decode=true");
  expect(scanned).toMatchObject({ records: 3, undecodable: 1 });
});

check("an empty key is searched, and does not stand for all records", async () => {
  await fill("blank", 1, [{ key: "", value: "empty" }, { key: "k", value: "other" }, { value: "none" }]);
  expect(await findAll("blank", "filterType=key&filter=")).toEqual(["empty"]);
  expect(await http.read("blank", "filterType=key")).toMatchObject({ status: 400, code: "invalid-filter" });
});

check("a search backwards fetches 16 partitions at a time, and still finds each record once, newest first", async () => {
  const messages = count(400).map((index) => ({ partition: index % 40, timestamp: `${1.7e12 + index}`, value: `${index}`.padEnd(2000) }));
  await fill("wide", 40, messages);
  const countFetches = async () => Number(/^weir_requests_total\{[^}]*"Fetch"[^}]*\} (\d+)/m.exec(await weir.metrics())?.[1] ?? 0);
  const before = await countFetches();
  expect(await http.read("wide", "order=newest&filter=absent&scanMs=10000")).toMatchObject({ remaining: "0", scanned: { records: 400 } });
  expect(await countFetches()).toBe(before + 3);
  const found = await findAll("wide", "order=newest&filter=7&filterIn=value&limit=20&scanMs=10000");
  expect(found.map(Number)).toEqual(
    count(400)
      .filter((index) => `${index}`.includes("7"))
      .reverse(),
  );
});
