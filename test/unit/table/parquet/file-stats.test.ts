import { expect, test } from "bun:test";
import type { ColumnType, PrimitiveType } from "../../../../src/schema/columns/table-schema.ts";
import type { ColumnStats } from "../../../../src/table/files/data-file.ts";
import { encodePrimitive, makeRandomRows, makeSchema, PRIMITIVES, writeRows } from "../../../support/lake/parquet-rows.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

/** Each list of values is a row group. */
function describeValues(type: ColumnType, ...groups: unknown[][]): ColumnStats {
  return writeRows(makeSchema({ a: type }), ...groups.map((values) => values.map((a) => ({ a })))).columns[0]!;
}

function getBounds(type: PrimitiveType, ...groups: unknown[][]): (string | undefined)[] {
  const { lower, upper } = describeValues(type, ...groups);
  return [lower, upper].map((bound) => bound && Buffer.from(bound, "base64").toString(type === "string" ? "utf8" : "hex"));
}

test("bounds have Iceberg's form and order", () => {
  expect(getBounds("boolean", [true], [false])).toEqual(["00", "01"]);
  expect(getBounds("int", [256], [-2], [1])).toEqual(["feffffff", "00010000"]);
  expect(getBounds("long", ["9007199254740992"], ["9007199254740993"])).toEqual(["0000000000002000", "0100000000002000"]);
  expect(getBounds("binary", ["80", "7f"], ["7f00"])).toEqual(["7f", "80"]);
  expect(getBounds("string", ["😀"], ["\uffff"])).toEqual(["\uffff", "😀"]);
  expect(getBounds("string", ["", "\ufeffa"])).toEqual(["", "\ufeffa"]);
});

test.each(["decimal(9, 2)", "decimal(18, 2)", "decimal(38, 2)"] as const)("%s has signed bounds in the fewest bytes", (type) => {
  expect(getBounds(type, ["1.28"], ["-1.28", "0.01"])).toEqual(["80", "0080"]);
  expect(getBounds(type, ["-0.01"], ["-1.29"])).toEqual(["ff7f", "ff"]);
  expect(getBounds(type, ["0.00"])).toEqual(["00", "00"]);
});

test("each precision holds its greatest number", () => {
  for (let precision = 1; precision <= 38; precision++) {
    const nines = "9".repeat(precision);
    expect(BigInt(`0x${getBounds(`decimal(${precision}, 0)`, [nines, `-${nines}`])[1]}`)).toBe(BigInt(nines));
  }
});

test("a bound of zero includes both zeros, and a NaN removes the bounds", () => {
  for (const zero of [0, -0]) {
    expect(getBounds("float", [zero])).toEqual(["00000080", "00000000"]);
    expect(getBounds("double", [zero])).toEqual(["0000000000000080", "0000000000000000"]);
  }
  for (const type of ["float", "double"] as const) {
    expect(describeValues(type, [1], ["NaN", 2, null], ["NaN"])).toMatchObject({ valueCount: 5, nullCount: 1, nanCount: 2 });
    expect(getBounds(type, [1], ["NaN", 2])).toEqual([undefined, undefined]);
    expect(describeValues(type, [null]).nanCount).toBe(0);
  }
});

test("nulls are counted, and bound nothing", () => {
  expect(getBounds("int", [null], [null])).toEqual([undefined, undefined]);
  expect(getBounds("int", [null], [7, null])).toEqual(["07000000", "07000000"]);
  const struct = { type: "struct", fields: [{ id: 5, name: "b", required: false, type: "int" }] } as const;
  expect(describeValues(struct, [null, { b: null }, { b: 1 }])).toMatchObject({ fieldId: 5, valueCount: 3, nullCount: 2 });
});

test("a long value is cut to 16 bytes or code points, and its upper bound is raised", () => {
  const [a, top] = ["a".repeat(15), "\u{10ffff}"];
  expect(getBounds("string", [`${a}b`])).toEqual([`${a}b`, `${a}b`]);
  expect(getBounds("string", [`${a}😀z`])).toEqual([`${a}😀`, `${a}😁`]);
  expect(getBounds("string", [`${a}\ud7ffz`])[1]).toBe(`${a}\ue000`);
  expect(getBounds("string", [`${a}${top}z`])[1]).toBe(`${"a".repeat(14)}b`);
  expect(getBounds("string", [top.repeat(20)])).toEqual([top.repeat(16), undefined]);
  expect(getBounds("binary", [`01${"ff".repeat(16)}`])).toEqual([`01${"ff".repeat(15)}`, "02"]);
  expect(getBounds("binary", ["ff".repeat(100)])).toEqual(["ff".repeat(16), undefined]);
});

test("only 100 columns outside lists and maps are described, and the record's place always", () => {
  const list = { type: "list", "element-id": 999, "element-required": false, element: "int" } as const;
  const many = Object.fromEntries(Array.from({ length: 110 }, (_, at) => [`c${at}`, "int" as const]));
  const schema = makeSchema({ list, _kafka_value: "binary", _kafka_error: "string", ...many, _kafka_offset: "long" });
  const { columns } = writeRows(schema, [{ list: [1], _kafka_value: "01", _kafka_error: "e", c0: 1, _kafka_offset: "1" }]);
  expect(columns.map(({ fieldId }) => fieldId)).toEqual([...Array.from({ length: 100 }, (_, at) => at + 2), 114]);
  expect(columns.filter(({ lower, upper }) => (lower ?? upper) !== undefined).map(({ fieldId }) => fieldId)).toEqual([4, 114]);
});

/** As a value that `<=` compares in Iceberg's order. */
function toComparable(type: PrimitiveType, littleEndian: Buffer): string | number | bigint {
  if (type === "string" || type === "binary") return littleEndian.toString("hex");
  if (type === "float" || type === "double") return type === "float" ? littleEndian.readFloatLE() : littleEndian.readDoubleLE();
  return BigInt.asIntN(8 * littleEndian.length, BigInt(`0x${Buffer.from(littleEndian).reverse().toString("hex")}`));
}

test.each([...PRIMITIVES])("random values of %s lie within their bounds", (type) => {
  const [random, schema] = [new SeededRandom(1), makeSchema({ a: type })];
  let boundCount = 0;
  for (let round = 0; round < 60; round++) {
    const groups = Array.from({ length: 1 + random.nextInt(3) }, () => makeRandomRows(random, schema, 1 + random.nextInt(3)));
    const stats = writeRows(schema, ...groups).columns[0]!;
    const [lower, upper] = [stats.lower, stats.upper].map((bound) => {
      const bytes = bound === undefined ? undefined : Buffer.from(bound, "base64");
      return bytes && toComparable(type, type.startsWith("decimal") ? bytes.reverse() : bytes);
    });
    const values = groups.flat().flatMap(({ a }) => (a === null ? [] : [toComparable(type, encodePrimitive(type, a))]));
    expect(values.filter((value) => !((lower ?? value) <= value && value <= (upper ?? value)) && !Number.isNaN(value))).toEqual([]);
    if (lower !== undefined && upper !== undefined) boundCount++;
  }
  expect(boundCount).toBeGreaterThan(45);
});
