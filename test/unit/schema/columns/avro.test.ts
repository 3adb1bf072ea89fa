import { expect, test } from "bun:test";
import { avroFormat } from "../../../../src/schema/avro/avro-format.ts";
import { BinaryWriter } from "../../../../src/schema/avro/binary.ts";
import { tryGetBytesNotation, tryGetTimeNotation } from "../../../../src/schema/avro/logical-types.ts";
import type { AvroType, Branch, UnionType } from "../../../../src/schema/avro/model.ts";
import { getJsonKind, getLayout } from "../../../../src/schema/avro/unions.ts";
import type { ColumnType, ListType, MapType, StructType } from "../../../../src/schema/columns/table-schema.ts";
import { type ExactJson, ExactNumber, type ExactObject, parseExactJson, printExactJson } from "../../../../src/schema/exact-json.ts";
import { RandomSchemas } from "../../../support/avro-peer/random-schemas.ts";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { askDecoder, avroRecord, damage, EFFORT, getValueType, SEED, toComparable, toShownFloat } from "./support.ts";

function writeValue(type: AvroType, writer: BinaryWriter, random: SeededRandom, depth: number): void {
  const randomBytes = (length: number) => random.fillBytes(new Uint8Array(length));
  const writeString = () => writer.writeBytes(Buffer.from(random.pick(["", "a", "b", "é", "longer than a word 😀", "x".repeat(200)])));
  const { kind } = type;
  if (depth > 12 || kind === "null") return;
  if (kind === "boolean") writer.writeByte(random.nextInt(2));
  else if (kind === "int" || kind === "long") {
    writer.writeLong(Buffer.from(randomBytes(8)).readBigInt64LE() >> BigInt(kind === "int" ? 32 + random.nextInt(32) : random.nextInt(64)));
  } else if (kind === "float" || kind === "double") writer.writeFixed(randomBytes(kind === "float" ? 4 : 8));
  else if (kind === "string") writeString();
  else if (kind === "bytes") writer.writeBytes(randomBytes(random.nextInt(8)));
  else if (kind === "fixed") writer.writeFixed(randomBytes(type.size));
  else if (kind === "enum") writer.writeLong(random.nextInt(type.symbols.length));
  else if (kind === "record") for (const field of type.fields.values()) writeValue(field.type, writer, random, depth + 1);
  else if (kind === "union") {
    const index = random.nextInt(type.branches.length || 1);
    writer.writeLong(index);
    if (type.branches.length > 0) writeValue(type.branches[index]!, writer, random, depth + 1);
  } else if ("element" in type) {
    for (let count = 1; count > 0;) {
      count = depth > 4 || random.chance(45) ? 0 : 1 + random.nextInt(depth < 2 && random.chance(10) ? 20 : 3);
      for (const number of count > 0 && random.chance(20) ? [-count, 0] : [count]) writer.writeLong(number);
      for (let left = count; left > 0; left--) {
        if (kind === "map") writeString();
        writeValue(type.element, writer, random, depth + 1);
      }
    }
  }
}

function pickBranch(union: UnionType, json: ExactJson): [Branch, ExactJson] {
  const { byName, byKind } = getLayout(union);
  const [key, inner] = json instanceof Map && json.size === 1 ? [...json][0]! : ["", null];
  const named = union.branches[byName.get(key) ?? -1];
  // Bytes that are no decimal keep their wrapper.
  if (named !== undefined) return [named, tryGetBytesNotation(named)?.shownAs === "number" && typeof inner === "string" ? json : inner];
  const others = union.branches.filter(({ kind }) => kind !== "null");
  return [json !== null && others.length === 1 ? others[0]! : union.branches[byKind.get(getJsonKind(json))![0]!]!, json];
}

function expectInteger(type: Branch, json: ExactJson): unknown {
  const name = String(type.properties.get("logicalType"));
  if (json instanceof ExactNumber && /date|timestamp-m/.test(name)) return null;
  if (name !== "time-millis" && typeof json === "string" && json.startsWith("0000")) return null;
  const value = json instanceof ExactNumber ? BigInt(json.text) : tryGetTimeNotation(type)!.tryRead(json as string)!;
  if (name.endsWith("millis")) return String(1000n * value);
  return type.kind === "int" ? Number(value) : String(value);
}

/** From the decoder's JSON to the comparable form of a column's value. */
function toExpected(type: AvroType, json: ExactJson, column: ColumnType): unknown {
  if (json === null) return null;
  const fieldType = (index: number) => (column as StructType).fields[index]!.type;
  if (type.kind === "union") {
    const [branch, inner] = pickBranch(type, json);
    const others = type.branches.filter(({ kind }) => kind !== "null");
    if (others.length === 1) return toExpected(branch, inner, column);
    return others.map((other, index) => (other === branch ? toExpected(branch, inner, fieldType(index)) : null));
  }
  if (type.kind === "record") {
    if (column === "string") return printExactJson(json);
    return [...type.fields.values()].map((field, index) =>
      toExpected(field.type, (json as ExactObject).get(field.name)!, fieldType(index)),
    );
  }
  if (type.kind === "array") return (json as ExactJson[]).map((item) => toExpected(type.element, item, (column as ListType).element));
  if (type.kind === "map") {
    return new Map([...(json as ExactObject)].map(([key, item]) => [key, toExpected(type.element, item, (column as MapType).value)]));
  }
  if (type.kind === "int" || type.kind === "long") return expectInteger(type, json);
  const text = json instanceof ExactNumber ? json.text : json;
  if (type.kind === "float" || type.kind === "double")
    return toShownFloat(type.kind === "float" ? Math.fround(Number(text)) : Number(text));
  if (type.kind !== "bytes" && type.kind !== "fixed") return json;
  const notation = tryGetBytesNotation(type);
  if (notation?.shownAs === "object") return notation.tryRead(json)!.toHex();
  if (notation === undefined) return Buffer.from(json as string, "latin1").toString("hex");
  return json instanceof Map ? null : text;
}

/** The parts in JSON, with the escapes that `toExpected` prints. */
function respell(value: unknown): unknown {
  if (typeof value === "string") return value.startsWith('{"') ? printExactJson(parseExactJson(value)) : value;
  if (value === null || typeof value !== "object") return value;
  return Array.isArray(value) ? value.map(respell) : Object.fromEntries(Object.entries(value).map(([key, each]) => [key, respell(each)]));
}

test("random and damaged records of random schemas give what the decoder gives", () => {
  const random = new SeededRandom(SEED);
  const schemas = new RandomSchemas(random);
  const counts = { rows: 0, errors: 0 };
  for (let round = 0; round < 200 * EFFORT; round++) {
    const text = `{"type":"record","name":"Root","fields":[{"name":"v","type":${schemas.write(schemas.make())}}]}`;
    if ("refusal" in askDecoder(() => avroFormat.print(avroFormat.parse(text, []), "canonical"))) continue;
    const schema = avroFormat.parse(text, []);
    const rig = new RowRig();
    const withId = rig.register("AVRO", text);
    const payloads = Array.from({ length: 12 }, () => {
      const writer = new BinaryWriter();
      writeValue(schema.root, writer, random, 0);
      return random.chance(30) ? damage(writer.copy(), random) : writer.copy();
    });
    for (const payload of payloads) rig.send({ value: withId(payload) });
    for (const [index, row] of rig.takeRows().entries()) {
      const payload = payloads[index]!;
      const decoded = askDecoder(() => avroFormat.decode(schema, payload));
      const context = `${text} ${payload.toHex()}`;
      if ("json" in decoded) {
        const type = getValueType(rig);
        expect([row._kafka_error, toComparable(respell(row), type)], context).toEqual([null, toExpected(schema.root, decoded.json, type)]);
        counts.rows++;
        continue;
      }
      // The two limit the growth of a record differently.
      if (/The JSON would have|levels deep/.test(decoded.refusal)) continue;
      expect(row._kafka_value, context).toBe(withId(payload).toHex());
      expect(row._kafka_error === null, context).toBe(decoded.refusal.includes("left after the end"));
      if (row._kafka_error !== null) expect(row.v, context).toBeNull();
      counts.errors++;
    }
  }
  expect(counts.rows).toBeGreaterThan(1000);
  expect(counts.errors).toBeGreaterThan(300);
});

function convert(schema: object | string, payload: readonly number[]) {
  const rig = new RowRig();
  return rig.convert(rig.register("AVRO", JSON.stringify(schema))(Uint8Array.from(payload)));
}

const BILLION = [0x80, 0xa8, 0xd6, 0xb9, 0x07];

test("a billion nulls are an error row, and leave no size behind", () => {
  const rig = new RowRig();
  const withId = rig.register("AVRO", avroRecord("R", { a: { type: "array", items: "null" } }));
  expect(rig.send({ value: withId(Uint8Array.of(...BILLION, 0)) })).toBe("error-row");
  expect(rig.builder.lastError).toMatch(/^Field a: The row would take more than \d+ bytes/);
  expect(rig.builder.sizeBytes).toBeLessThan(400);
  expect(rig.convert(withId(Uint8Array.of(4, 0)))).toEqual({ a: [null, null] });
});

test("a billion nulls in a part of an envelope that is skipped are an error row", () => {
  const rig = new RowRig("debezium");
  const withId = rig.register("AVRO", avroRecord("R", { before: { type: "array", items: "null" }, op: "string" }));
  expect(rig.convert(withId(Uint8Array.of(...BILLION, 0, 2, 100)), "k").error).toContain("The row would take more");
});

test("types that double at each level give an error row at once", () => {
  let type: object = avroRecord("T0", { a: "null" });
  for (let level = 1; level < 40; level++) type = avroRecord(`T${level}`, { a: type, b: `T${level - 1}` });
  expect(convert(type, []).error).toContain("which is the limit for a record of this size");
});

test("below 16 levels a value is JSON", () => {
  let type: unknown = "int";
  for (let level = 0; level < 18; level++) type = { type: "array", items: type };
  const { value } = convert(type as object, [...Array(18).fill(2), 14, ...Array(18).fill(0)]);
  expect(JSON.stringify(value)).toBe(`${"[".repeat(16)}"[[7]]"${"]".repeat(16)}`);
});

test("a root that is no record is the column value", () => {
  expect(convert("long", [3])).toEqual({ value: "-2" });
  expect(convert("bytes", [3, 4])).toEqual({ value: "0304" });
  expect(convert(avroRecord("Empty", {}), [])).toEqual({ value: "{}" });
  const events = [avroRecord("shop.Paid", { a: "int" }), avroRecord("bank.Paid", { b: "int" }), avroRecord("Sent", { c: "int" })];
  expect(convert(events, [2, 2])).toEqual({ value: { shop_Paid: null, bank_Paid: { b: 1 }, Sent: null } });
});

test("a root that is null keeps its raw value, unlike a tombstone", () => {
  const nullable = ["null", avroRecord("R", { a: "int" })];
  expect([convert(nullable, [2, 2]), convert(nullable, [0])]).toEqual([{ a: 1 }, { a: null, raw: true }]);
});

test("trailing bytes and repeated keys keep the raw value", () => {
  expect(convert(avroRecord("R", { a: "int" }), [2, 9])).toEqual({ a: 1, raw: true });
  expect(convert({ type: "map", values: "int" }, [4, 2, 97, 2, 2, 97, 4, 0])).toEqual({ value: [["a", 2]], raw: true });
});

test("an error names the field", () => {
  const schema = avroRecord("R", { a: "int", b: avroRecord("S", { c: "string" }) });
  expect(convert(schema, [2, 2, 0xff])).toEqual({ a: null, b: null, raw: true, error: "Field b.c: A string is not valid UTF-8." });
});
