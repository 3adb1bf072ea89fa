/** The checks of produced values in each format: what they reject, and that their messages hold no content. */
import { expect, test } from "bun:test";
import { makeValueCheck } from "../../../src/schema/decoder/formats.ts";
import { SchemaError, type SchemaType } from "../../../src/schema/schema.ts";
import { makeEncoder, makeOrder, ORDER_SCHEMAS } from "../../support/checked-orders.ts";

/** The payload lies between other bytes, as in a batch. */
function judge(type: SchemaType, text: string, payload: Uint8Array): string {
  try {
    makeValueCheck({ type, text, references: [] })(Buffer.concat([Buffer.alloc(3), payload, Buffer.alloc(30)]), 3, 3 + payload.length);
    return "ok";
  } catch (error) {
    if (error instanceof SchemaError) return error.message;
    throw error;
  }
}

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");

test.each(["AVRO", "PROTOBUF", "JSON"] as const)("%s: a whole order passes, and one without its last byte does not", (type) => {
  const payload = makeEncoder(type)(makeOrder(4));
  expect(judge(type, ORDER_SCHEMAS[type], payload)).toBe("ok");
  expect(judge(type, ORDER_SCHEMAS[type], payload.subarray(0, -1))).toMatch(/ends too early|not valid JSON/);
});

const LIST = { type: "record", name: "L", fields: [{ name: "next", type: ["null", "L"] }] };
const INTS = { type: "array", items: "int" };

test.each<[unknown, string, string]>([
  ["bytes", "ff", "ok"],
  ["int", "ffffffff0f", "ok"],
  ["int", "8080808010", "An int has more than 32 bits."],
  ["int", "0000", "Bytes are left after the end of the value."],
  ["long", "ffffffffffffffffff01", "ok"],
  ["long", "ffffffffffffffffff02", "An integer has more than 64 bits."],
  ["boolean", "02", "A boolean must be the byte 0 or 1."],
  ["string", "01", "A length is negative or too large."],
  ["string", "02c3", "A string is not valid UTF-8."],
  [["null", "int"], "04", "The union has no such branch."],
  [{ type: "enum", name: "E", symbols: ["A"] }, "01", "At E: The enum has no such symbol."],
  [INTS, "03 04 0202 00", "ok"],
  [INTS, "03 06 0202 00", "A block has another size than it declares."],
  [{ type: "array", items: "null" }, "feffffffff0f 00", "At [1000000]: The value has more than 1000000 empty items."],
  [{ type: "map", values: "boolean" }, "02 0261 07 00", 'At ["*"]: A boolean must be the byte 0 or 1.'],
  [LIST, `${"02".repeat(500)}00`, "ok"],
  [LIST, "0202", "At L.next.next.next: The record ends too early."],
])("Avro %j, case %#", (schema, bytes, expected) => {
  expect(judge("AVRO", JSON.stringify(schema), hex(bytes))).toBe(expected);
});

const PROTO3 = `syntax = "proto3"; import "google/protobuf/any.proto";
  message M { string s = 1; repeated fixed32 f = 2; map<string, M> m = 3; google.protobuf.Any a = 4; } message N { int32 i = 1; }`;
const PROTO2 = `syntax = "proto2"; message M { required string s = 1; optional group G = 2 { required int32 i = 1; } extensions 9; }
  extend M { optional M e = 9; }`;

test.each([
  [PROTO3, "00", "ok"],
  [PROTO3, "", "does not begin with the indexes"],
  [PROTO3, "0208", "does not begin with the indexes"],
  [PROTO3, "0202 0801", "ok"],
  [PROTO3, "00 0801", '"M.s": The field has wire type 0, not 2.'],
  [PROTO3, "00 0a01ff", '"M.s": A string is not valid UTF-8.'],
  [PROTO3, "00 1a03 0a01ff", '"M.m": A string is not valid UTF-8.'],
  [PROTO3, "00 1a05 1203 0a01ff", '"M.s": A string is not valid UTF-8.'],
  [PROTO3, "00 1204 01000000 15 01000000", "ok"],
  [PROTO3, "00 1203 010000 4800", '"M.f": The value ends too early.'],
  [PROTO3, "00 4801 5201ff 5b 0801 5c", "ok"],
  [PROTO3, "00 5b 0801 64", "A tag is damaged."],
  [PROTO3, "00 0000", "A tag is damaged."],
  [PROTO3, `00 ${"5b".repeat(200)}`, "nested more than 100"],
  [PROTO3, "00 2205 0a03782f79", "ok"],
  [PROTO2, "00 0a01ff 13 0801 14", "ok"],
  [PROTO2, "00 0a00 13 14", '"M.G.i": The required field is missing.'],
  [PROTO2, "00 0a00 4a00", '"M.s": The required field is missing.'],
])("Protobuf, case %#", (schema, bytes, expected) => {
  expect(judge("PROTOBUF", schema, hex(bytes))).toContain(expected);
});

const HIDDEN = "# has a property or an item that the schema does not allow.";

test.each<[object, string, string]>([
  [{ maximum: 9007199254740992 }, "9007199254740992", "ok"],
  [{ maximum: 9007199254740992 }, "9007199254740993", "# must be <= 9007199254740992."],
  [{ items: { type: "integer" } }, "[1.0, 1e2]", "ok"],
  [{ items: { type: "integer" } }, "[1, 1.00000000000000000001]", "#/1 must be integer."],
  [{ items: { type: "integer" } }, "[1e-400]", "#/0 must be integer."],
  [{ exclusiveMinimum: 1 }, "1", "# must be > 1."],
  [{ multipleOf: 0.1 }, "0.3", "ok"],
  [{ multipleOf: 0.1 }, "0.35", "# must be a multiple of 0.1."],
  [{ uniqueItems: true }, '[{"a":1,"b":2},{"b":2,"a":1.0}]', "# must not have duplicate items."],
  [{ required: ["constructor"] }, "{}", "# must have required property 'constructor'."],
  [{ properties: { a: { additionalProperties: { type: "string" } } } }, '{"a":{"5551234":1}}', "#/a/* must be string."],
  [{ additionalProperties: false }, '{"secret":1}', HIDDEN],
  [{ propertyNames: { maxLength: 1 } }, '{"secret":1}', HIDDEN],
  [{ $schema: "https://json-schema.org/draft/2020-12/schema", unevaluatedProperties: false }, '{"secret":1}', HIDDEN],
  [{ type: "integer" }, "7".repeat(2000), "The value is too complex to check, or has a number with too many digits."],
  [{}, '{"a": secret}', "The value is not valid JSON."],
  [{}, "", "The value is not valid JSON."],
  [{}, '"\ufffd"', "ok"],
])("JSON %j, case %#", (schema, text, expected) => {
  expect(judge("JSON", JSON.stringify(schema), Buffer.from(text))).toBe(expected);
});

test("JSON that is not UTF-8 is rejected", () => {
  expect(judge("JSON", "{}", hex("22ff22"))).toBe("The value is not valid UTF-8.");
});
