/** Rows of the records that Connect, Debezium and Confluent's serializers write. */
import { expect, test } from "bun:test";
import { listSplitColumns } from "../../../../src/schema/columns/split-columns.ts";
import { FORMATS } from "../../../../src/schema/decoder/formats.ts";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { avroRecord, jsonObject } from "../../schema/columns/support.ts";

const ACCOUNT = { type: "struct", fields: [{ type: "int32", optional: false, field: "id" }], optional: true, name: "shop.Account" };
const wrap = (schema: unknown, payload: unknown): string => JSON.stringify({ schema, payload });
const takeColumn = (rig: RowRig, name: string) => rig.takeRows().map((row) => row[name]);

test("a null in place of a tombstone deletes the row of an upsert table, and is a row of an append table", () => {
  for (const [mode, outcome] of [
    ["upsert", "deletion"],
    ["append", "row"],
  ] as const) {
    const rig = new RowRig(mode);
    const nulls = [
      "null",
      wrap(ACCOUNT, null),
      wrap(null, null),
      JSON.stringify({ payload: null, schema: ACCOUNT }),
      rig.register("JSON", jsonObject({ id: "integer" }))("null"),
      rig.register("AVRO", ["null", avroRecord("R", { id: "int" })])("\0"),
    ];
    expect(nulls.map((value) => rig.send({ key: "k", value }))).toEqual(nulls.map(() => outcome));
    expect(rig.takeRows()).toHaveLength(mode === "append" ? nulls.length : 0);
  }
});

test("a value that only has a null, or that its column cannot hold, deletes nothing", () => {
  const rig = new RowRig("upsert");
  const late = rig.register("JSON", { type: "string", format: "date" })('"12000-01-01"');
  for (const value of ['{"id":null}', '"null"', "nulll", wrap("v1", null), late]) expect(rig.send({ key: "k", value })).toBe("row");
});

test.each(["append", "upsert"] as const)("the schema that JsonConverter embeds gives the columns of an %s table", (mode) => {
  const rig = new RowRig(mode);
  expect(rig.convert(wrap(ACCOUNT, { id: 7 }), wrap(ACCOUNT, { id: 8 }))).toEqual({ id: "7", _kafka_typed_key: { id: "8" } });
  for (const schema of ["v1", { type: "object" }, { type: "string" }, null]) {
    expect(rig.convert(wrap(schema, { id: 7 }), "k")).toEqual({ id: null, _kafka_typed_key: null, raw: true });
  }
});

test("records of two types with equal fields give rows that differ", () => {
  const rig = new RowRig();
  const withId = rig.register("PROTOBUF", 'syntax = "proto3"; package bank; message In { int32 id = 1; } message Out { int32 id = 1; }');
  const values = [
    withId("\0\x08\x01"),
    withId("\x02\x02\x08\x01"),
    rig.register("AVRO", avroRecord("Opened", { id: "int" }, { namespace: "bank" }))("\x02"),
    rig.register("JSON", jsonObject({ id: "integer" }, { title: "Closed" }))('{"id":1}'),
    wrap(ACCOUNT, { id: 1 }),
    rig.register("JSON", jsonObject({ id: "integer" }))('{"id":1}'),
    withId("\0\x08"),
  ];
  for (const value of values) rig.send({ value });
  expect(takeColumn(rig, "_kafka_value_type")).toEqual(["bank.In", "bank.Out", "bank.Opened", "Closed", "shop.Account", null, null]);
});

test("a table that is full goes on without the record's type", () => {
  const rig = new RowRig();
  const fields = Object.fromEntries(Array.from({ length: 992 }, (_, index) => [`f${index}`, "boolean"]));
  expect(rig.send({ value: rig.register("AVRO", avroRecord("R", fields))("\0".repeat(992)) })).toBe("row");
  expect(takeColumn(rig, "_kafka_value_type")).toEqual([undefined]);
});

test("a change event gives its operation and the time of its source, in each format", () => {
  const rig = new RowRig("debezium");
  const event = JSON.stringify({ after: { id: 1 }, source: { db: "shop", ts_ms: 1500 }, op: "u" });
  const schemas = {
    AVRO: JSON.stringify(
      avroRecord("E", { after: avroRecord("V", { id: "int" }), source: avroRecord("S", { db: "string", ts_ms: "long" }), op: "string" }),
    ),
    JSON: JSON.stringify(
      jsonObject({ after: jsonObject({ id: "integer" }), source: jsonObject({ db: "string", ts_ms: "integer" }), op: "string" }),
    ),
    PROTOBUF: `syntax = "proto3"; message E { V after = 1; S source = 2; string op = 3; }
      message V { int32 id = 1; } message S { string db = 1; int64 ts_ms = 2; }`,
  };
  for (const type of ["AVRO", "JSON", "PROTOBUF"] as const) {
    const format = FORMATS[type]!;
    rig.send({ key: "k", value: rig.register(type, schemas[type])(format.encode(format.parse(schemas[type], []), event)) });
  }
  for (const value of [event, '{"after":{},"op":"r"}']) rig.send({ key: "k", value });
  expect(rig.takeRows().map((row) => [row._kafka_operation, row._kafka_source_timestamp, row._kafka_value])).toEqual([
    ...Array(4).fill(["u", "1500000", null]),
    ["r", null, null],
  ]);
});

test("the columns of a field whose type has changed are found, at any depth", () => {
  const rig = new RowRig();
  for (const amount of ["integer", "number", "string"]) {
    const items = { type: "array", items: jsonObject({ price: amount === "string" ? "number" : amount }) };
    rig.send({ value: rig.register("JSON", jsonObject({ amount, items, id: "integer", lone__string: "string" }))("{}") });
  }
  expect(listSplitColumns(rig.schema)).toEqual([
    ["amount", "amount__double", "amount__string"],
    ["items.price", "items.price__double"],
  ]);
});

test("values that became null are counted, but not those of keys, of error rows, or with cut digits", () => {
  const rig = new RowRig();
  const time = { type: "string", format: "date-time" };
  const withId = rig.register("JSON", jsonObject({ a: time, b: "integer" }));
  const values = ['{"a":"2026-01-01T00:00:00","b":1e30}', '{"a":"2026-01-01T00:00:00.123456789Z"}', '{"a":"x","b":"y"}', '{"c":1}'];
  for (const value of values) rig.send({ key: withId('{"a":"x"}'), value: withId(value) });
  expect(rig.builder.unfitValues).toBe(2);
});

test.each([40, 100])("a schema with too many columns keeps its deepest parts as JSON (%d times as many)", (count) => {
  const rig = new RowRig();
  const repeat = (type: unknown) => Object.fromEntries(Array.from({ length: count }, (_, index) => [`f${index}`, type]));
  const withId = rig.register(
    "JSON",
    jsonObject({ id: "integer", parts: jsonObject(repeat({ $ref: "#/$defs/part" })) }, { $defs: { part: jsonObject(repeat("integer")) } }),
  );
  for (const id of [1, 2])
    expect(rig.convert(withId(`{"id":${id},"parts":{"f1":{"f2":3}}}`))).toMatchObject({ id: `${id}`, parts: { f1: '{"f2":3}' } });
  expect(rig.commitCount).toBe(1);
});
