import { expect, test } from "bun:test";
import { avroFormat } from "../../../../src/schema/avro/avro-format.ts";
import { MAX_INCOMPATIBILITIES } from "../../../../src/schema/limits.ts";
import type { Direction, Incompatibility } from "../../../../src/schema/schema.ts";
import { array, field, fixed, getRefusal, holding, map, parse, record, symbols, UNREADABLE_CYCLE } from "./drafts.ts";

function compare(newer: unknown, older: unknown, direction: Direction = "backward"): Incompatibility[] {
  return avroFormat.compare(parse(newer), parse(older), direction);
}

interface Refused {
  readonly title: string;
  readonly reader: unknown;
  readonly writer: unknown;
  readonly rule: string;
  readonly path: string;
  /** The reason and the remedy, and then the new schema after each change that the remedy offers. */
  readonly backward: readonly [string, string, ...unknown[]];
  readonly forward: readonly [string, string, ...unknown[]];
}

const EMAIL = field("email", "string");
const STAMP = { type: "long", logicalType: "timestamp-millis" };
const customer = (...fields: object[]): object => holding(["null", record("Customer", fields)]);

const REFUSED: Refused[] = [
  {
    title: "a field without a default in an optional record",
    reader: customer(EMAIL),
    writer: customer(),
    rule: "READER_FIELD_MISSING_DEFAULT_VALUE",
    path: "R.v.email",
    backward: [
      'The field "email" of the new schema has no default, and the old schema does not write it.',
      'Give the field a default, such as "default": "".',
      customer({ ...EMAIL, default: "" }),
    ],
    forward: [
      'The field "email" of the old schema has no default, and the new schema does not write it.',
      'Keep the field "email" with the type "string", as in the old schema.',
      customer(EMAIL),
    ],
  },
  {
    title: "a renamed field",
    reader: record("R", [EMAIL]),
    writer: record("R", [field("id", "int"), field("mail", "string")]),
    rule: "READER_FIELD_MISSING_DEFAULT_VALUE",
    path: "R.email",
    backward: [
      "has no default",
      'Give the field a default, such as "default": "", or add "mail" to its "aliases" if it was renamed.',
      record("R", [{ ...EMAIL, default: "" }]),
      record("R", [{ ...EMAIL, aliases: ["mail"] }]),
    ],
    forward: ["has no default", 'Keep the field "email"', record("R", [field("id", "int"), field("mail", "string"), EMAIL])],
  },
  {
    title: "a record field whose default does not fit",
    reader: holding(record("S"), { default: null }),
    writer: record("R"),
    rule: "READER_FIELD_MISSING_DEFAULT_VALUE",
    path: "R.v",
    backward: [
      "of the new schema has a default that does not fit its type (null)",
      'Make the type of the field a union that begins with "null", and give the field "default": null.',
      holding(["null", record("S")], { default: null }),
    ],
    forward: ["of the old schema has a default that does not fit", 'Keep the field "v" with the type "S"', holding(record("S"))],
  },
  {
    title: "a narrower type",
    reader: holding(map(array("int"))),
    writer: holding(map(array(STAMP))),
    rule: "TYPE_MISMATCH",
    path: "R.v{}[]",
    backward: [
      `The old schema writes ${JSON.stringify(STAMP)}, which the new schema cannot read as "int".`,
      `Change the type back to ${JSON.stringify(STAMP)}, as in the old schema.`,
      holding(map(array(STAMP))),
    ],
    forward: ['which the old schema cannot read as "int".', 'Change the type back to "int"', holding(map(array("int")))],
  },
  {
    title: "a null that the reader lacks",
    reader: "string",
    writer: ["null", "string"],
    rule: "TYPE_MISMATCH",
    path: "(top level)",
    backward: ['The old schema can write "null"', 'Change the type back to ["null","string"]', ["null", "string"]],
    forward: ['The new schema can write "null"', 'Change the type back to "string"', "string"],
  },
  {
    title: "a missing branch",
    reader: holding(["null", "long"]),
    writer: holding(["null", "int", "boolean"]),
    rule: "MISSING_UNION_BRANCH",
    path: "R.v",
    backward: [
      'The old schema can write "boolean", which no branch of the union in the new schema can read.',
      'Add "boolean" to the union.',
      holding(["null", "long", "boolean"]),
    ],
    forward: ["no branch of the union in the old schema", 'Remove "boolean" from the union.', holding(["null", "int"])],
  },
  {
    title: "a branch whose name is taken by another kind",
    reader: [record("X")],
    writer: [fixed("X", 1)],
    rule: "MISSING_UNION_BRANCH",
    path: "(top level)",
    backward: ['The old schema can write the fixed "X"', 'Change the type back to ["X"], as in the old schema.', [fixed("X", 1)]],
    forward: ['The new schema can write the fixed "X"', 'Change the type back to ["X"], as in the old schema.', [record("X")]],
  },
  {
    title: "a renamed branch",
    reader: holding(["null", record("a.Client")]),
    writer: holding(["null", record("a.Customer")]),
    rule: "NAME_MISMATCH",
    path: "R.v",
    backward: [
      'The record is "a.Client" in the new schema and "a.Customer" in the old schema.',
      'Rename "a.Client" back to "a.Customer", or add "a.Customer" to its "aliases".',
      holding(["null", record("a.Customer")]),
      holding(["null", record("a.Client", [], { aliases: ["a.Customer"] })]),
    ],
    forward: ['"a.Customer" in the new schema', 'Rename "a.Customer" back to "a.Client".', holding(["null", record("a.Client")])],
  },
  {
    title: "a name that no alias can reach",
    reader: holding(fixed("a.New", 1, { aliases: [".Old"] })),
    writer: holding(fixed("Old", 1)),
    rule: "NAME_MISMATCH",
    path: "R.v",
    backward: ['The fixed is "a.New" in the new schema', 'Rename "a.New" back to "Old".', holding(fixed("Old", 1))],
    forward: ['The fixed is "Old" in the new schema', 'Rename "Old" back to "a.New".', holding(fixed("a.New", 1))],
  },
  {
    title: "another type in the place of one that still exists",
    reader: record("R", [field("a", record("A")), field("v", record("B", [EMAIL]))]),
    writer: record("R", [field("a", record("A")), field("v", "A")]),
    rule: "NAME_MISMATCH",
    path: "R.v",
    backward: ['"B" in the new schema', 'Use "A" instead of "B" here', record("R", [field("a", record("A")), field("v", "A")])],
    forward: [
      '"A" in the new schema',
      'Use "B" instead of "A" here',
      record("R", [field("a", record("A")), field("v", record("B", [EMAIL]))]),
    ],
  },
  {
    title: "missing symbols",
    reader: symbols("E", ["A"]),
    writer: symbols("E", ["C", "A", "B"], { default: "A" }),
    rule: "MISSING_ENUM_SYMBOLS",
    path: "E",
    backward: [
      'The old schema can write "C", "B", which the enum of the new schema lacks, and that enum has no default.',
      'Add "C", "B" to the symbols, or give the enum a "default".',
      symbols("E", ["A", "C", "B"]),
      symbols("E", ["A"], { default: "A" }),
    ],
    forward: ["the enum of the old schema lacks", 'Remove "C", "B" from the symbols.', symbols("E", ["A"], { default: "A" })],
  },
  {
    title: "another size",
    reader: [fixed("F", 8)],
    writer: [fixed("F", 4)],
    rule: "FIXED_SIZE_MISMATCH",
    path: "F",
    backward: ["the size 8 in the new schema and 4 in the old schema", "Change the size back to 4.", [fixed("F", 4)]],
    forward: ["the size 4 in the new schema and 8 in the old schema", "Change the size back to 8.", [fixed("F", 8)]],
  },
  {
    title: "an alias that matches a second field",
    reader: holding("int", { aliases: ["w"] }),
    writer: record("R", [field("v", "int"), field("w", "int")]),
    rule: "AMBIGUOUS_FIELD_ALIAS",
    path: "R.v",
    backward: ['several fields of the old schema: "v", "w".', 'Remove "w" from the "aliases" of the field.', holding("int")],
    forward: ['several fields of the new schema: "v", "w".', 'Remove "w" from the fields of the record.', holding("int")],
  },
];

for (const { title, reader, writer, rule, path, ...wordings } of REFUSED) {
  for (const direction of ["backward", "forward"] as const) {
    test(`${title} is refused ${direction}, and the remedy passes`, () => {
      const [newer, older] = direction === "backward" ? [reader, writer] : [writer, reader];
      const [reason, remedy, ...remedied] = wordings[direction];
      expect(compare(newer, older, direction)).toEqual([
        { rule, path, reason: expect.stringContaining(reason), remedy: expect.stringContaining(remedy) },
      ]);
      for (const schema of remedied) expect(compare(schema, older, direction)).toEqual([]);
    });
  }
}

test("a suggested default passes and can be encoded", () => {
  const types = [
    "null",
    "boolean",
    "int",
    "double",
    "bytes",
    decimal(4),
    STAMP,
    symbols("E", ["A"]),
    array("int"),
    map("int"),
    ["int", "null"],
  ];
  for (const type of types) {
    const value = JSON.parse(/"default": (.*)\.$/.exec(compare(holding(type), record("R"))[0]!.remedy)![1]!);
    expect(compare(holding(type, { default: value }), record("R"))).toEqual([]);
    expect(getRefusal(() => avroFormat.encode(parse(holding(type, { default: value })), "{}"))).toBe("(not refused)");
  }
});

test("only the promotions of the specification pass", () => {
  const kinds = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
  const passing = kinds.flatMap((from) => kinds.filter((to) => to !== from && compare(to, from).length === 0).map((to) => `${from}>${to}`));
  expect(passing.join(" ")).toBe("int>long int>float int>double long>float long>double float>double bytes>string string>bytes");
});

const decimal = (precision: number, scale?: number) => ({ type: "bytes", logicalType: "decimal", precision, scale });
const logical = (type: string, logicalType: string) => ({ type, logicalType });
const debezium = (name: string) => ({ type: "long", "connect.name": `io.debezium.time.${name}` });

test.each<[string, unknown, unknown]>([
  ["the scale of a decimal", decimal(9, 4), decimal(9, 2)],
  ["a scale that was left out", decimal(9, 2), decimal(9)],
  ["the scale of a fixed decimal", fixed("F", 8, { ...decimal(9, 4), type: "fixed" }), fixed("F", 8, { ...decimal(9, 2), type: "fixed" })],
  ["the scale in a union", ["null", decimal(9, 4)], ["null", decimal(9, 2)]],
  ["the scale in an array", array(decimal(9, 4)), array(decimal(9, 2))],
  ["a decimal to a big-decimal", logical("bytes", "big-decimal"), decimal(9, 2)],
  ["a decimal to a string", "string", decimal(9, 2)],
  ["the unit of a timestamp", logical("long", "timestamp-micros"), STAMP],
  ["the unit beside a branch that could take the number", ["double", logical("long", "timestamp-micros")], ["double", STAMP]],
  ["a timestamp to a local one", logical("long", "local-timestamp-millis"), STAMP],
  ["Debezium's unit", debezium("MicroTimestamp"), debezium("Timestamp")],
])("a change of %s passes in neither direction", (_title, newer, older) => {
  for (const direction of ["backward", "forward"] as const)
    expect(compare(holding(newer), holding(older), direction)).toMatchObject([{ rule: "LOGICAL_TYPE_MISMATCH" }]);
});

test("a promotion does not turn days into milliseconds", () => {
  expect(compare(holding(STAMP), holding(logical("int", "date")))).toEqual([
    {
      rule: "LOGICAL_TYPE_MISMATCH",
      path: "R.v",
      reason: "The values are timestamp-millis in the new schema and date in the old schema, so the new schema would misread them.",
      remedy: "Change the type back to date, and use a new field for timestamp-millis.",
    },
  ]);
});

test("a reader's decimal may have more digits, but not fewer", () => {
  expect(compare(decimal(12, 2), decimal(9, 2))).toEqual([]);
  expect(compare(decimal(12, 2), decimal(9, 2), "forward")).toMatchObject([
    { reason: expect.stringContaining("decimal(12, 2) in the new") },
  ]);
});

test("a logical type that is unknown, invalid or only spelled differently changes no meaning", () => {
  expect(compare(logical("long", "cents"), STAMP)).toEqual([]);
  expect(compare(decimal(2, 4), decimal(9, 2))).toEqual([]);
  expect(compare(decimal(9, 0), decimal(9))).toEqual([]);
  expect(compare(debezium("Timestamp"), STAMP)).toEqual([]);
  expect(compare(logical("string", "uuid"), "string")).toEqual([]);
});

test("namespaces, a removed logical type, order, removed fields and unneeded defaults do not matter", () => {
  const older = record("a.R", [field("gone", "int"), field("at", STAMP), EMAIL]);
  expect(compare(record("b.R", [{ ...EMAIL, default: null, aliases: ["email"] }, field("at", "long")]), older)).toEqual([]);
});

test("any fitting branch may read a record", () => {
  expect(compare([record("a.R", [EMAIL]), record("b.R")], record("a.R"))).toEqual([]);
  expect(compare([record("b.R", [field("other", "int")]), record("a.R", [EMAIL])], record("a.R"))).toMatchObject([{ path: "R.email" }]);
});

test("a recursive type passes unless something in its cycle fails", () => {
  const list = (value: string): object => record("Node", [field("next", ["null", "Node"]), field("value", value)]);
  expect(compare(list("long"), list("int"))).toEqual([]);
  expect(compare(list("int"), list("long"))).toMatchObject([{ path: "Node.value" }]);
  expect(compare(JSON.parse(UNREADABLE_CYCLE.schema), JSON.parse(UNREADABLE_CYCLE.writer))).toMatchObject([{ path: "R.v.a[].added" }]);
});

test("a default that needs itself counts as none", () => {
  const endless = record("R", [field("a", ["R", map("int"), "null"], { default: {} }), field("b", "R", { default: {} })]);
  expect(compare(endless, record("R"))).toMatchObject([{ path: "R.b" }]);
});

test("2 to the power of 5,000 paths through references are compared without recursion", () => {
  const make = (leaf: string) => {
    const levels = Array.from({ length: 5000 }, (_, at) =>
      record(
        `L${at}`,
        ["a", "b"].map((name) => field(name, at === 0 ? leaf : `L${at - 1}`)),
      ),
    );
    return parse("L4999", levels);
  };
  const [narrow, wide] = [make("int"), make("long")];
  expect(avroFormat.compare(wide, narrow, "backward")).toEqual([]);
  expect(avroFormat.compare(wide, narrow, "forward").map(({ path }) => path.length < 250 && path.slice(-4))).toEqual([".a.a", ".a.b"]);
  expect(getRefusal(() => avroFormat.print(wide, "resolved"))).toContain("levels deep");
});

test("large unions are matched by name, and too many pairs are refused", () => {
  const union = (length: number, name: (at: number) => string): object[] => Array.from({ length }, (_, at) => record(name(at)));
  expect(
    compare(
      union(3000, (at) => `R${at}`),
      union(3000, (at) => `R${2999 - at}`),
    ),
  ).toEqual([]);
  const twins = union(600, (at) => `n${at}.R`);
  expect(getRefusal(() => compare(twins, twins))).toBe("The schemas are too complex to compare.");
});

test("the number of incompatibilities is limited", () => {
  const fields = Array.from({ length: 50 }, (_, at) => field(`f${at}`, "int"));
  expect(compare(record("R", fields), record("R"))).toHaveLength(MAX_INCOMPATIBILITIES);
  expect(
    compare(
      record("R", fields),
      record(
        "R",
        fields.map((one) => ({ ...one, type: "long" })),
      ),
    ),
  ).toHaveLength(MAX_INCOMPATIBILITIES);
});
