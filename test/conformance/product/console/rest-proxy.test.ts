/** The routes of Confluent's REST Proxy. nightly/registry/registry-clients.test.ts has its client libraries and Confluent's deserializers. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { partitionOfKey } from "../../../../src/protocol/partitioner.ts";
import { HttpRecords, valuesOf } from "../../../support/http-records.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, 300_000);
const MEMBER = "shop.bob";
const AVRO = JSON.stringify({ type: "record", name: "Order", namespace: "sales", fields: [{ name: "id", type: "long" }] });
const SCHEMAS = {
  avro: AVRO,
  protobuf: 'syntax = "proto3"; message Order { int64 id = 1; }',
  jsonschema: '{"type": "object", "properties": {"id": {"type": "integer"}}}',
};
let broker: SecuredBroker;
let http: HttpRecords;

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start(["nobody", "slow", "gone"]);
  http = new HttpRecords(broker.weir, basicLogin(ROOT));
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

const as = (user: string) => ({ authorization: basicLogin(user) });
const create = (name: string, partitions = 1, settings = {}) => broker.must("POST", "/topics", { name, partitions, settings });
const v3Path = (topic: string): string => `/v3/clusters/former/topics/${topic}/records`;

/** Without a body it is a GET. A string is the body as it is. */
async function send(path: string, body?: unknown, headers: Record<string, string> = {}) {
  const init = body === undefined ? {} : { method: "POST", body: typeof body === "string" ? body : JSON.stringify(body) };
  const response = await fetch(broker.url + path, { ...init, headers: { ...as(ROOT), "content-type": "application/json", ...headers } });
  const lines = (await response.text()).trim().split("\r\n");
  return { status: response.status, body: JSON.parse(lines[0]!), all: lines.map((line) => JSON.parse(line)) };
}

const v2 = (path: string, format: string, body: unknown, headers = {}) =>
  send(`/topics/${path}`, body, { "content-type": `application/vnd.kafka.${format}.v2+json`, ...headers });
const failure = (status: number, code: number, words = "") => ({
  status,
  body: { error_code: code, message: expect.stringContaining(words) },
});
const reported = (code: number, words = "") => failure(200, code, words);
const readDecoded = async (topic: string) => (await http.read(topic, "decode=true")).records.map(({ decodedValue }) => decodedValue?.json);

function openStream(topic: string, user = ROOT) {
  const sent = request(broker.url + v3Path(topic), { method: "POST", headers: { ...as(user), "content-type": "application/json" } });
  const lines = once(sent, "response").then(([input]) => createInterface({ input: input as IncomingMessage })[Symbol.asyncIterator]());
  return { sent, next: async () => JSON.parse((await (await lines).next()).value ?? "null") };
}

check("v2 stores binary and compact, exact JSON in the partitions of Java's partitioner", async () => {
  await create("plain", 7);
  const partition = partitionOfKey(Buffer.from('{"k":"é"}'), 7);
  const body = '{"records": [{"key": {"k": "\\u00e9"}, "value": [9007199254740993, 1.10, "text"]}]}';
  expect((await v2("plain", "json", body)).body).toEqual({
    offsets: [{ partition, offset: 0, error_code: null, error: null }],
    key_schema_id: null,
    value_schema_id: null,
  });
  await v2(`plain/partitions/${partition}`, "binary", { records: [{ value: "/wA=" }, { key: "aw==", value: null }] });
  expect(valuesOf(await http.read("plain", `partitions=${partition}`))).toEqual(['[9007199254740993,1.10,"text"]', "/wA=", undefined]);
});

check("v2 registers a schema by its text, and takes it by its id", async () => {
  for (const [format, schema] of Object.entries(SCHEMAS)) {
    const first = await v2(format, format, `{"value_schema": ${JSON.stringify(schema)}, "records": [{"value": {"id": 9007199254740993}}]}`);
    const named = { value_schema_id: first.body.value_schema_id };
    expect((await v2(format, format, { ...named, records: [{ value: { id: 2 } }, { value: null }] })).body).toMatchObject(named);
    const wrong = { ...named, records: [{ value: { id: 3 } }, { value: { id: "x" } }] };
    expect(await v2(format, format, wrong)).toMatchObject(failure(400, 400, "the value of record 2"));
    expect(await v2(format, format === "avro" ? "protobuf" : "avro", wrong)).toMatchObject(failure(422, 42205));
    expect(await readDecoded(format)).toEqual([expect.stringContaining("9007199254740993"), expect.stringContaining("2"), undefined]);
  }
});

check("an Avro decimal is its bytes in v2 and v3, and an extra field is ignored", async () => {
  const amount = { name: "amount", type: { type: "bytes", logicalType: "decimal", precision: 10, scale: 2 } };
  const value_schema = JSON.stringify({ type: "record", name: "Payment", fields: [amount] });
  await v2("payments", "avro", { value_schema, records: [{ value: { amount: "12", note: "x" } }] });
  await send(v3Path("payments"), { value: { data: { amount: "\u0004\u00ce" } } });
  expect(await readDecoded("payments")).toEqual(['{"amount":125.94}', '{"amount":12.30}']);
  expect(await v2("payments", "avro", { value_schema: '"int"', records: [{ value: 1 }] })).toMatchObject(failure(422, 42207));
});

check("keys keep the partitions and the schema ids that the REST Proxy gave them", async () => {
  await create("names", 7);
  const { body } = await v2("names", "json", '{"records": [{"key": "a😀"}, {"key": {"p": 19.90}}]}');
  expect(body.offsets).toMatchObject([{ partition: 6 }, { partition: 3 }]);
  expect((await send(v3Path("names"), { key: { type: "JSON", data: "a😀" } })).body.partition_id).toBe(6);
  const [fields, nested] = ["string user = 1; map<string, string> m = 2;", "message I { int32 x = 1; }"];
  const schema = `syntax = "proto3"; message K { ${fields} ${nested} }`;
  const { id } = (await send("/registry/subjects/carts-key/versions", { schemaType: "PROTOBUF", schema })).body;
  const key_schema = `syntax = "proto3"; message K { ${nested} ${fields} }`;
  expect((await v2("carts", "protobuf", { key_schema, records: [{ key: { user: "u" } }] })).body.key_schema_id).toBe(id);
});

check("v2 takes unset schema fields, scalars of another type for Protobuf, and 12,000 records", async () => {
  const unset = { key_schema_id: 0, key_schema: "", value_schema_id: 0 };
  const value_schema = 'syntax = "proto3"; message Item { string sku = 1; string flag = 2; bool sold = 3; }';
  await v2("items", "protobuf", { ...unset, value_schema, records: [{ value: { sku: 123, flag: true, sold: "true" } }] });
  expect(await readDecoded("items")).toEqual(['{"sku":"123","flag":"true","sold":true}']);
  const { body } = await v2("many", "json", { ...unset, records: Array(12_000).fill({ value: 1 }) });
  expect(body.offsets.at(-1)).toMatchObject({ offset: 11_999 });
  expect(await v2("many", "json", { records: Array(100_001).fill({}) })).toMatchObject(failure(413, 413));
});

check("v2 stores nothing of a wrong request, and has the REST Proxy's codes", async () => {
  await create("wrong");
  const records = [{ value: "dg==" }];
  for (const [path, format, body, expected] of [
    ["wrong/partitions/1", "json", { records }, failure(404, 40402)],
    ["wrong", "json", { records: [...records, { partition: 1 }] }, failure(404, 40402)],
    ["wrong/partitions/0", "json", { records: [{ partition: 1 }] }, failure(422, 422, "differs")],
    ["wrong", "avro", { value_schema: '"string"', records: [{ key: "k" }] }, failure(422, 42201)],
    ["wrong", "avro", { records }, failure(422, 42202)],
    ["wrong", "avro", { value_schema: "{", records }, failure(422, 42205)],
    ["wrong", "avro", { value_schema_id: 999, records }, failure(422, 42207)],
    ["wrong", "json", { value_schema: '"string"', records }, failure(422, 422, "Content-Type")],
    ["wrong", "binary", { records: [...records, { value: "a b" }] }, failure(422, 422, "record 2: value must be a string in base64")],
    ["wrong", "json", { records: [{ vaule: 1 }] }, failure(422, 422, "vaule")],
    ["wrong", "json", { records: [] }, failure(422, 422, "empty")],
    ["wrong", "json", '{"records": [{"value": 1}], "records": [{"value": 2}]}', failure(422, 422, "once")],
    ["wrong", "json", '{"records": [{"value": 1},]}', failure(400, 400)],
    ["wrong", "json", '{"records": [{"value": 1}]} {}', failure(400, 400)],
    ["wrong", "xml", { records }, failure(415, 415)],
  ] as const) {
    expect(await v2(path, format, body)).toMatchObject(expected);
  }
  expect((await http.read("wrong")).records).toEqual([]);
});

check("a key with a JSON Schema is written as a key in the format JSON, and a value stays exact", async () => {
  await create("priced");
  const [schema, data] = ['"{\\"type\\": \\"array\\"}"', '[19.90,"😀"]'];
  await v2("priced", "jsonschema", `{"key_schema": ${schema}, "value_schema": ${schema}, "records": [{"key": ${data}, "value": ${data}}]}`);
  const { key, value } = (await http.read("priced")).records[0]!;
  const texts = [key!, value!].map((part) => Buffer.from(part.data, part.encoding === "text" ? "utf8" : "base64").toString("utf8", 5));
  expect(texts).toEqual(['[19.9,"\\uD83D\\uDE00"]', data]);
});

check("a value gets the defaults of its JSON Schema, and a key keeps its bytes", async () => {
  const schema = JSON.stringify({ type: "object", properties: { currency: { default: "EUR" } } });
  await v2("defaults", "jsonschema", { key_schema: schema, value_schema: schema, records: [{ key: { id: 1 }, value: { id: 1 } }] });
  await send(v3Path("defaults"), { key: { data: { id: 2 } }, value: { data: { id: 2 } } });
  const { records } = await http.read("defaults", "decode=true");
  expect(records.map(({ decodedKey, decodedValue }) => [decodedKey?.json, decodedValue?.json])).toEqual([
    ['{"id":1}', '{"id":1,"currency":"EUR"}'],
    ['{"id":2}', '{"id":2,"currency":"EUR"}'],
  ]);
});

check("a record that is too large fails alone, and sets the status only if no other is stored", async () => {
  await create("small", 1, { "max.message.bytes": "1000" });
  const large = { value: "x".repeat(2000) };
  const { status, body } = await v2("small", "json", { records: [{ value: 1 }, large, { value: 2 }] });
  expect([status, body.offsets]).toMatchObject([200, [{ offset: 0 }, { offset: null, error_code: 50002 }, { offset: 1 }]]);
  expect(await v2("small", "json", { records: [large] })).toMatchObject(failure(413, 413));
});

check("a record that the topic rejects fails alone, with its own reason", async () => {
  await create("checked", 1, { "weir.schema.check": "refuse", "cleanup.policy": "compact" });
  await send("/registry/subjects/checked-value/versions", { schemaType: "JSON", schema: SCHEMAS.jsonschema });
  const record = (id: unknown, key: string | null = "k") => ({ key: { type: "STRING", data: key }, value: { type: "JSON", data: { id } } });
  const records = [record(1), record("x"), record(2), record(3, null), record(4), record("y")];
  const { all } = await send(v3Path("checked"), records.map((each) => JSON.stringify(each)).join(""));
  const [wrong, keyless] = [failure(400, 400, "must be integer").body, failure(400, 400, "key").body];
  expect(all).toMatchObject([{ offset: 0 }, wrong, { offset: 1 }, keyless, { offset: 2 }, wrong]);
  expect(valuesOf(await http.read("checked"))).toEqual(['{"id":1}', '{"id":2}', '{"id":4}']);
});

check("a batch is not sent again for each of its invalid records", async () => {
  await create("schemaless", 1, { "weir.schema.check": "refuse" });
  const { status, body } = await v2("schemaless", "json", { records: Array(100).fill({ value: 1 }) });
  expect([status, body.offsets[0], body.offsets[99]]).toMatchObject([400, { error_code: 50002 }, { error_code: 50003 }]);
});

check("v3 stores the partition, the headers and the time of a record", async () => {
  await Promise.all([create("full", 3), create("stamped", 1, { "message.timestamp.type": "LogAppendTime" })]);
  const record = {
    headers: [{ name: "Trace", value: "dA==" }, { name: "none" }],
    key: { type: "BINARY", data: "aw==" },
    value: { type: "STRING", data: "é" },
    timestamp: "2024-05-31T14:30:00.5+02:00",
  };
  expect((await send(`/kafka${v3Path("full")}`, { ...record, partition_id: 2 })).body).toEqual({
    error_code: 200,
    cluster_id: "former",
    topic_name: "full",
    partition_id: 2,
    offset: 0,
    timestamp: "2024-05-31T12:30:00.500Z",
    key: { type: "BINARY", size: 1 },
    value: { type: "STRING", size: 2 },
  });
  const headers = [
    { key: "Trace", value: { data: "t" } },
    { key: "none", value: null },
  ];
  expect((await http.read("full")).records).toMatchObject([
    { partition: 2, timestamp: "1717158600500", key: { data: "k" }, value: { data: "é" }, headers },
  ]);
  const reportedMs = Date.parse((await send(v3Path("stamped"), record)).body.timestamp);
  expect((await http.read("stamped")).records).toMatchObject([{ timestamp: `${reportedMs}` }]);
  expect((await send(v3Path("full"), { timestamp: "2024-05-31 14:30:00+0200" })).body.timestamp).toBe("2024-05-31T12:30:00.000Z");
  for (const timestamp of ["2024-02-30T00:00:00Z", "2024-05-31T12:30:00", -1, 1e300])
    expect(await send(v3Path("full"), { timestamp })).toMatchObject(reported(422, "timestamp"));
  expect((await send(v3Path("full"), { timestamp: 1717158600 })).body.timestamp).toBe("2024-05-31T12:30:00.000Z");
  expect((await send(v3Path("full"), { timestamp: 1.001 })).body.timestamp).toBe("1970-01-01T00:00:01.001Z");
});

check("v3 finds a schema by text, id, version, subject and strategy", async () => {
  const post = (fields: object) => send(v3Path("named"), { value: { ...fields, data: { id: 1 } } });
  const { schema_id } = (await post({ type: "AVRO", schema: AVRO })).body.value;
  for (const [fields, subject] of [
    [{}, "named-value"],
    [{ schema_id }, "named-value"],
    [{ schema_version: 1 }, "named-value"],
    [{ type: "AVRO", schema: AVRO, subject_name_strategy: "RECORD_NAME" }, "sales.Order"],
    [{ type: "AVRO", schema: AVRO, subject_name_strategy: "TOPIC_RECORD_NAME" }, "named-sales.Order"],
    [{ schema_id, subject_name_strategy: "RECORD_NAME" }, "sales.Order"],
    [{ subject: "sales.Order" }, "sales.Order"],
  ] as const) {
    expect((await post(fields)).body.value).toEqual({ type: "AVRO", subject, schema_id, schema_version: 1, size: 6 });
  }
  for (const fields of [{ schema_id, subject: "other" }, { schema: AVRO }, { schema_id, schema_version: 1 }, { type: "JSON", schema_id }])
    expect(await post(fields)).toMatchObject(reported(422));
  expect(await readDecoded("named")).toEqual(Array(8).fill('{"id":1}'));
});

check("a stream reports each record before the next is sent, and goes on after a wrong one", async () => {
  const { sent, next } = openStream("streamed");
  sent.write('{"value": {"type": "STRING", "data": "a\\"}"}}\n{"value": {"type": "STRING", "data": "\\');
  expect(await next()).toMatchObject({ error_code: 200, offset: 0 });
  sent.write('\\"}}{"partition_id": 9}');
  expect([await next(), await next()]).toMatchObject([{ offset: 1 }, { error_code: 40402 }]);
  sent.end('{"value": {"type": "JSON", "data": 9007199254740993}} {"value"');
  expect([await next(), await next(), await next()]).toMatchObject([{ offset: 2 }, { error_code: 400 }, null]);
  expect(valuesOf(await http.read("streamed"))).toEqual(['a"}', "\\", "9007199254740993"]);
});

check("streams whose clients have gone do not count against the limit, and an empty one is an error", async () => {
  for (let round = 0; round < 3; round++) {
    const streams = Array.from({ length: 50 }, () => openStream("any", "gone"));
    for (const { sent } of streams) sent.write('{"unknown": 1}');
    for (const { next } of streams) expect(await next()).toMatchObject({ error_code: 422 });
    for (const { sent } of streams) sent.destroy();
  }
  const { sent, next } = openStream("any");
  sent.write("\n");
  sent.end();
  expect(await next()).toEqual({ error_code: 422, message: "the body has no record" });
});

check("a stream ends when its user is deleted", async () => {
  await broker.must("POST", "/access/users", { name: "brief", password: passwordOf("brief") });
  const { sent, next } = openStream("brief", "brief");
  sent.write("{}");
  expect(await next()).toHaveProperty("error_code");
  await broker.must("POST", "/access/users/remove", { name: "brief" });
  sent.write("{}");
  expect([await next(), await next()]).toMatchObject([{ error_code: 40101 }, null]);
  sent.destroy();
});

check("records:batch and a body of several records report each one", async () => {
  const [good, bad] = [{ value: { type: "JSON", data: 1 } }, { value: { type: "STRING", data: 1 } }];
  const entries = [good, bad].map((entry, id) => ({ id: `${id}`, ...entry }));
  expect(await send(`${v3Path("batch")}:batch`, { entries })).toMatchObject({
    status: 207,
    body: { successes: [{ id: "0", offset: 0 }], failures: [{ id: "1", error_code: 422 }] },
  });
  const both = JSON.stringify(bad) + JSON.stringify(good);
  expect(await send(v3Path("batch"), both)).toMatchObject({ status: 200, all: [{ error_code: 422 }, { offset: 1 }] });
  expect(await send(v3Path("batch"), `${both},`)).toMatchObject(failure(400, 400));
  expect(valuesOf(await http.read("batch"))).toEqual(["1", "1"]);
});

check("programs read topics where browsers get pages, and consumers learn the alternative", async () => {
  await create("listed", 2);
  expect((await send("/topics")).body).toContain("listed");
  expect((await send("/topics/listed")).body).toMatchObject({
    configs: { "cleanup.policy": "delete" },
    partitions: [{}, { partition: 1 }],
  });
  expect((await send("/topics/listed/partitions/1")).body).toMatchObject({ partition: 1, replicas: [{ leader: true, in_sync: true }] });
  expect(await send("/topics/absent")).toMatchObject(failure(404, 40401));
  const [cluster] = (await send("/v3/clusters")).body.data;
  expect((await send(new URL(cluster.topics.related).pathname)).body.data).toContainEqual(
    (await send(`/v3/clusters/${cluster.cluster_id}/topics/listed`)).body,
  );
  expect(await send("/consumers/group", {})).toMatchObject(failure(501, 501, "/api/v1/topics/TOPIC/records"));
  expect(await (await fetch(`${broker.url}/topics/listed`, { headers: { accept: "text/html" } })).text()).toContain("<html");
});

check("logins, ACLs, quotas and the check of origins apply", async () => {
  await create("guarded");
  const post = (headers: object, value = "v") => v2("guarded", "json", { records: [{ value }] }, headers);
  expect(await post({ authorization: basicLogin(ROOT, "wrong") })).toMatchObject(failure(401, 40101));
  expect((await fetch(`${broker.url}/topics`)).status).toBe(401);
  expect(await post({ origin: "https://other.example" })).toMatchObject(failure(403, 40301, "other web pages"));
  const allow = (user: string, operation: string) =>
    broker.must("POST", "/access/acls", { resource: "TOPIC", name: "guarded", principal: `User:${user}`, operation });
  await Promise.all([allow("nobody", "DESCRIBE"), allow("slow", "WRITE")]);
  expect(await post(as("nobody"))).toMatchObject(failure(403, 40301));
  expect(await v2("guarded", "avro", { value_schema: AVRO, records: [{}] }, as("nobody"))).toMatchObject(failure(403, 40301));
  expect((await send("/topics", undefined, as("nobody"))).body).toEqual(["guarded"]);
  expect((await send("/topics/guarded", undefined, as("slow"))).body.configs).toEqual({});
  expect((await http.read("guarded")).records).toEqual([]);
  await broker.must("PUT", "/access/quotas", { entity: { user: "slow" }, values: { producer_byte_rate: 100 } });
  expect((await post(as("slow"), "x".repeat(500_000))).status).toBe(200);
  expect(await post(as("slow"))).toMatchObject(failure(429, 429, "quota"));
});

// It runs after the others, because ACLs then allow everything, so that only the tenant's boundary rejects.
testIf(hasWeir, weirMissing)(
  "a member of a tenant reaches no topic and no schema outside it",
  async () => {
    await broker.must("POST", "/tenants", { name: "shop" });
    await broker.must("POST", "/access/users", { name: MEMBER, password: passwordOf(MEMBER) });
    await broker.must("POST", "/access/roles/grant", { role: "admin", principal: "User:*" });
    const outside = (await v2("secret", "avro", { value_schema: '"string"', records: [{ value: "s" }] })).body.value_schema_id;
    const own = { value_schema: AVRO, records: [{ value: { id: 1 } }] };
    const { value_schema_id: schema_id } = (await v2("shop.orders", "avro", own, as(MEMBER))).body;
    const post = (topic: string, value: object) => send(v3Path(topic), { value }, as(MEMBER));
    expect((await post("shop.orders", { schema_id, data: { id: 2 } })).body.error_code).toBe(200);
    expect(await readDecoded("shop.orders")).toEqual(['{"id":1}', '{"id":2}']);
    for (const topic of ["__tenant.bank.secret", "__tenant.bank.not-there"]) {
      expect(await v2(topic, "avro", own, as(MEMBER))).toMatchObject(failure(403, 40301));
      expect(await post(topic, { type: "JSON", data: 1 })).toMatchObject(failure(403, 40301));
      expect(await send(`/topics/${topic}`, undefined, as(MEMBER))).toMatchObject(failure(403, 40301));
    }
    expect((await v2("shop.orders", "avro", { value_schema_id: outside, records: [{ value: "s" }] }, as(MEMBER))).status).not.toBe(200);
    for (const subject of ["secret-value", ":.:secret-value"])
      expect((await post("shop.orders", { subject, data: "s" })).body.error_code).not.toBe(200);
    expect((await send("/topics", undefined, as(MEMBER))).body).toEqual(["orders"]);
    expect((await send("/v3/clusters/any/topics", undefined, as(MEMBER))).body.data).toMatchObject([{ topic_name: "orders" }]);

    const get = async (path: string) => (await send(path, undefined, as(MEMBER))).body;
    expect((await v2("orders/partitions/0", "avro", own, as(MEMBER))).body.value_schema_id).toBe(schema_id);
    expect((await post("orders", { data: { id: 3 } })).body).toMatchObject({ topic_name: "orders", value: { subject: "orders-value" } });
    expect(await readDecoded("shop.orders")).toHaveLength(4);
    expect([(await get("/topics/orders")).name, (await get("/topics/orders/partitions/0")).partition]).toEqual(["orders", 0]);
    expect((await get("/v3/clusters/any/topics/orders")).topic_name).toBe("orders");
    // The name of a topic outside the tenant is a short name too.
    await v2("secret", "avro", own, as(MEMBER));
    expect([await readDecoded("secret"), await readDecoded("shop.secret")]).toEqual([['"s"'], ['{"id":1}']]);
    await create("shop.shop.items");
    await v2("shop.items", "avro", own, as(MEMBER));
    expect(await readDecoded("shop.shop.items")).toEqual(['{"id":1}']);
    await create("shop.items");
    expect(await v2("shop.items", "avro", own, as(MEMBER))).toMatchObject(failure(422, 422, "Write items for the first"));
    expect((await get("/topics")).sort()).toEqual(["items", "orders", "secret", "shop.shop.items"]);
  },
  300_000,
);

// It runs last, because it changes the whole cluster.
testIf(hasWeir, weirMissing)(
  "nothing is produced while the cluster has stored rest.proxy.mode=weir-0.2",
  async () => {
    const setMode = (mode: string) => broker.run(["config", "set", "broker", "all", `rest.proxy.mode=${mode}`]);
    await create("amounts");
    await setMode("weir-0.2");
    const refusal = failure(500, 50003, "rest.proxy.mode=confluent");
    expect(await v2("amounts", "json", { records: [{ value: 1 }] })).toMatchObject(refusal);
    expect(await send(v3Path("amounts"), { value: { type: "JSON", data: 2 } })).toMatchObject(refusal);
    await setMode("confluent");
    await v2("amounts", "json", { records: [{ value: 3 }] });
    expect(valuesOf(await http.read("amounts"))).toEqual(["3"]);
  },
  300_000,
);
