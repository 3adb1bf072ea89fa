import { expect, test } from "bun:test";
import { findEvolutionError } from "../../../../src/schema/columns/check-evolution.ts";
import { foldName } from "../../../../src/schema/columns/column-names.ts";
import type { TableSchema } from "../../../../src/schema/columns/table-schema.ts";
import { RowRig, toRecordView } from "../../../support/lake/row-rig.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { avroRecord, EFFORT, jsonObject, SEED } from "./support.ts";

const decimal = (precision: number, scale: number) => ({ type: "bytes", logicalType: "decimal", precision, scale });

function evolve(...types: unknown[]): Record<string, string> {
  const rig = new RowRig();
  for (const type of types) rig.send({ value: rig.register("AVRO", avroRecord("R", { a: ["null", type] }))("\0") });
  return rig.types;
}

test("int, float and decimal widen in place, and never narrow", () => {
  expect(evolve("int", "long", "int")).toEqual({ a: "long" });
  expect(evolve("float", "double", "float")).toEqual({ a: "double" });
  expect(evolve(decimal(5, 2), decimal(20, 2), decimal(9, 2))).toEqual({ a: "decimal(20, 2)" });
  expect(evolve({ type: "map", values: "int" }, { type: "map", values: "long" })).toEqual({ a: "map<string, long>" });
});

test("a column stays with its field when a later version has a field of the column's name", () => {
  const rig = new RowRig();
  const integers = (...names: string[]) => ({
    type: "object",
    properties: Object.fromEntries(names.map((name) => [name, { type: "integer" }])),
  });
  rig.send({ value: rig.register("JSON", integers("a-b"))('{"a-b": 1}') });
  const row = rig.convert(rig.register("JSON", integers("a_b", "a-b"))('{"a-b": 2, "a_b": 3}'));
  const [first, second] = Object.keys(rig.types);
  expect([first, row?.[first!], row?.[second!]]).toEqual(["a_b", "2", "3"]);
});

test("any other change adds a column", () => {
  const types = [
    "string",
    "int",
    "long",
    "float",
    decimal(5, 2),
    decimal(5, 3),
    { type: "long", logicalType: "timestamp-millis" },
    avroRecord("S", { b: "int" }),
  ];
  expect(evolve(...types)).toEqual({
    a: "string",
    a__long: "long",
    a__double: "double",
    a__decimal_2: "decimal(5, 2)",
    a__decimal_3: "decimal(5, 3)",
    a__timestamptz: "timestamptz",
    a__struct: "struct<b: int>",
  });
});

test("the keys of a map never widen", () => {
  const rig = new RowRig();
  for (const key of ["int32", "int64"])
    rig.send({ value: rig.register("PROTOBUF", `syntax = "proto3"; message M { map<${key}, bool> a = 1; }`)("\0") });
  expect(rig.types).toEqual({ a: "map<int, boolean>", a__map_long_boolean: "map<long, boolean>" });
});

test("a narrow value is exact in a wider column, however the catalog spells it", () => {
  const rig = new RowRig();
  const wanted = rig.builder.add(
    toRecordView({ value: rig.register("AVRO", avroRecord("R", { a: "long", b: "double", c: decimal(30, 1) }))("") }),
  );
  rig.commit(JSON.parse(JSON.stringify(wanted).replace("30, 1", "30,1")));
  const withId = rig.register("AVRO", avroRecord("R", { A: "int", B: "float", C: decimal(3, 1) }));
  expect(rig.convert(withId(Uint8Array.of(1, 0, 0, 0xc0, 0x3f, 2, 0xff)))).toEqual({ a: "-1", b: 1.5, c: "-0.1" });
  expect(rig.commitCount).toBe(1);
});

test("names that differ only in case keep their columns when their order changes", () => {
  const rig = new RowRig();
  const convert = (...names: string[]) => {
    const withId = rig.register("JSON", jsonObject(Object.fromEntries(names.map((name) => [name, "string"]))));
    return Object.values(rig.convert(withId(JSON.stringify(Object.fromEntries(names.map((name) => [name, name]))))));
  };
  expect(convert("Id")).toEqual(["Id"]);
  expect(convert("id", "Id")).toEqual(["Id", "id"]);
  expect(convert("ID", "id", "Id")).toEqual(["Id", "id", "ID"]);
});

const NAMES = [
  "a",
  "A",
  "a__long",
  "a__string",
  "a__string_",
  "a.b",
  "a b",
  "a_b",
  "",
  "_",
  "_pos",
  "_POS",
  "_pos_",
  "_kafka",
  "_kafka_key",
  "_kafka_typed_key",
  "ß",
  "SS",
  "İ",
  "i",
  "😀",
  "x".repeat(600),
  `${"x".repeat(600)}y`,
];

test("hostile names converge and keep their columns, and no two fields share a column", () => {
  const random = new SeededRandom(SEED);
  for (let round = 0; round < 10 * EFFORT; round++) {
    const rig = new RowRig();
    const records = Array.from({ length: 6 }, () => {
      const fields = new Map(Array.from({ length: 8 }, (_, index) => [random.pick(NAMES), random.chance(50) ? index : `text ${index}`]));
      const types = Object.fromEntries([...fields].map(([name, value]) => [name, typeof value === "string" ? "string" : "integer"]));
      const value = rig.register("JSON", jsonObject(types))(JSON.stringify(Object.fromEntries(fields)));
      return { value, expected: [...fields.values()].map(String).sort() };
    });
    const listFilled = (value: Uint8Array) => Object.entries(rig.convert(value)).filter(([, each]) => each !== null);
    const first = records
      .toReversed()
      .map(({ value }) => listFilled(value))
      .reverse();
    const { commitCount } = rig;
    for (const [index, { value, expected }] of records.entries()) {
      expect(listFilled(value)).toEqual(first[index]!);
      expect(first[index]!.map(([, each]) => each).sort()).toEqual(expected);
    }
    expect(rig.commitCount).toBe(commitCount);
    const names = Object.keys(rig.types);
    expect(new Set(names.map(foldName)).size).toBe(names.length);
    expect(names.filter((name) => /[. ]|^_pos$|^_kafka_.*[^_]$/i.test(name))).toEqual([]);
  }
});

const makeWide = (prefix: string, count: number) =>
  jsonObject(Object.fromEntries(Array.from({ length: count }, (_, index) => [prefix + index, "integer"])));

test("beyond 1,000 columns, records become error rows and keys stay untyped", () => {
  const rig = new RowRig();
  // A new table has eight.
  const [fitting, further] = [rig.register("JSON", makeWide("a", 992)), rig.register("JSON", makeWide("b", 1))];
  expect(rig.convert(fitting('{"a991":1}'), further("{}"))).toMatchObject({ a991: "1" });
  expect(rig.convert(further("{}"))).toMatchObject({ raw: true, error: "The table would have more than 1000 columns." });
  expect({ commits: rig.commitCount, columns: Object.keys(rig.types).length }).toEqual({ commits: 1, columns: 992 });
});

test("columns without a value share their levels", () => {
  const rig = new RowRig();
  const withId = rig.register("JSON", makeWide("a", 900));
  for (let count = 0; count < 10; count++) rig.send({ value: withId('{"a5":1}') });
  expect(new Set(rig.builder.takeRowGroup().leaves.map((leaf) => leaf.definitionLevels)).size).toBeLessThan(10);
});

const optional = (id: unknown, name: unknown, type: unknown, more = {}) => ({ id, name, required: false, type, ...more });
const struct = (...fields: unknown[]) => ({ type: "struct", fields });
const list = (id: number, element: unknown, more = {}) => ({ type: "list", "element-id": id, "element-required": false, element, ...more });
const map = (id: number, key: unknown, value: unknown) => ({
  type: "map",
  "key-id": id,
  key,
  "value-id": id + 1,
  "value-required": false,
  value,
});
const toSchema = (...fields: unknown[]) => ({ "schema-id": 1, ...struct(...fields) });

const OLD = [
  optional(1, "a b", "int", { doc: "kept" }),
  optional(2, "m", map(3, "int", "float")),
  optional(5, "s", struct(optional(6, "d", "decimal(5,2)"))),
];
const BEFORE = toSchema(...OLD) as TableSchema;
const adding = (...fields: unknown[]) => toSchema(...OLD, ...fields);
const changing = (index: number, change: object) => toSchema(...OLD.with(index, { ...OLD[index]!, ...change }), optional(9, "n", "int"));
const nest = (depth: number): unknown => (depth === 0 ? "int" : list(10 + depth, nest(depth - 1)));
const many = (count: number, make: (index: number) => unknown) => adding(...Array.from({ length: count }, (_, index) => make(index)));

test("a table's next schema may add optional fields and widen types", () => {
  for (const after of [
    adding(optional(7, "größe", map(8, "string", list(10, struct(optional(11, "_pos", "date")))))),
    adding(optional(7, "deep", nest(16))),
    toSchema(...OLD.with(0, { ...OLD[0]!, type: "long" })),
    changing(1, { type: map(3, "int", "double") }),
    changing(2, { type: struct(optional(6, "d", "decimal(38, 2)"), optional(7, "e", "int")) }),
  ]) {
    expect(findEvolutionError(BEFORE, after)).toBeUndefined();
  }
});

// biome-ignore format: one line for each case
const LIES: readonly (readonly [string, unknown])[] = [
  ["is not an object", null], ["is not an object", [BEFORE]], ["is not an object", adding(7)], ["is not an object", adding(optional(7, "n", null))],
  ["changes nothing", BEFORE],
  ["no valid id", { ...adding(optional(7, "n", "int")), "schema-id": "1" }],
  ["attribute", { ...adding(optional(7, "n", "int")), "identifier-field-ids": [1] }],
  ["lost a field", toSchema(OLD[0])],
  ["attribute", toSchema(OLD[1], OLD[0], OLD[2], optional(7, "n", "int"))],
  ...[{ name: "b" }, { id: 8 }, { required: true }, { doc: "other" }].map((change) => ["attribute", changing(0, change)] as const),
  ["cannot change", changing(0, { type: "double" })], ["cannot change", changing(2, { type: "string" })],
  ["no valid type", changing(0, { type: struct(optional(7, "n", "int")) })],
  ...["decimal(4, 2)", "decimal(9, 3)"].map((type) => ["cannot change", changing(2, { type: struct(optional(6, "d", type)) })] as const),
  ["attribute", changing(1, { type: map(3, "long", "float") })], ["attribute", changing(1, { type: list(3, "int") })],
  ...[{ doc: 1 }, { doc: "x".repeat(513) }].map((more) => ["comment", adding(optional(7, "n", "int", more))] as const),
  ...[{ required: true }, { "write-default": 1 }, { "initial-default": 1 }].map((more) => ["attribute", adding(optional(7, "n", "int", more))] as const),
  ["attribute", adding(optional(7, "n", list(8, "int", { "element-required": true })))],
  ["attribute", JSON.parse(JSON.stringify(adding(optional(7, "n", "int", { x: 1 }))).replace('"x"', '"__proto__"'))],
  ...[6, 7.5, "7", 2 ** 31 - 2, undefined].map((id) => ["no new id", adding(optional(id, "n", "int"))] as const),
  ["no new id", adding(optional(7, "n", list(7, "int")))],
  ...["", "a.b", "a b", "_Partition", "\ud800", "x".repeat(513), 5].map((name) => ["name that is not allowed", adding(optional(7, name, "int"))] as const),
  ["twice", adding(optional(7, "M", "int"))],
  ...["time", "uuid", "fixed[2]", "decimal(39, 0)", "decimal(2, 3)"].map((type) => ["no valid type", adding(optional(7, "n", type))] as const),
  ["has no fields", adding(optional(7, "n", struct()))],
  ["no primitive type", adding(optional(7, "n", map(8, list(10, "int"), "int")))],
  ["levels deep", adding(optional(7, "n", nest(17)))],
  ["1000 columns", many(997, (index) => optional(7 + index, `n${index}`, "int"))],
  ["characters", many(300, (index) => optional(7 + index, `${"n".repeat(500)}${index}`, "int"))],
  ["4000 fields", many(900, (index) => optional(5 * index + 7, `n${index}`, [1, 2, 3, 4].reduce<unknown>((type, at) => list(5 * index + 7 + at, type), "int")))],
];

test("a next schema that does more than add optional fields and widen types is refused", () => {
  for (const [problem, after] of LIES)
    expect(findEvolutionError(BEFORE, after) ?? "", JSON.stringify(after).slice(0, 600)).toContain(problem);
});
