import { expect, test } from "bun:test";
import { prefixSchemaId } from "../../../../src/schema/wire-format.ts";
import { RowRig, toRecordView, toShortRow } from "../../../support/lake/row-rig.ts";
import { avroRecord, jsonObject } from "../../schema/columns/support.ts";

const NUMBER = avroRecord("R", { a: "int" });
const toJsonSource = (schema: object) => ({ source: { type: "JSON" as const, text: JSON.stringify(schema), references: [] } });

test("a record without a schema stays raw, with all that Kafka knows of it", () => {
  const rig = new RowRig();
  const headers = [
    ["a", "1"],
    ["a", null],
    [Uint8Array.of(0xff), ""],
  ] as const;
  expect(rig.send({ key: "", value: "{}", headers, offset: 2 ** 53 - 1, timestampMs: 253_402_300_799_999 })).toBe("row");
  expect(rig.takeRows()).toEqual([
    {
      _kafka_partition: 3,
      _kafka_offset: "9007199254740991",
      _kafka_timestamp: "253402300799999000",
      _kafka_key: "",
      _kafka_headers: [
        { key: "a", value: "31" },
        { key: "a", value: null },
        { key: "\ufffd", value: "" },
      ],
      _kafka_value: "7b7d",
      _kafka_error: null,
    },
  ]);
});

test("a timestamp outside 1970 to 9999 is null", () => {
  const rig = new RowRig();
  for (const timestampMs of [-1, 0, 253_402_300_800_000, 2 ** 63]) rig.send({ timestampMs });
  expect(rig.takeRows().map((row) => row._kafka_timestamp)).toEqual([null, "0", null, null]);
});

test("in an append table a tombstone is a row of nulls, with its typed key", () => {
  const rig = new RowRig();
  const withId = rig.register("AVRO", NUMBER);
  expect(rig.convert(withId("\x02"), withId("\x04"))).toEqual({ a: 1, _kafka_typed_key: { a: 2 } });
  expect(rig.commitCount).toBe(1);
  expect(rig.convert(null, withId("\x06"))).toEqual({ a: null, _kafka_typed_key: { a: 3 } });
});

test("a record that needs columns adds nothing", () => {
  const rig = new RowRig();
  const value = rig.register("AVRO", NUMBER)("\x02");
  expect(rig.builder.add(toRecordView({ key: "k", value }))).toMatchObject({ type: "struct" });
  expect([rig.builder.rowCount, rig.builder.sizeBytes, rig.takeRows()]).toEqual([0, 0, []]);
});

test("a key that cannot be decoded stays untyped, and is no error", () => {
  const rig = new RowRig();
  const withId = rig.register("AVRO", avroRecord("R", { a: "int", b: "int" }));
  const value = withId("\x02\x04");
  for (const key of [withId("\x02"), prefixSchemaId(9, value), "plain"])
    expect(rig.convert(value, key)).toEqual({ a: 1, b: 2, _kafka_typed_key: null });
  expect(rig.convert(value, rig.register("AVRO", '"string"')("\x02k"))).toMatchObject({
    _kafka_typed_key: null,
    _kafka_typed_key__string: "k",
  });
});

test("a value without an id uses the latest JSON Schema, and each question is asked once", () => {
  const rig = new RowRig();
  rig.registry.set("value", toJsonSource(jsonObject({ a: "integer" })));
  expect(rig.convert('{"a":1}', "k")).toEqual({ a: "1" });
  rig.questions.length = 0;
  expect(rig.convert("plain", "k")).toMatchObject({ a: null, raw: true, error: expect.stringContaining("not valid JSON") });
  for (let count = 0; count < 3; count++) rig.send({ key: "k", value: prefixSchemaId(7, Uint8Array.of(count)) });
  expect(rig.questions).toEqual(["value 7"]);
});

test("a binary value that only begins like an id loses nothing", () => {
  const rig = new RowRig();
  rig.register("AVRO", NUMBER);
  const values = ["00", "00000000", "0000000009ff", "000000000102ff", "0000000001", `01${"ab".repeat(20)}`];
  for (const hex of values) rig.send({ value: Uint8Array.fromHex(hex) });
  expect(rig.takeRows().map((row) => row._kafka_value)).toEqual(values);
});

test("the last header with an id wins over the value's first bytes, and may hold a GUID", () => {
  const rig = new RowRig();
  const withId = rig.register("AVRO", '"bytes"');
  rig.registry.set("abababab-abab-abab-abab-abababababab", toJsonSource({ type: "string" }));
  const guid = Uint8Array.of(1, ...Array(16).fill(0xab));
  rig.send({
    value: '"x"',
    headers: [
      ["__value_schema_id", withId("")],
      ["__value_schema_id", guid],
    ],
  });
  rig.send({
    key: "k",
    value: withId("v"),
    headers: [
      ["__value_schema_id", withId("")],
      ["__key_schema_id", withId("")],
    ],
  });
  rig.send({ value: Buffer.concat([guid, Buffer.from('"y"')]), headers: [["__value_schema_id", null]] });
  rig.send({ value: "v", headers: [["__value_schema_id", "no"]] });
  expect(rig.takeRows().map(toShortRow)).toMatchObject([
    { value: "x" },
    { value__binary: "000000000176", _kafka_typed_key: "6b" },
    { value: "y" },
    { raw: true, error: "The header __value_schema_id holds no schema id." },
  ]);
});

test.each(["AVRO", "PROTOBUF", "JSON"] as const)("a schema in %s that does not parse gives error rows", (type) => {
  const rig = new RowRig();
  expect(rig.convert(rig.register(type, "{ broken")("\0"))).toEqual({
    raw: true,
    error: expect.stringMatching(/^Schema 1 cannot be used\. \w/),
  });
  expect(rig.builder.lastError).toStartWith("Schema 1");
});

test("the builder forgets schemas before they fill its memory", () => {
  const rig = new RowRig();
  const withIds = Array.from({ length: 12 }, () => rig.register("AVRO", { ...NUMBER, doc: "x".repeat(120_000) }));
  rig.send({ value: withIds[0]!("\x02") });
  for (const withId of [...withIds, withIds[0]!]) expect(rig.convert(withId("\x02"))).toEqual({ a: 1 });
  expect(rig.questions.filter((question) => question === "value 1")).toHaveLength(3);
});

test("the size follows the rows, and begins again after a row group", () => {
  const rig = new RowRig();
  for (let count = 0; count < 100; count++) rig.send({ value: "x".repeat(1000) });
  expect(rig.builder.sizeBytes).toBeWithin(100_000, 115_000);
  rig.takeRows();
  expect([rig.builder.rowCount, rig.builder.sizeBytes]).toEqual([0, 0]);
});

test("in an upsert table a tombstone deletes, and a record without a key is a lone error row", () => {
  const rig = new RowRig("upsert");
  const value = rig.register("AVRO", NUMBER)("\x02");
  const outcomes = [{ key: "", value }, { key: "k" }, { value }, {}].map((sent) => rig.send(sent));
  expect(outcomes).toEqual(["row", "deletion", "lone-error-row", "lone-error-row"]);
  const error = "The record has no key.";
  expect(rig.takeRows().map(toShortRow)).toEqual([{ a: 1 }, { a: null, raw: true, error }, { a: null, error }]);
});

test("an update that cannot be decoded is an error row with its key", () => {
  const rig = new RowRig("upsert");
  const withId = rig.register("AVRO", NUMBER);
  expect(rig.send({ key: "k", value: withId("") })).toBe("error-row");
  expect(rig.builder.addError(toRecordView({ key: "k", value: withId("\x02") }), "Too costly.")).toBe("error-row");
  expect(rig.builder.addError(toRecordView({ value: "v" }), "Too costly.")).toBe("lone-error-row");
  expect(rig.takeRows()).toMatchObject([
    { _kafka_key: "6b", a: null, _kafka_value: "0000000001", _kafka_error: "Field a: The record ends too early." },
    { _kafka_key: "6b", a: null, _kafka_value: "000000000102", _kafka_error: "Too costly." },
    { _kafka_key: null, _kafka_value: "76", _kafka_error: "Too costly." },
  ]);
});
