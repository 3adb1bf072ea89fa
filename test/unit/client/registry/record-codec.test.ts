import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { type CodedRecord, RecordCodec } from "../../../../src/client/registry/record-codec.ts";
import { RegistryClient } from "../../../../src/client/registry/registry-client.ts";
import { showRecord } from "../../../../src/console/api/records/show-record.ts";
import { makeInProcessDecoder } from "../../support/in-process-decoder.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { avro, TestRegistry } from "./test-registry.ts";

const decoder = makeInProcessDecoder();
const hex = (text: string): Uint8Array => Buffer.from(text.replace(/[ -]/g, ""), "hex");
const prefix = (id: number): string => `00${id.toString(16).padStart(8, "0")}`;
const record = (value: string | null, header?: string): CodedRecord => ({
  key: null,
  value: value === null ? null : hex(value),
  headers: header === undefined ? [] : [{ key: "__value_schema_id", value: hex(header) }],
});

function open() {
  const registry = new TestRegistry();
  const clock = new ManualClock();
  return { registry, clock, client: registry.client, codec: new RecordCodec(registry.client, () => decoder, clock) };
}

test("each record has its own result, in order", async () => {
  const { client, codec } = open();
  const { id } = await client.register("t-value", avro("A", { a: "long" }));
  const records = [record(`${prefix(id)} 02`), record(null), record("6869"), record(prefix(id)), record(prefix(999)), record("02", "07")];
  expect(await codec.decode("t", "value", [...records, record(`${prefix(id)} feffffffffffffffff01`)])).toEqual([
    { kind: "decoded", json: '{"a":1}', id, type: "AVRO" },
    { kind: "plain" },
    { kind: "plain" },
    { kind: "problem", id, problem: expect.stringContaining(`schema ${id}: `) },
    { kind: "problem", id: 999, problem: "schema 999: Schema 999 not found", isSchemaUnknown: true },
    { kind: "problem", id: undefined, problem: "the header __value_schema_id holds no id" },
    { kind: "decoded", json: '{"a":9223372036854775807}', id, type: "AVRO" },
  ]);
});

test("a header holds the GUID and Protobuf's message indexes, and the data has no prefix", async () => {
  const { client, codec } = open();
  const schema = 'syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }';
  const { id } = await client.register("t-value", { schemaType: "PROTOBUF", schema, references: [] });
  const { guid } = await client.readVersion("t-value", 1);
  const results = await codec.decode("t", "value", [record("0805", `01 ${guid} 0202`), record("0805", `01 ${guid} 00`)]);
  expect(results).toEqual(['{"b":5}', '{"a":5}'].map((json) => ({ kind: "decoded", json, id, type: "PROTOBUF" })));
});

test("a JSON record is decoded although its imported schema is not valid", async () => {
  const { client, codec } = open();
  await client.setMode("", "IMPORT");
  await client.importVersion({ subject: "t-value", version: 1, id: 7, schemaType: "JSON", schema: '{"examples":"a"}', references: [] });
  expect(await codec.decode("t", "value", [record(`${prefix(7)} 7b7d`)])).toEqual([{ kind: "decoded", json: "{}", id: 7, type: "JSON" }]);
});

test("references are read in the context of their schema, and only once", async () => {
  const { registry, client, codec } = open();
  await client.register("inner", avro("Inner", { wrong: "string" }));
  await client.register(":.eu:inner", avro("Inner", { n: "int" }));
  await client.register(":.eu:middle", avro("Middle", { i: "Inner" }, [{ name: "Inner", subject: "inner", version: 1 }]));
  const { id } = await client.register(":.eu:t-value", avro("A", { m: "Middle" }, [{ name: "Middle", subject: "middle", version: 1 }]));
  const json = '{"m":{"i":{"n":1}}}';
  const encoder = await codec.openEncoder({ subject: ":.eu:t-value", version: "latest" });
  expect(await encoder.encode([json, "{}"])).toEqual([{ value: hex(`${prefix(id)} 02`) }, { problem: expect.stringContaining("m") }]);
  const many = Array.from({ length: 4_001 }, () => record(`${prefix(id)} 02`));
  expect((await codec.decode("t", "value", many)).filter((each) => each.kind === "decoded" && each.json === json)).toHaveLength(4_001);
  registry.requests.length = 0;
  await codec.decode("t", "value", many.slice(0, 1));
  expect(registry.requests).toEqual([]);
});

test("binary data that looks like ids causes few look-ups, and an unknown id is asked for again later", async () => {
  const { registry, client, codec, clock } = open();
  await codec.decode(
    "t",
    "value",
    Array.from({ length: 1_000 }, (_, index) => record(`${prefix(index + 1)} 02`)),
  );
  expect(registry.requests.length).toBeLessThanOrEqual(64);
  expect(await client.register("t-value", avro("A", { a: "int" }))).toMatchObject({ id: 1 });
  await clock.advance(10_000);
  expect(await codec.decode("t", "value", [record(`${prefix(1)} 02`)])).toMatchObject([{ json: '{"a":1}' }]);
});

test("a registry that is unavailable is asked once in a call", async () => {
  let asked = 0;
  const outage = new Trouble({ code: "registry-unreachable", message: "down", retryable: true });
  const client = new RegistryClient(() => {
    asked++;
    return Promise.reject(outage);
  });
  const results = await new RecordCodec(client, () => decoder, new ManualClock()).decode("t", "value", [
    record(prefix(1)),
    record(prefix(2)),
  ]);
  expect([asked, ...results]).toMatchObject([1, { outage }, { outage }]);
});

test("plain Avro that begins like a schema id is decoded by the choice, unless that schema fits too", async () => {
  const { client, codec } = open();
  const { id } = await client.register("t-value", avro("A", { a: "long" }));
  await client.register("six", avro("Six", Object.fromEntries([..."abcdef"].map((name) => [name, "long"]))));
  const chosen = await codec.choose("t", { subject: "six", version: "latest", message: undefined });
  const values = ["000000000002", `${prefix(100)} 02`, `${prefix(id)} 02`, "02", null];
  const records = [...values.map((value) => record(value)), record("02", prefix(id))];
  expect(await codec.decode("t", "value", records, chosen)).toMatchObject([
    { json: '{"a":0,"b":0,"c":0,"d":0,"e":0,"f":1}' },
    { json: '{"a":0,"b":0,"c":0,"d":0,"e":50,"f":1}' },
    { problem: expect.stringContaining(`also begin with the id of schema ${id}`) },
    { problem: expect.stringContaining("version 1 of six: ") },
    { kind: "plain" },
    { json: '{"a":1}', id },
  ]);
});

test("the HTTP API tells an unknown schema from a value that does not fit its schema", async () => {
  const { client, codec } = open();
  const { id } = await client.register("t-value", avro("A", { a: "long" }));
  const records = [id, ...Array.from({ length: 40 }, (_, index) => 900 + index)].map((each) => record(prefix(each)));
  const [unfit, ...unknown] = (await codec.decode("t", "value", records)).map((value, index) => {
    const consumed = { ...records[index], partition: 0, offset: 0n, timestamp: 0n } as Parameters<typeof showRecord>[0];
    return showRecord(consumed, true, { key: { kind: "plain" }, value }).decodedValue;
  });
  expect(unfit).toEqual({ id, problem: expect.any(String) });
  expect(unknown.map((each) => each?.isSchemaUnknown)).toEqual(unknown.map(() => true));
  expect(unknown[0]?.problem).toBe("Schema 900 not found");
  expect(unknown.at(-1)?.problem).toContain("not looked up");
});
