// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { ColumnType, ListType, MapType, StructType } from "../../../../src/schema/columns/table-schema.ts";
import { type ExactJson, ExactNumber, type ExactObject, printExactJson } from "../../../../src/schema/exact-json.ts";
import {
  type Field,
  hasImplicitPresence,
  isDelimited,
  isMapEntry,
  isNumeric,
  isRepeated,
  isRequired,
  type MessageType,
  Type,
} from "../../../../src/schema/protobuf/model.ts";
import { protobufFormat } from "../../../../src/schema/protobuf/protobuf-format.ts";
import { getWireType } from "../../../../src/schema/protobuf/wire-types.ts";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { makeRandomSchema } from "../../../support/protobuf/random-schemas.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { askDecoder, damage, EFFORT, getValueType, SEED, toComparable, toShownFloat } from "./support.ts";

/** Fields come in any order, and often more than once. */
function writeMessage(message: MessageType, writer: BinaryWriter, random: SeededRandom, depth: number): void {
  const count = message.fields.length === 0 || depth > 4 ? 0 : random.nextInt(depth === 0 ? 25 : 5);
  const required = depth > 6 ? [] : message.fields.filter(isRequired);
  for (const field of [...required, ...Array.from({ length: count }, () => random.pick(message.fields))]) {
    const { number, type } = field.proto;
    if (field.message !== undefined) {
      if (isDelimited(field)) writer.tag(number, WireType.StartGroup);
      else writer.tag(number, WireType.LengthDelimited).fork();
      // The library replaces a message that occurs twice in one entry. Protobuf merges it.
      if (isMapEntry(field.message)) writeEntry(field.message, writer, random, depth);
      else writeMessage(field.message, writer, random, depth + 1);
      if (isDelimited(field)) writer.tag(number, WireType.EndGroup);
      else writer.join();
    } else if (isRepeated(field) && isNumeric(field) && random.chance(50)) {
      writer.tag(number, WireType.LengthDelimited).fork();
      for (let count = random.nextInt(4); count > 0; count--) writeScalar(field, writer, random);
      writer.join();
    } else writeScalar(field, writer.tag(number, getWireType(type)), random);
  }
}

function writeEntry(entry: MessageType, writer: BinaryWriter, random: SeededRandom, depth: number): void {
  for (const field of random.chance(50) ? entry.fields : entry.fields.toReversed()) {
    if (random.chance(20)) continue;
    writer.tag(field.proto.number, getWireType(field.proto.type));
    if (field.message === undefined) writeScalar(field, writer, random);
    else {
      writeMessage(field.message, writer.fork(), random, depth + 1);
      writer.join();
    }
  }
}

function writeScalar({ proto, enum: symbols }: Field, writer: BinaryWriter, random: SeededRandom): void {
  const wireType = getWireType(proto.type);
  const bytes = random.fillBytes(Buffer.alloc(8)) as Buffer;
  if (symbols !== undefined) writer.int32(random.pick(symbols.values).proto.number);
  else if (wireType === WireType.LengthDelimited) writer.string(random.pick(["", "a", "b", "Größe"]));
  else if (wireType === WireType.Varint) writer.int64(bytes.readBigInt64LE() >> BigInt(random.pick([0, 20, 33, 62])));
  else writer.raw(bytes.subarray(0, wireType === WireType.Bit64 ? 8 : 4));
}

function getDefault({ proto, enum: symbols }: Field): ExactJson {
  if (symbols !== undefined) return symbols.valuesByNumber.get(0)!.proto.name;
  if (proto.type === Type.BOOL) return false;
  return proto.type === Type.STRING || proto.type === Type.BYTES ? "" : new ExactNumber("0");
}

/** From the decoder's JSON to the comparable form of a column's value. */
function expectMessage(message: MessageType, json: ExactJson, column: ColumnType): unknown {
  if (column === "string") return printExactJson(json);
  return message.fields.map((field, index) => {
    const [value, { type }] = [(json as ExactObject).get(field.proto.name), (column as StructType).fields[index]!];
    if (isMapEntry(field.message)) {
      const entries = [...((value as ExactObject | undefined) ?? [])];
      return new Map(entries.map(([key, item]) => [key, expectValue(field.message!.fields[1]!, item, (type as MapType).value)]));
    }
    if (isRepeated(field)) return ((value ?? []) as ExactJson[]).map((item) => expectValue(field, item, (type as ListType).element));
    return value === undefined && !hasImplicitPresence(field) ? null : expectValue(field, value ?? getDefault(field), type);
  });
}

function expectValue(field: Field, json: ExactJson, column: ColumnType): unknown {
  if (field.message !== undefined) return expectMessage(field.message, json, column);
  const text = json instanceof ExactNumber ? json.text : json;
  if (column === "binary") return Buffer.from(text as string, "base64").toString("hex");
  if (column === "float" || column === "double") return toShownFloat(column === "float" ? Math.fround(Number(text)) : Number(text));
  return column === "int" ? Number(text) : text;
}

const NESTED = `syntax = "proto3";
  message A { map<string, B> by_name = 1; B one = 2; repeated B many = 3; oneof kind { B first = 4; string second = 5; A again = 6; } }
  message B { map<sint32, C> by_number = 1; repeated sint64 numbers = 2; oneof kind { C inner = 3; bool flag = 4; } uint64 far = 70000; }
  message C { map<bool, string> by_flag = 1; repeated string texts = 2; float weight = 3; optional bytes data = 4; }`;

test("random and damaged records of random schemas give what the decoder gives", () => {
  const random = new SeededRandom(SEED);
  const counts = { rows: 0, errors: 0 };
  for (let round = 0; round < 30 * EFFORT; round++) {
    const { text, references } = round % 6 === 0 ? { text: NESTED, references: [] } : makeRandomSchema(1000 * SEED + round);
    const schema = protobufFormat.parse(text, references);
    const message = schema.file.messages[0]!;
    if (message.fields.length === 0) continue;
    const rig = new RowRig();
    const withId = rig.register("PROTOBUF", text, references);
    const payloads = Array.from({ length: 25 }, (_, index) => {
      const writer = new BinaryWriter();
      writeMessage(message, writer, random, 0);
      return Uint8Array.of(0, ...(index % 3 === 2 ? damage(writer.finish(), random) : writer.finish()));
    });
    for (const payload of payloads) rig.send({ value: withId(payload) });
    for (const [index, row] of rig.takeRows().entries()) {
      const payload = payloads[index]!;
      const decoded = askDecoder(() => protobufFormat.decode(schema, payload));
      const context = `round ${round}, ${row._kafka_error}, ${"refusal" in decoded && decoded.refusal}, ${payload.toHex()}`;
      const type = getValueType(rig);
      // The library is lenient with overlong numbers, unknown enum values and the strings of proto2. Then the row keeps the record.
      if ("json" in decoded && (index % 3 !== 2 || row._kafka_value === null)) {
        expect(toComparable(row, type), context).toEqual(expectMessage(message, decoded.json, type));
        counts.rows++;
        continue;
      }
      // A column is null where a required field is absent.
      if ("refusal" in decoded && decoded.refusal.includes("required field not set")) continue;
      expect(row._kafka_value, context).toBe(withId(payload).toHex());
      if (row._kafka_error !== null) expect(toComparable(row, type), context).toEqual(type.fields.map(() => null));
      counts.errors++;
    }
  }
  expect(counts.rows).toBeGreaterThan(300);
  expect(counts.errors).toBeGreaterThan(80);
});

const IMPORTS = ["any", "struct", "timestamp", "wrappers"].map((name) => `import "google/protobuf/${name}.proto";`).join(" ");

function convert(messages: string, payload: readonly number[]) {
  const rig = new RowRig();
  return rig.convert(rig.register("PROTOBUF", `syntax = "proto3"; ${IMPORTS} ${messages}`)(Uint8Array.from(payload)));
}

test("an unknown field keeps the raw value, and another wire type is an error", () => {
  expect(convert("message M { int32 a = 1; }", [0, 8, 5, 16, 1])).toEqual({ a: 5, raw: true });
  expect(convert("message M { M m = 1; }", [0, 10, 2, 16, 1])).toEqual({ m: "{}", raw: true });
  expect(convert("message M { int32 a = 1; }", [0, 10, 0]).error).toBe("Field a: The wire type 2 does not fit the schema.");
});

test("unknown groups within each other have a limit", () => {
  expect(convert("message M { int32 a = 1; }", [0, ...Array(50_000).fill(19)]).error).toContain("nested more than 100 levels");
});

test("well-known types merge as the messages that they are", () => {
  const at = "message M { google.protobuf.Timestamp at = 1; }";
  expect(convert(at, [0, 10, 2, 8, 5, 10, 3, 16, 0xe8, 7])).toEqual({ at: "5000001" });
  expect(convert("message M { google.protobuf.Int32Value a = 1; }", [0, 10, 2, 8, 5, 10, 0])).toEqual({ a: 5 });
  const farSeconds = [10, 8, 8, ...Array(6).fill(0xff), 1];
  expect(convert(at, [0, ...farSeconds, 10, 3, 16, 0xe8, 7])).toEqual({ at: null, raw: true });
});

test("a value that its column cannot hold does not become the default", () => {
  const option = '[(confluent.field_meta) = { params: [{ key: "connect.name", value: "io.debezium.time.Timestamp" }] }]';
  const far = [8, ...Array(8).fill(0xff), 1];
  expect(convert(`message M { int64 at = 1 ${option}; }`, [0, ...far])).toEqual({ at: null, raw: true });
  expect(convert(`message M { google.protobuf.Int64Value at = 1 ${option}; }`, [0, 10, 10, ...far])).toEqual({ at: null, raw: true });
});

test("a part that has no JSON is null, and a damaged one is an error", () => {
  const schema = "message M { google.protobuf.Value v = 1; }";
  expect(convert(schema, [0, 10, 9, 17, ...Array(8).fill(0xff)])).toEqual({ v: null, raw: true });
  expect(convert(schema, [0, 10, 2, 17, 0]).error).toStartWith("Field v: The record is not");
});

test("an Any needs no import of its content", () => {
  expect(convert("message M { google.protobuf.Any a = 1; }", [0, 10, 6, 10, 1, 120, 18, 1, 7])).toEqual({
    a: { type_url: "x", value: "07" },
  });
});

test("a record chooses its message, also in a header", () => {
  const rig = new RowRig();
  const withId = rig.register("PROTOBUF", 'syntax = "proto3"; message A { int32 a = 1; } message B { message C { int32 c = 1; } }');
  for (const c of [4, 5]) expect(rig.convert(withId(Uint8Array.of(4, 2, 0, 8, c)))).toEqual({ c });
  rig.send({ value: Uint8Array.of(8, 6), headers: [["__value_schema_id", withId(Uint8Array.of(0))]] });
  expect(rig.takeRows()).toMatchObject([{ a: 6, c: null, _kafka_value: null }]);
  expect(rig.convert(withId(Uint8Array.of(2, 18))).error).toBe("The schema has no message with the indexes [9] of the record.");
  expect(rig.convert(withId("")).error).toBe("The record does not begin with the indexes of a Protobuf message.");
});

test("where clients count messages differently, each record's fields decide", () => {
  const rig = new RowRig();
  const nested = "message A { int32 a = 1; } message B { int32 b = 2; }";
  const withId = rig.register("PROTOBUF", `syntax = "proto3"; message M { map<int32, int32> m = 1; ${nested} }`);
  const convert = (tag: number) => rig.convert(withId(Uint8Array.of(4, 0, 2, tag, 7)));
  expect([convert(8), convert(16), convert(8), convert(16)].slice(2)).toEqual([
    { a: 7, b: null },
    { a: null, b: 7 },
  ]);
});

test("a chain of lists ends in JSON before the table's limit", () => {
  const chain = Array.from({ length: 12 }, (_, level) => `message M${level} { repeated M${level + 1} next = 1; }`).join(" ");
  const rig = new RowRig();
  expect(rig.convert(rig.register("PROTOBUF", `syntax = "proto3"; ${chain} message M12 {}`)("\0"))).toEqual({ next: [] });
  expect(rig.types.next).toBe(`${"list<struct<next: ".repeat(7)}list<string>${">>".repeat(7)}`);
});

test("a part in JSON that is merged again and again has a limit", () => {
  const piece = [10, 0x90, 0x4e, 18, 0x8d, 0x4e, ...Array(9997).fill(97)];
  const payload = [0, ...piece, ...Array(20_000).fill([10, 0]).flat()];
  expect(convert("message M { M m = 1; string s = 2; }", payload).error).toContain("The row would take more");
});
