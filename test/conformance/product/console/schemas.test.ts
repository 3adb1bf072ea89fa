/** Subjects in the HTTP API, and records that it encodes and decodes by their schemas. */
import { afterAll, beforeAll, expect } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import type { TopicRecord } from "../../../../src/console/api/records/record-schemas.ts";
import type { RecordExample, SchemaDiff, SubjectDetail, SubjectList } from "../../../../src/console/api/schemas/subject-schemas.ts";
import { HttpRecords, readAllPages } from "../../../support/http-records.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const order = (...more: object[]) => ({ type: "record", name: "Order", fields: [{ name: "id", type: "long" }, ...more] });
const ODD = "a/b %2F?#ü";
let broker: SecuredBroker;
let http: HttpRecords;

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start(["reader"], { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1" });
  http = new HttpRecords(broker.weir, basicLogin(ROOT));
  for (const name of ["orders", "many", "open"]) await broker.must("POST", "/topics", { name, partitions: 1 });
  await broker.register("orders-value", order());
  await broker.register("orders-value", order({ name: "note", type: "string", default: "" }));
  await broker.register("orders-key", "string");
  await broker.register(ODD, "int");
  const scope = [
    { resource: "TOPIC", name: "open" },
    { resource: "GROUP", name: "any" },
  ];
  await broker.must("POST", "/access/roles/grant", { role: "consumer", principal: "User:reader", scope });
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

check("subjects are searched, paged, described and compared", async () => {
  const list = (query: string) => broker.must<SubjectList>("GET", `/subjects?${query}`);
  expect(await list("search=ORDERS&skip=1")).toMatchObject({
    total: 2,
    state: "writable",
    items: [{ subject: "orders-value", latest: { version: 2, id: 2, type: "AVRO" }, level: "BACKWARD" }],
  });
  expect([(await list("topic=orders")).total, (await list("topic=order")).total, (await list("deleted=true")).total]).toEqual([2, 0, 0]);
  const odd = await broker.must<SubjectDetail>("GET", `/subjects/${encodeURIComponent(ODD)}`);
  expect(odd).toMatchObject({ subject: ODD, topic: null, versions: [{ version: 1, isDeleted: false }], level: { isOwn: false } });
  const { lines } = await broker.must<SchemaDiff>("GET", "/subjects/orders-value/diff?from=1&to=2");
  expect(lines.filter(({ text }) => text.includes('"note"'))).toMatchObject([{ kind: "added" }]);
});

check("JSON is encoded by a subject, and decoded only on request", async () => {
  const line = '{"key": "k-1", "value": {"id": 9007199254740993}}';
  expect(
    (await http.postLines("orders", [line, { value: null }], "keySubject=orders-key&valueSubject=orders-value&valueVersion=1")).status,
  ).toBe(200);
  await http.postLines("orders", [{ keyBase64: "AAAAAAAAAAc=", valueBase64: "AAAAAGMC" }, { valueBase64: "AAAAAAH/" }]);
  const plain = await http.read("orders");
  expect(JSON.stringify(plain)).not.toContain("decoded");
  expect(plain.records[0]?.key?.data).toBe("\0\0\0\0\x03\x06k-1");
  const { records } = await http.read("orders", "decode=true");
  expect(records.map(({ decodedKey, decodedValue }) => [decodedKey?.json, decodedValue])).toEqual([
    ['"k-1"', { id: 1, type: "AVRO", json: '{"id":9007199254740993}', isCut: false }],
    [undefined, undefined],
    [undefined, { id: 99, problem: expect.stringContaining("not found"), isSchemaUnknown: true }],
    [undefined, { id: 1, problem: expect.stringContaining("schema 1") }],
  ]);
  expect(await broker.must<TopicRecord>("GET", "/topics/orders/records/0/0?decode=true")).toEqual(records[0]!);
  for await (const { data } of http.stream("orders", "decode=true")) {
    expect(data.records).toEqual(records);
    break;
  }
});

check("a record that does not fit its schema keeps all records of its request out", async () => {
  const refused = await http.postLines("open", [{ value: { id: 1 } }, { value: { id: "one" } }], "valueSubject=orders-value");
  expect(refused).toMatchObject({ status: 400, code: "invalid-record", message: expect.stringContaining("value of record 2") });
  expect((await http.post("open", "1", "valueSubject=absent")).status).toBe(404);
  expect((await http.post("open", "1", "valueVersion=1")).status).toBe(400);
  expect((await http.read("open")).records).toEqual([]);
});

check("a message name for a schema that is not Protobuf is refused", async () => {
  const refused = await http.post("open", '{"id": 1}', "valueSubject=orders-value&valueMessage=Refund");
  expect(refused).toMatchObject({ status: 400, message: expect.stringContaining("is for Protobuf") });
});

check("a search sees the decoded text, in both directions and across pages", async () => {
  const lines = Array.from({ length: 1300 }, (_, id) => ({ value: { id } }));
  await http.postLines("many", lines, "valueSubject=orders-value&valueVersion=1");
  const find = async (query: string) =>
    (await readAllPages([http], "many", `filter=99}&limit=5&${query}`)).flatMap(({ records }) =>
      records.map(({ offset }) => Number(offset)),
    );
  const wanted = Array.from({ length: 13 }, (_, index) => 100 * index + 99);
  expect(await find("decode=true")).toEqual(wanted);
  expect(await find("decode=true&order=newest")).toEqual(wanted.toReversed());
  expect(await find("decode=false")).toEqual([]);
});

check("a user decodes only by schemas that it may read", async () => {
  await http.post("open", '{"id": 1}', "valueSubject=orders-value");
  expect((await http.read("open", "decode=true")).records[0]?.decodedValue?.json).toContain('"id":1');
  const { records } = await new HttpRecords(broker.weir, basicLogin("reader")).read("open", "decode=true");
  expect(records[0]?.decodedValue).toEqual({ id: 2, problem: expect.stringContaining("may not read") });
});

check("an example is encoded by the id of an earlier schema", async () => {
  const { json } = await broker.must<RecordExample>("GET", "/subjects/orders-value/example?version=1");
  expect(json).toBe('{"id":0}');
  const [stored] = (await http.post("many", json, "valueSubject=many-value&valueSchemaId=1")).records;
  expect((await broker.must<TopicRecord>("GET", `/topics/many/records/0/${stored?.offset}`)).value?.data).toBe("\0\0\0\0\x01\0");
  expect((await http.post("many", json, "valueSubject=orders-value&valueSchemaId=1&valueVersion=1")).status).toBe(400);
  expect((await new HttpRecords(broker.weir, basicLogin("reader")).fetch("/subjects/orders-value/example")).status).toBe(403);
});

check("__consumer_offsets is decoded for those who may read it", async () => {
  const sasl = { mechanism: "scram-sha-512", username: ROOT, password: passwordOf(ROOT) } as const;
  const kafka = new Kafka({ brokers: [broker.weir.bootstrap], sasl, logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 10 });
  await consumer.subscribe({ topic: "orders" });
  await consumer.run({ autoCommit: false });
  await consumer.commitOffsets([{ topic: "orders", partition: 0, offset: "2" }]);
  await consumer.disconnect();
  await broker.must("DELETE", "/groups/billing");
  const { records } = await http.read("__consumer_offsets", "decode=true&filter=OffsetCommit");
  const key = { type: "INTERNAL", json: '{"type":"OffsetCommit","group":"billing","topic":"orders","partition":0}' };
  expect(records).toMatchObject([
    { decodedKey: key, decodedValue: { json: expect.stringContaining('{"offset":2,') } },
    { decodedKey: key, value: null },
  ]);
  const groups = await http.read("__consumer_offsets", "decode=true&filter=GroupMetadata");
  expect(groups.records.map(({ decodedValue }) => decodedValue?.json).join()).toContain(
    '"subscription":["orders"],"assignment":{"orders":[0]}',
  );
  expect(await broker.must<object>("GET", "/topics/__consumer_offsets")).toMatchObject({ allowed: { read: true, write: false } });
  const printed = await broker.run(["consume", "__consumer_offsets", "--from", "beginning", "--until-end", "--decode"]);
  expect(printed).toContain('{"offset":2,');
  expect((await new HttpRecords(broker.weir, basicLogin("reader")).read("__consumer_offsets", "decode=true")).status).toBe(403);
});

check("a subject decodes records without an id only for a user who may read it, also in a table", async () => {
  await broker.must("POST", "/topics", { name: "plain", partitions: 1 });
  await broker.register("types", order());
  await http.postLines("plain", [{ valueBase64: "Dg==" }]);
  const allow = (name: string, operation: string) =>
    broker.run(["acl", "add", "--allow-principal", "User:reader", "--operation", operation, "--topic", name]);
  await allow("plain", "All");
  const read = () => new HttpRecords(broker.weir, basicLogin("reader")).read("plain", "decode=true&valueSubject=types");
  const configure = () => broker.run(["config", "set", "topic", "plain", "weir.table.value.schema=types:1"], { user: "reader" });
  expect((await read()).status).toBe(403);
  await expect(configure()).rejects.toThrow("READ on topic subject:types");
  await allow("subject:types", "Read");
  expect((await read()).records[0]?.decodedValue).toMatchObject({ subject: "types", version: 1, json: '{"id":7}' });
  await configure();
});
