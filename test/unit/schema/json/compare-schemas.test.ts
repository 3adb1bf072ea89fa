// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { jsonFormat } from "../../../../src/schema/json/json-format.ts";
import { MAX_INCOMPATIBILITIES } from "../../../../src/schema/limits.ts";
import { SchemaError } from "../../../../src/schema/schema.ts";
import {
  closed,
  compare,
  DRAFT_4,
  DRAFT_2020,
  INTEGER,
  type Keywords,
  NULL,
  NUMBER,
  open,
  parse,
  type Schema,
  STRING,
  when,
} from "./support.ts";

const ref = (name: string | number) => ({ $ref: `#/definitions/${name}` });
const times = <Item>(length: number, make: (index: number) => Item) => Array.from({ length }, (_, index) => make(index));
const tagged = (kind: unknown, more: Keywords = {}) => closed({ kind: { const: kind }, ...more }, { required: ["kind"] });
const listPlaces = (...args: Parameters<typeof compare>) => compare(...args).map(({ rule, path }) => `${rule} ${path}`);

test("the refusal of an optional property in an open object explains itself", () => {
  expect(compare(open({ id: INTEGER }), open({ id: INTEGER, email: STRING }))).toEqual([
    {
      rule: "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
      path: "#/properties/email",
      reason:
        'The old schema does not declare "email" and lacks "additionalProperties": false, so its records may have "email" with any value, ' +
        "but the new schema accepts only some values there, even if the property is optional.",
      remedy:
        'Give "email" the schema {}, which accepts any value, or start again from a version with "additionalProperties": false, ' +
        "to which optional properties can be added.",
    },
  ]);
});

test.each<[string, Schema, Schema]>([
  ["a closed object gains an optional property", closed({ a: STRING }), closed({ a: STRING, b: STRING })],
  ["an open object loses a property", open({ a: STRING, b: STRING }), open({ a: STRING })],
  ["a type becomes nullable", open({ a: STRING }), { oneOf: [NULL, open({ a: { type: ["string", "null"] } })] }],
  ["a list of types becomes a union", { type: ["integer", "null"] }, { oneOf: [NULL, NUMBER] }],
  ["an enum becomes its type", { enum: ["ab", "ac"] }, { ...STRING, pattern: "^a", maxLength: 2 }],
  ["a oneOf of open objects gains a branch", { oneOf: [open({ a: STRING })] }, { oneOf: [open({ b: STRING }), open({ a: STRING })] }],
  ["an exclusive bound is lowered to the next integer", { ...INTEGER, exclusiveMinimum: 0 }, { ...NUMBER, minimum: 1 }],
  ["a bound becomes inclusive", { exclusiveMaximum: 1 }, { maximum: 1 }],
  ["a 64-bit bound grows by one", '{"maximum":9223372036854775806}', '{"maximum":9223372036854775807}'],
  ["multipleOf becomes a decimal divisor", { multipleOf: 0.3 }, { multipleOf: 0.1 }],
  ["a property named __proto__ is added", '{"additionalProperties":false}', '{"properties":{"__proto__":{}},"additionalProperties":false}'],
  ["a part of allOf is widened", { allOf: [open({ a: INTEGER }), open({ b: NULL })] }, open({ b: NULL, a: NUMBER })],
  ["then is widened", when(open({}), open({ a: INTEGER }), NULL), when(open({}), open({ a: NUMBER }), NULL)],
  ["not excludes less", { not: NUMBER }, { not: INTEGER }],
  [
    "a property is widened beside a pattern that RE2 cannot run",
    closed({ a: INTEGER }, { patternProperties: { "^(?!a)": STRING } }),
    closed({ a: NUMBER }, { patternProperties: { "^(?!a)": STRING } }),
  ],
  [
    "a property is added beside a union and unevaluatedProperties",
    { $schema: DRAFT_2020, anyOf: [open({ a: STRING }), open({ b: STRING })], unevaluatedProperties: false },
    { $schema: DRAFT_2020, anyOf: [open({ a: STRING }), open({ b: STRING })], unevaluatedProperties: false, properties: { c: NULL } },
  ],
])("compatible in one direction only: %s", (_name, writer, reader) => {
  expect(compare(writer, reader)).toEqual([]);
  expect(compare(reader, writer)).not.toEqual([]);
});

test.each<[string, Schema, Schema]>([
  ["a definition is renamed", { items: ref("a"), definitions: { a: STRING } }, { items: ref("b"), definitions: { b: STRING } }],
  ["a definition is written in", { not: ref("a"), definitions: { a: STRING } }, { not: STRING }],
  ["branches are reordered", { oneOf: [tagged(1), tagged(2)] }, { oneOf: [tagged(2), tagged(1)] }],
  ["anyOf becomes oneOf with tags", { anyOf: [tagged(1), tagged(2)] }, { oneOf: [tagged(1), tagged(2)] }],
  ["an enum becomes a union of constants", { enum: [1, "a"] }, { oneOf: [{ const: "a" }, { const: 1 }] }],
  ["a number is written differently", '{"minimum":100,"enum":[100]}', '{"minimum":1e2,"enum":[100.0]}'],
  [
    "the draft changes",
    { $schema: DRAFT_4, minimum: 0, exclusiveMinimum: true, items: [STRING], additionalItems: false, dependencies: { a: ["b"] } },
    { $schema: DRAFT_2020, exclusiveMinimum: 0, prefixItems: [STRING], items: false, dependentRequired: { a: ["b"] } },
  ],
])("compatible in both directions: %s", (_name, a, b) => {
  expect([...compare(a, b), ...compare(b, a)]).toEqual([]);
});

test("the two lenient rules do not apply below not", () => {
  const required = closed({ a: { default: 1 } }, { required: ["a"] });
  expect(listPlaces({ not: required }, { not: closed({ a: {} }) })).toEqual(["NOT_MISMATCH #"]);
  expect(listPlaces({ not: { oneOf: [STRING, { maxLength: 1 }] } }, { not: STRING })).toEqual(["NOT_MISMATCH #"]);
});

test("the path is in the new schema, also behind a reference and within a nullable union", () => {
  const writer = open({ a: { oneOf: [NULL, ref("old")] } }, { definitions: { old: open({ b: NUMBER }) } });
  const reader = open({ a: { oneOf: [open({ b: INTEGER }), NULL] } });
  expect(listPlaces(writer, reader, "backward")).toEqual(["TYPE_MISMATCH #/properties/a/oneOf/0/properties/b"]);
  expect(listPlaces(writer, reader, "forward")).toEqual(["TYPE_MISMATCH #/definitions/old/properties/b"]);
});

test("each place where the new schema lacks a subschema has its own path", () => {
  const reader = open({ a: { items: ref("text") }, b: { items: ref("text") } }, { definitions: { text: STRING } });
  const places = ["TYPE_MISMATCH #/properties/a/items", "TYPE_MISMATCH #/properties/b/items"];
  expect(listPlaces(open({ a: {}, b: {} }), reader, "forward")).toEqual(places);
});

test("a change in a registered reference is found", () => {
  const withAddress = (zip: Keywords) => parse(open({ address: { $ref: "address.json" } }), { "address.json": open({ zip }) });
  expect(jsonFormat.compare(withAddress(NUMBER), withAddress(INTEGER), "backward")).toEqual([]);
  expect(jsonFormat.compare(withAddress(NUMBER), withAddress(INTEGER), "forward")).toMatchObject([
    { path: "address.json#/properties/zip" },
  ]);
});

test("a recursive property that is added to an open object gets the usual refusal", () => {
  expect(listPlaces(open({}), open({ next: { $ref: "#" } }))).toEqual(["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/next"]);
});

test("what passed under an assumption about a recursive schema is checked again if the assumption fails", () => {
  const definitions = (value: Keywords) => ({ a: open({ b: ref("b"), value }), b: open({ a: ref("a") }) });
  const writer = open({ first: ref("a"), second: ref("b") }, { definitions: definitions(NUMBER) });
  const reader = open({ first: { anyOf: [ref("a"), open({})] }, second: ref("b") }, { definitions: definitions(INTEGER) });
  expect(listPlaces(writer, reader)).toEqual(["TYPE_MISMATCH #/definitions/a/properties/value"]);
});

test("the number of incompatibilities is limited", () => {
  const wide = (schema: Keywords) => open({ ...times(100, () => schema) });
  expect(compare(wide(STRING), wide(NULL))).toHaveLength(MAX_INCOMPATIBILITIES);
});

const chain = (length: number, link: (next: Keywords) => Keywords, last: Keywords) => ({
  ...ref(0),
  definitions: { ...times(length, (index) => link(ref(index + 1))), [length]: last },
});

test.each<[string, (leaf: Keywords) => Keywords]>([
  ["definitions that are each used twice", (leaf) => chain(300, (next) => open({ a: next, b: next }), leaf)],
  ["nested unions", (leaf) => chain(80, (next) => ({ anyOf: [tagged(1, { next }), tagged(2, { next })] }), leaf)],
  ["many unions side by side", (leaf) => ({ allOf: times(40, (at) => ({ anyOf: [open({ [at]: leaf }), open({ [-at - 1]: leaf })] })) })],
  ["a union of many events", (leaf) => ({ oneOf: times(300, (kind) => tagged(kind, { leaf })) })],
  [
    "definitions that all refer to each other",
    (leaf) => ({ ...ref(0), definitions: { ...times(50, () => closed({ ...times(50, ref), leaf })) } }),
  ],
])("a comparison stays within its steps with %s", (_name, make) => {
  expect(compare(make(INTEGER), make(NUMBER))).toEqual([]);
  expect(compare(make(NUMBER), make(INTEGER))).not.toEqual([]);
});

test("a very long chain of definitions is compatible with itself, and a change at its end is refused as too complex", () => {
  const make = (last: Keywords) => chain(3000, (next) => open({ next }), last);
  expect(compare(make(STRING), make(STRING))).toEqual([]);
  expect(() => compare(make(INTEGER), make(NUMBER))).toThrow(SchemaError);
});
