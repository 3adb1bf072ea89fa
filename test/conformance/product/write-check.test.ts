/** The check that the commands and the HTTP API make before they store a record. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { crc32 } from "node:zlib";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { HttpRecords, valuesOf } from "../../support/http-records.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, 300_000);
const cleanup = new AsyncDisposableStack();
let folder: string;
let weir: WeirProcess;
let http: HttpRecords;

beforeAll(async () => {
  if (!hasWeir) return;
  folder = cleanup.use(new TemporaryFolder("write-check")).path;
  weir = cleanup.use(await WeirProcess.start({ folder, settings: { "transaction.state.log.num.partitions": "1" } }));
  http = new HttpRecords(weir);
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const toLines = (records: readonly unknown[]) => records.map((record) => JSON.stringify(record)).join("\n");
const DONE = { exitCode: 0, stderr: "" };
const refused = (words: RegExp, exitCode = 2) => ({ exitCode, stderr: expect.stringMatching(words) });
const readAll = async (topic: string) => (await http.read(topic, "limit=1000")).records;

async function run(words: string, input: string | Blob = "") {
  const command = [weirExecutable, ...words.split(" "), "--bootstrap-server", weir.bootstrap];
  // A Buffer would arrive as a file.
  const child = Bun.spawn(command, { stdin: typeof input === "string" ? "pipe" : input, stderr: "pipe" });
  if (typeof input === "string" && typeof child.stdin === "object") {
    child.stdin.write(input);
    await child.stdin.end();
  }
  const [stdout, stderr, exitCode] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return { stdout, stderr, exitCode };
}

async function postJson(url: string, body: unknown): Promise<void> {
  const response = await fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  expect(response.ok, await response.text()).toBe(true);
}

const create = (name: string, partitions = 1, settings = {}) => postJson(`${http.url}/topics`, { name, partitions, settings });
const register = (subject: string, schema: unknown, schemaType = "AVRO") =>
  postJson(new URL(`/registry/subjects/${subject}/versions`, http.url).href, { schemaType, schema: JSON.stringify(schema) });
const avroRecord = (...more: object[]) => ({ type: "record", name: "R", fields: [{ name: "id", type: "int" }, ...more] });

/** As librdkafka places them. */
const byCrc = (count: number, length = 60) =>
  Array.from({ length }, (_, index) => `user-${index}`).map((key) => ({ key, value: "old", partition: crc32(key) % count }));
const listStrays = async (topic: string, count: number) =>
  (await readAll(topic)).filter(({ key, partition }) => crc32(key!.data) % count !== partition).map(({ key }) => key!.data);

check("a key reaches the partition that it has, even among few keys, and a topic with strays needs a partitioner", async () => {
  await create("profiles", 6, { "cleanup.policy": "compact" });
  await http.postLines("profiles", byCrc(6, 3));
  await http.post("profiles", "", "key=user-0&tombstone=true");
  expect(await run("produce profiles --key-separator :", "user-1:new\nuser-2:new")).toMatchObject(DONE);
  expect(await listStrays("profiles", 6)).toEqual([]);
  await create("mixed", 6, { "cleanup.policy": "compact" });
  await http.postLines("mixed", [...byCrc(6), { key: "user-8", value: "v", partition: (crc32("user-8") + 1) % 6 }]);
  expect(await run("produce mixed --tombstone", "user-8")).toMatchObject(refused(/no record was stored.*--partitioner/s));
  expect(await http.post("mixed", "v", "key=user-8")).toMatchObject({ status: 400, code: "key-placement" });
  expect((await http.post("mixed", "v", "key=user-8&partitioner=crc32")).status).toBe(200);
  expect(await readAll("mixed")).toHaveLength(62);
});

check("an existing key keeps its bytes after a new version of its schema", async () => {
  await create("accounts", 6);
  await register("accounts-key", avroRecord());
  await http.post("accounts", "first", 'key={"id":7}&keySubject=accounts-key');
  await register("accounts-key", avroRecord({ name: "region", type: "string", default: "" }));
  await http.post("accounts", "named", 'key={"id":7}&keySubject=accounts-key');
  await http.post("accounts", "default", 'key={"id":7}');
  expect(await run("produce accounts --key-separator :", '{"id":7}:piped')).toMatchObject(DONE);
  const records = await readAll("accounts");
  expect(records.map(({ key, partition }) => ({ key, partition }))).toEqual(
    Array(4).fill({ key: records[0]!.key, partition: records[0]!.partition }),
  );
  await http.post("accounts", "meant", 'key={"id":8}&keySubject=accounts-key&keyVersion=2');
  expect(await run("produce accounts --tombstone", '{"id":7}')).toMatchObject(refused(/the schemas \d+ and \d+.*--key-schema/s));
});

check("JSON is encoded by the topic's schema, unless raw bytes are meant or are the topic's format", async () => {
  await Promise.all([create("orders"), create("copies"), create("hooks")]);
  await http.post("hooks", '{"id":1}');
  await Promise.all([register("orders-value", avroRecord()), register("copies-value", avroRecord()), register("orders-key", "string")]);
  await register("hooks-value", { type: "object" }, "JSON");
  expect(await run("produce orders --key-separator :", 'k:{"id":1}')).toMatchObject(DONE);
  await http.post("orders", '{"id":2}', "key=k");
  await http.postLines("orders", [{ key: "k", value: { id: 3 } }]);
  const { records } = await http.read("orders", "decode=true");
  expect(records.map(({ decodedKey, decodedValue }) => `${decodedKey?.json} ${decodedValue?.json}`)).toEqual(
    [1, 2, 3].map((id) => `"k" {"id":${id}}`),
  );
  expect(await run("produce orders", "plain")).toMatchObject(refused(/does not fit schema.*--no-schema/s, 1));
  expect(await http.post("orders", "plain")).toMatchObject({ status: 400, code: "schema-mismatch" });
  expect((await http.post("orders", "plain", "schema=false")).status).toBe(200);
  const exported = (await (await http.fetch("/topics/orders/export")).text()).split("\n").slice(0, 3);
  await http.postLines("copies", exported);
  expect(valuesOf(await http.read("copies"))).toEqual(records.map(({ value }) => value?.data));
  await http.post("hooks", '{"id":2}');
  await Promise.all([create("hooks-copy"), register("hooks-copy-value", { type: "object" }, "JSON")]);
  expect(await run("produce hooks-copy --format json", await (await http.fetch("/topics/hooks/export")).text())).toMatchObject(DONE);
  expect(valuesOf(await http.read("hooks-copy"))).toEqual(['{"id":1}', '{"id":2}']);
});

check("an import stores nothing if it splits keys, has seconds, or is older than the retention", async () => {
  await create("restored", 4);
  const stamped = (timestamp: number) => byCrc(3).map((record) => ({ ...record, timestamp }));
  const [inSeconds, old] = [stamped(Math.floor(Date.now() / 1000)), stamped(Date.now() - 8 * 86_400_000)];
  for (const [records, code] of [
    [inSeconds, "timestamp-unit"],
    [old, "beyond-retention"],
    [byCrc(3), "keys-split"],
  ] as const) {
    expect(await http.postLines("restored", records)).toMatchObject({
      status: 400,
      code,
      remedy: expect.stringContaining(`allow=${code}`),
    });
    expect(await run("produce restored --format json", toLines(records))).toMatchObject(refused(new RegExp(`--allow ${code}`)));
  }
  expect(await readAll("restored")).toEqual([]);
  // Without their partitions, the keys follow the partitioner of their source.
  expect(await run("produce restored --format json --no-keep-partitions --allow beyond-retention", toLines(old))).toMatchObject(DONE);
  expect([(await readAll("restored")).length, await listStrays("restored", 4)]).toEqual([60, []]);
  await create("ring", 1, { "retention.bytes": "1000" });
  const exported = [0, 1].map((offset) => ({ partition: 0, offset, value: "v".repeat(600) }));
  expect(await http.postLines("ring", exported)).toMatchObject({ status: 400, code: "beyond-retention" });
  await create("of-java", 4);
  await http.postLines("of-java", byCrc(4), "keepPartitions=false&partitioner=murmur2");
  expect(await http.postLines("of-java", byCrc(4))).toMatchObject({ status: 400, code: "other-partitioner" });
});

check("a record is refused if retention would delete it before its delayed delivery", async () => {
  await Promise.all([create("jobs", 1, { "retention.ms": "3600000" }), create("reminders", 1, { "retention.ms": "-1" })]);
  expect(await run("produce jobs --delay-ms 2h", "lost\n")).toMatchObject(refused(/before it is due.*--allow delay-too-long/s));
  const dueIn = (minutes: number) => [{ key: "weir.deliver-at", value: `${Date.now() + minutes * 60_000}` }];
  const aged = { value: "aged", headers: dueIn(40), timestamp: Date.now() - 30 * 60_000 };
  for (const record of [{ value: "lost", headers: dueIn(120) }, aged])
    expect(await http.postLines("jobs", [{ value: "first" }, record])).toMatchObject({ status: 400, code: "delay-too-long" });
  await http.postLines("jobs", [{ value: "soon", headers: dueIn(40) }]);
  await http.postLines("jobs", [{ value: "meant", headers: dueIn(120) }], "allow=delay-too-long");
  await http.postLines("reminders", [{ value: "kept", headers: dueIn(1e6) }]);
  expect([valuesOf(await http.read("jobs")), valuesOf(await http.read("reminders"))]).toEqual([["soon", "meant"], ["kept"]]);
});

check("an import names a line that the topic would reject, and stores nothing", async () => {
  await create("strict", 2, { "cleanup.policy": "compact", "max.message.bytes": "2000" });
  const good = Array.from({ length: 600 }, (_, index) => ({ key: `k${index}`, value: "v" }));
  for (const [bad, status, words] of [
    [{ value: "v" }, 400, "has no key"],
    [{ key: "k", value: "v".repeat(2000) }, 413, "max.message.bytes"],
    [{ key: "k", value: "v", timestamp: Date.now() + 86_400_000 }, 400, "message.timestamp.after.max.ms"],
  ] as const) {
    const message = expect.stringMatching(`^line 601: .*${words}`);
    expect(await http.postLines("strict", [...good, bad], "firstLine=1&dryRun=true")).toMatchObject({ status, message });
    await Bun.write(`${folder}/bad.ndjson`, toLines([...good, bad]));
    expect((await run("produce strict --format json", Bun.file(`${folder}/bad.ndjson`))).stderr).toMatch(`line 601: the `);
  }
  expect(await readAll("strict")).toEqual([]);
  await create("checked", 1, { "weir.schema.check": "refuse" });
  await register("checked-value", { type: "object", required: ["id"] }, "JSON");
  await http.post("checked", '{"id":1}');
  expect(valuesOf(await http.read("checked"))).toEqual(['{"id":1}']);
  const mismatch = await http.postLines("checked", [{ value: { id: 2 } }, { value: {} }], "dryRun=true");
  expect(mismatch).toMatchObject({ status: 400, message: expect.stringMatching(/^record 2: the value does not fit/) });
  const compressible = toLines([{ key: "k", value: "v".repeat(20_000) }]);
  expect(await run("produce strict --format json --compression gzip", compressible)).toMatchObject(DONE);
});

check("indented JSON is a record for each object, and an array needs --split", async () => {
  await create("documents");
  const document = JSON.stringify({ id: 1, customer: { city: "}" } }, null, 2);
  expect(await run("produce documents", `${document}\n${document}\n`)).toMatchObject(DONE);
  const array = '\uFEFF[\n {"id": 9007199254740993},\n "a,]"\n]\n';
  expect(await run("produce documents", array)).toMatchObject(refused(/--split array/));
  await run("produce documents --split array", array);
  await run("produce documents --split none", "a\nb\n");
  await run("produce documents --split array --format json", '[{"key": "k",\n "value": "v"}]');
  expect(await run("produce documents --split array", "[1, {2]")).toMatchObject(refused(/item 2/));
  expect(valuesOf(await http.read("documents"))).toEqual([document, document, '{"id": 9007199254740993}', '"a,]"', "a\nb\n", "v"]);
});

check("a body with several records is read as such, or is refused", async () => {
  await create("events");
  const post = (body: string, type: string, query = "") => http.post("events", body, query, { "content-type": type });
  const [lines, envelope] = ['{"value":1}\n{"value":2}\n', '{"records":[{"value":1},{"value":2}]}'];
  expect(await post(envelope, "application/vnd.kafka.json.v2+json")).toMatchObject({ status: 415, code: "unsupported-content-type" });
  for (const body of [lines, envelope])
    expect(await post(body, "application/json")).toMatchObject({ status: 400, code: "several-records" });
  await post(lines, "application/ndjson");
  await post(envelope, "application/json", "allow=several-records");
  expect(valuesOf(await http.read("events"))).toEqual(["1", "2", envelope]);
});

check("an export has no aborted record", async () => {
  await create("paid");
  const kafka = new Kafka({ brokers: [weir.bootstrap], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20, retries: 10 } });
  const producer = kafka.producer({ transactionalId: "paid", createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  // The last transaction begins only after the markers of the others are written.
  for (const end of ["abort", "commit", "abort"] as const) {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "paid", messages: [{ value: end }] });
    await transaction[end]();
  }
  await producer.disconnect();
  const { stdout } = await run("consume paid --from beginning --until-end --format json");
  expect(stdout.match(/(?<="value":")\w+/g)).toEqual(["commit"]);
});
