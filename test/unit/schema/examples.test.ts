import { expect, test } from "bun:test";
import { avroFormat } from "../../../src/schema/avro/avro-format.ts";
import { jsonFormat } from "../../../src/schema/json/json-format.ts";
import { protobufFormat } from "../../../src/schema/protobuf/protobuf-format.ts";
import type { SchemaFormat } from "../../../src/schema/schema.ts";
import { readMessagePath } from "../../../src/schema/wire-format.ts";

/** Throws if the schema refuses its own example. */
function makeExample<Parsed>(format: SchemaFormat<Parsed>, schema: unknown, message?: string) {
  const parsed = format.parse(typeof schema === "string" ? schema : JSON.stringify(schema), []);
  const json = format.makeExample!(parsed, message);
  return { value: JSON.parse(json), payload: format.encode(parsed, json, message) };
}

const record = (name: string, types: object) => ({
  type: "record",
  name,
  fields: Object.entries(types).map(([name, type]) => ({ name, type })),
});

test("an Avro example has every field, and ends where a record contains itself", () => {
  const schema = record("Order", {
    id: "long",
    note: ["null", "string"],
    either: ["int", "long"],
    state: { type: "enum", name: "State", symbols: ["NEW", "PAID"] },
    at: { type: "long", logicalType: "timestamp-millis" },
    total: { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 },
    hash: { type: "fixed", name: "Hash", size: 2 },
    items: { type: "array", items: record("Item", { gift: "boolean" }) },
    next: ["null", "Order"],
    parts: { type: "map", values: "Order" },
  });
  const fields = { id: 0, note: "", either: { int: 0 }, state: "NEW", at: expect.stringMatching(/^\d{4}-/), total: 0, hash: "00" };
  expect(makeExample(avroFormat, schema).value).toEqual({ ...fields, items: [{ gift: false }], next: null, parts: {} });
});

test("types that double at each level give a small example", () => {
  let schema = record("R0", { a: "int" });
  for (let level = 1; level < 25; level++) schema = record(`R${level}`, { a: schema, b: `R${level - 1}` });
  expect(avroFormat.makeExample!(avroFormat.parse(JSON.stringify(schema), [])).length).toBeLessThan(50_000);
});

test("a JSON Schema example follows references and choices", () => {
  const properties = {
    id: { type: "integer", minimum: 1 },
    state: { enum: ["new", "paid"] },
    to: { oneOf: [{ type: "null" }, { $ref: "#/definitions/address" }] },
    tags: { type: "array", items: { type: "string" } },
    next: { $ref: "#" },
  };
  const definitions = { address: { type: "object", properties: { city: { type: "string" } } } };
  const { value } = makeExample(jsonFormat, { type: "object", properties, definitions });
  expect(value).toEqual({ id: 1, state: "new", to: { city: "" }, tags: [""] });
});

test("a Protobuf message is chosen by its name, or by the indexes of a record", () => {
  const schema = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
    message Order { int64 id = 1; repeated string tags = 2; oneof pay { bool cash = 3; string card = 4; } Order next = 5;
      google.protobuf.Timestamp at = 6; google.protobuf.Int32Value count = 7; map<string, int32> more = 8; }
    message Refund { message Reason { enum Kind { LATE = 0; } Kind kind = 1; } }`;
  const first = makeExample(protobufFormat, schema);
  expect(first.value).toEqual({ id: 0, tags: [""], cash: false, at: "2024-01-31T12:00:00Z", count: 0, more: {} });
  const nested = makeExample(protobufFormat, schema, "Refund.Reason");
  expect([first, nested].map(({ payload }) => readMessagePath(payload))).toEqual(["0", "1.0"]);
  expect(makeExample(protobufFormat, schema, "1.0")).toEqual({ value: { kind: "LATE" }, payload: nested.payload });
  expect(() => makeExample(protobufFormat, schema, "2")).toThrow("no message with the indexes [2]");
});
