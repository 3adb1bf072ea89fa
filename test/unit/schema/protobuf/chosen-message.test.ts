/** Protobuf without a schema id, whose message a user chooses. */
import { expect, test } from "bun:test";
import { protobufFormat } from "../../../../src/schema/protobuf/protobuf-format.ts";
import { UNKNOWN_FIELDS_MARK } from "../../../../src/schema/schema.ts";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { askDecoder } from "../columns/support.ts";

const TEXT = `syntax = "proto3";
  message Key { int64 id = 1; }
  message Order { int64 id = 1; string city = 2; Key parent = 3; int32 count = 13; reserved 9; }
  message User { int64 id = 1; string name = 2; int32 age = 4; int32 a = 5; int32 b = 6; }`;
const SCHEMA = protobufFormat.parse(TEXT, []);
const decode = (bytes: string | Uint8Array, message = "Order") =>
  protobufFormat.decode(SCHEMA, typeof bytes === "string" ? Buffer.from(bytes, "latin1") : bytes, message);

test("unknown fields pass, at any place and with any wire type", () => {
  for (const unknown of ["\x20\x01", "\x22\x02hi", "\x25abcd", "\x21abcdefgh", "\xc0\x3e\x01"]) {
    expect(decode(`\x08\x07${unknown}`)).toBe(`{"id":"7"}${UNKNOWN_FIELDS_MARK}`);
    expect(decode(`${unknown}\x12\x01x`)).toBe(`{"city":"x"}${UNKNOWN_FIELDS_MARK}`);
  }
  expect(decode("\x1a\x02\x10\x01")).toBe(`{"parent":{}}${UNKNOWN_FIELDS_MARK}`);
});

test.each([
  ["\x20\x01", "Order", "no declared field"],
  ["hi 5", "Order", "a line of text"],
  ["\x08\x07\x12\x01x\x48\x01", "Key", 'It fits "Order"'],
  ["\x08\x07\x22\x05hi", "Order", "ends within a field"],
  ["\x0a\x01x\x20\x01", "Order", "wire type 2"],
])("%j is no newer %s", (bytes, message, reason) => {
  expect(() => decode(bytes, message)).toThrow(reason);
});

test("random bytes are hardly ever a message", () => {
  const random = new SeededRandom(1);
  const samples = Array.from({ length: 5000 }, () => Uint8Array.from({ length: 16 }, () => random.nextInt(256)));
  expect(samples.filter((bytes) => "json" in askDecoder(() => decode(bytes))).length).toBeLessThan(5);
});

test("a table fills the known columns, and keeps the raw record", () => {
  const rig = new RowRig();
  rig.registry.set("value", { source: { type: "PROTOBUF", text: TEXT, references: [] }, chosen: { name: "It", message: "Order" } });
  expect(rig.convert("\x08\x07\x20\x01")).toEqual({ id: "7", city: "", parent: null, count: 0, raw: true });
  expect(rig.convert("\x20\x01")).toMatchObject({ id: null, error: expect.stringContaining("no declared field") });
});
