/** The rules of src/schema/json/README.md. Each has a refused pair, and the two accepted pairs that its two remedies lead to. */
import { closed, DRAFT_2020, INTEGER, type Keywords, NULL, NUMBER, open, STRING, when } from "./support.ts";

export interface RuleCase {
  /** The first column of the table in the documentation. */
  readonly name: string;
  /** Two if the direction changes the name: for backward, and for forward. */
  readonly rule: string | readonly [string, string];
  readonly writer: Keywords;
  readonly reader: Keywords;
  /** A value that the writer accepts and the reader refuses. */
  readonly witness: unknown;
  /** The beginning of the remedy for a new reader, and the reader after it. */
  readonly loosen: readonly [string, Keywords];
  /** The same for a new writer. */
  readonly tighten: readonly [string, Keywords];
}

const array = (more: Keywords): Keywords => ({ type: "array", ...more });
const tuple = (items: unknown[], additionalItems: unknown = true) => array({ items, additionalItems });
const tagged = (kind: string) => open({ kind: { const: kind } }, { required: ["kind"] });
const tree = (value: Keywords) => open({ value, children: array({ items: { $ref: "#" } }) });
const sealed = (properties: Keywords) => ({ $schema: DRAFT_2020, allOf: [open(properties)], unevaluatedProperties: false });
const SHORT = { ...STRING, maxLength: 2 };

/** One keyword with a loose and a tight value, and the same keyword only in the reader. */
function limit(keyword: string, rule: string, type: string, values: [unknown, unknown], witness: unknown, remedies: string[]): RuleCase[] {
  const [writer, reader] = [
    { type, [keyword]: values[0] },
    { type, [keyword]: values[1] },
  ];
  const [loosen = "", tighten = "", remove = `Remove "${keyword}".`] = remedies;
  const common = { name: `\`${keyword}\``, rule, reader, witness, tighten: [tighten, reader] } as const;
  return [
    { ...common, writer, loosen: [loosen, writer] },
    { ...common, writer: { type }, loosen: [remove, { type }] },
  ];
}

function count(keyword: string, rule: string, type: string, witness: unknown): RuleCase[] {
  const [loose, tight, wider, narrower] = keyword.startsWith("min") ? [1, 2, "less", "more"] : [2, 1, "more", "less"];
  const remedies = [`Set "${keyword}" to ${loose} or ${wider}.`, `Set "${keyword}" to ${tight} or ${narrower}.`];
  return limit(keyword, rule, type, [loose, tight], witness, remedies);
}

function bound(keyword: string, side: "minimum" | "maximum"): RuleCase[] {
  const [loose, tight, wider, narrower] = side === "minimum" ? [1, 3, "less", "more"] : [3, 1, "more", "less"];
  const kind = `${keyword === side ? "a" : "an exclusive"} ${side}`;
  const remedies = [`Use ${kind} of ${loose} or ${wider}`, `Use ${kind} of ${tight} or ${narrower}.`, `Remove the ${side}.`];
  return limit(keyword, `${side.toUpperCase()}_MISMATCH`, "number", [loose, tight], 2, remedies);
}

const VALUE_RULES: RuleCase[] = [
  {
    name: "Primitive type",
    rule: "TYPE_MISMATCH",
    writer: NUMBER,
    reader: INTEGER,
    witness: 0.5,
    loosen: ['Set "type" to "number".', NUMBER],
    tighten: ['Set "type" to "integer".', INTEGER],
  },
  {
    name: "List of types",
    rule: "TYPE_MISMATCH",
    writer: { type: ["integer", "null"] },
    reader: { type: ["number", "string"] },
    witness: null,
    loosen: ['Set "type" to ["string","number","null"].', { type: ["string", "number", "null"] }],
    tighten: ['Set "type" to "integer".', INTEGER],
  },
  ...count("minLength", "MIN_LENGTH_MISMATCH", "string", "a"),
  ...count("maxLength", "MAX_LENGTH_MISMATCH", "string", "ab"),
  ...limit("pattern", "PATTERN_MISMATCH", "string", ["^a", "^b"], "a", ['Set "pattern" to "^a"', 'Set "pattern" to "^b".']),
  ...bound("minimum", "minimum"),
  ...bound("exclusiveMinimum", "minimum"),
  ...bound("maximum", "maximum"),
  ...bound("exclusiveMaximum", "maximum"),
  ...limit("multipleOf", "MULTIPLE_OF_MISMATCH", "number", [2, 4], 2, [
    'Set "multipleOf" to 2 or to a div',
    'Set "multipleOf" to 4 or to a mul',
  ]),
  {
    name: "`enum`",
    rule: "ENUM_VALUE_MISSING",
    writer: { enum: ["a", "b"] },
    reader: { enum: ["c", "a"] },
    witness: "b",
    loosen: ['List "b" in "enum" too.', { enum: ["c", "a", "b"] }],
    tighten: ['Remove "b" from "enum".', { enum: ["a"] }],
  },
  {
    name: "`enum`",
    rule: "ENUM_MISMATCH",
    writer: STRING,
    reader: { ...STRING, enum: ["a"] },
    witness: "b",
    loosen: ['Remove "enum"', STRING],
    tighten: ['Use the same "enum"', { ...STRING, enum: ["a"] }],
  },
  {
    name: "`const`",
    rule: "ENUM_VALUE_MISSING",
    writer: { const: 1 },
    reader: { const: 2 },
    witness: 1,
    loosen: ['List 1 in "enum" too.', { enum: [2, 1] }],
    tighten: ["Keep the values of the old schema.", { const: 2 }],
  },
];

const OBJECT_RULES: RuleCase[] = [
  {
    name: "Property in both",
    rule: "TYPE_MISMATCH",
    writer: open({ a: STRING, b: NUMBER }),
    reader: open({ b: INTEGER, a: STRING }),
    witness: { b: 0.5 },
    loosen: ['Set "type" to "number".', open({ b: NUMBER, a: STRING })],
    tighten: ['Set "type" to "integer".', open({ a: STRING, b: INTEGER })],
  },
  {
    name: "Property only in the reader",
    rule: ["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "PROPERTY_REMOVED_FROM_OPEN_CONTENT_MODEL"],
    writer: open({ a: STRING }),
    reader: open({ a: STRING, b: STRING }),
    witness: { b: 1 },
    loosen: ['Give "b" the schema {}', open({ a: STRING, b: {} })],
    tighten: ['Keep "b" as the old schema declares it, or set "additionalProperties" to false.', closed({ a: STRING })],
  },
  {
    name: "Property only in the reader",
    rule: ["PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL", "PROPERTY_REMOVED_FROM_PARTIALLY_OPEN_CONTENT_MODEL"],
    writer: open({}, { additionalProperties: STRING }),
    reader: open({ b: INTEGER }),
    witness: { b: "x" },
    loosen: ['Give "b" the schema that the old schema has at #/additionalProperties.', open({ b: STRING })],
    tighten: ['Keep "b" as the old schema declares it.', open({ b: INTEGER }, { additionalProperties: STRING })],
  },
  {
    name: "Property only in the writer",
    rule: ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "PROPERTY_ADDED_TO_CLOSED_CONTENT_MODEL"],
    writer: closed({ a: STRING, b: STRING }),
    reader: closed({ a: STRING }),
    witness: { b: "x" },
    loosen: ['Keep "b" as the old schema declares it, or remove "additionalProperties".', open({ a: STRING })],
    tighten: ['Remove "b".', closed({ a: STRING })],
  },
  {
    name: "Property only in the writer",
    rule: ["PROPERTY_REMOVED_FROM_PARTIALLY_OPEN_CONTENT_MODEL", "PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL"],
    writer: closed({ s_b: INTEGER }),
    reader: open({}, { patternProperties: { "^s_": STRING } }),
    witness: { s_b: 1 },
    loosen: ["Remove #/patternProperties/^s_.", open({}, { patternProperties: {} })],
    tighten: ['Give "s_b" the schema that the old schema has at #/patternProperties/^s_.', closed({ s_b: STRING })],
  },
  {
    name: "`required`",
    rule: "REQUIRED_PROPERTY_MISSING",
    writer: open({ a: STRING, b: STRING }, { required: ["a"] }),
    reader: open({ a: STRING, b: STRING }, { required: ["b"] }),
    witness: { a: "x" },
    loosen: ['Remove "b" from "required".', open({ a: STRING, b: STRING })],
    tighten: ['List "b" in "required".', open({ a: STRING, b: STRING }, { required: ["a", "b"] })],
  },
  {
    name: "`required` with `default`",
    rule: "REQUIRED_PROPERTY_MISSING",
    writer: closed({}),
    reader: closed({ b: STRING }, { required: ["b"] }),
    witness: {},
    loosen: ['Remove "b" from "required", or give it a "default".', closed({ b: { ...STRING, default: "" } }, { required: ["b"] })],
    tighten: ['Keep "b" as the old schema declares it, and list it', closed({ b: STRING }, { required: ["b"] })],
  },
  {
    name: "`required` with `default`",
    rule: "REQUIRED_PROPERTY_MISSING",
    writer: open({ b: STRING }),
    reader: open({ b: { ...STRING, default: "" } }, { required: ["b"] }),
    witness: {},
    loosen: ['Remove "b" from "required".', open({ b: { ...STRING, default: "" } })],
    tighten: ['List "b" in "required".', open({ b: STRING }, { required: ["b"] })],
  },
  {
    name: "`additionalProperties`",
    rule: "ADDITIONAL_PROPERTIES_MISMATCH",
    writer: open({}),
    reader: open({}, { additionalProperties: STRING }),
    witness: { b: 1 },
    loosen: ['Remove "additionalProperties".', open({})],
    tighten: ['Set "additionalProperties" to false.', closed({})],
  },
  {
    name: "`patternProperties`",
    rule: "PATTERN_PROPERTIES_MISMATCH",
    writer: closed({}, { patternProperties: { "^s_": STRING, "^i_": INTEGER } }),
    reader: closed({}, { patternProperties: { "^s_": STRING } }),
    witness: { i_a: 1 },
    loosen: ['Keep "^i_" in "patternProperties"', closed({}, { patternProperties: { "^s_": STRING, "^i_": INTEGER, "^n_": NULL } })],
    tighten: ['Remove "^i_" from "patternProperties".', closed({}, { patternProperties: { "^s_": STRING } })],
  },
  {
    name: "`patternProperties`",
    rule: "PATTERN_PROPERTIES_MISMATCH",
    writer: open({}),
    reader: open({}, { patternProperties: { "^s_": STRING } }),
    witness: { s_a: 1 },
    loosen: ['Remove "^s_" from "patternProperties".', open({})],
    tighten: ['Keep "^s_" in "patternProperties"', open({}, { patternProperties: { "^s_": STRING } })],
  },
  ...count("minProperties", "MIN_PROPERTIES_MISMATCH", "object", { a: 1 }),
  ...count("maxProperties", "MAX_PROPERTIES_MISMATCH", "object", { a: 1, b: 1 }),
  {
    name: "`dependencies`",
    rule: "DEPENDENCIES_MISMATCH",
    writer: open({}, { dependencies: { a: ["b"] } }),
    reader: open({}, { dependencies: { a: ["c"] } }),
    witness: { a: 1, b: 1 },
    loosen: ['Remove "c" from the dependencies of "a".', open({}, { dependencies: { a: [] } })],
    tighten: ['Add "c" to the dependencies of "a".', open({}, { dependencies: { a: ["b", "c"] } })],
  },
  {
    name: "`dependencies`",
    rule: "DEPENDENCIES_MISMATCH",
    writer: open({}),
    reader: open({}, { dependencies: { a: open({ b: STRING }) } }),
    witness: { a: 1, b: 1 },
    loosen: ['Remove the dependency of "a".', open({})],
    tighten: ['Keep the dependency of "a"', open({ c: NULL }, { dependencies: { a: open({ b: STRING }) } })],
  },
  ...keyword("propertyNames", "PROPERTY_NAMES_MISMATCH", open({}), { maxLength: 1 }, { ab: 1 }),
  {
    name: "`unevaluatedProperties`",
    rule: ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "PROPERTY_ADDED_TO_CLOSED_CONTENT_MODEL"],
    writer: sealed({ a: STRING, b: STRING }),
    reader: sealed({ a: STRING }),
    witness: { b: "x" },
    loosen: ['Keep "b" as the old schema declares it, or remove "unevaluatedProperties".', sealed({ a: STRING, b: STRING, c: NULL })],
    tighten: ['Remove "b".', sealed({ a: SHORT })],
  },
];

/** A keyword that only the reader has. */
function keyword(name: string, rule: string, writer: Keywords, value: unknown, witness: unknown): RuleCase[] {
  const reader = { ...writer, [name]: value };
  const remedies = { loosen: [`Remove "${name}".`, writer], tighten: [`Use the same "${name}"`, { ...reader, maxLength: 9 }] } as const;
  return [{ name: `\`${name}\``, rule, writer, reader, witness, ...remedies }];
}

const ARRAY_RULES: RuleCase[] = [
  {
    name: "`items`",
    rule: "TYPE_MISMATCH",
    writer: array({ items: NUMBER }),
    reader: array({ items: INTEGER }),
    witness: [0.5],
    loosen: ['Set "type" to "number".', array({ items: NUMBER })],
    tighten: ['Set "type" to "integer".', array({ items: INTEGER })],
  },
  {
    name: "Tuple item in both",
    rule: "TYPE_MISMATCH",
    writer: tuple([STRING, NUMBER]),
    reader: tuple([STRING, INTEGER]),
    witness: ["a", 0.5],
    loosen: ['Set "type" to "number".', tuple([STRING, NUMBER])],
    tighten: ['Set "type" to "integer".', tuple([STRING, INTEGER])],
  },
  {
    name: "Tuple item only in the reader",
    rule: ["ITEM_ADDED_TO_OPEN_CONTENT_MODEL", "ITEM_REMOVED_FROM_OPEN_CONTENT_MODEL"],
    writer: tuple([STRING]),
    reader: tuple([STRING, INTEGER]),
    witness: ["a", "b"],
    loosen: ["Give item 1 the schema {}", tuple([STRING, {}])],
    tighten: ['Keep item 1 as the old schema declares it, or set "maxItems" to 1.', { ...tuple([STRING]), maxItems: 1 }],
  },
  {
    name: "Tuple item only in the writer",
    rule: ["ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", "ITEM_ADDED_TO_CLOSED_CONTENT_MODEL"],
    writer: tuple([STRING, INTEGER], false),
    reader: tuple([STRING], false),
    witness: ["a", 1],
    loosen: ["Keep item 1 as the old schema declares it.", tuple([STRING, INTEGER, NULL], false)],
    tighten: ["Remove item 1.", tuple([STRING], false)],
  },
  {
    name: "`additionalItems`",
    rule: "ADDITIONAL_ITEMS_MISMATCH",
    writer: tuple([STRING]),
    reader: tuple([STRING], false),
    witness: ["a", 1],
    loosen: ['Remove "additionalItems".', array({ items: [STRING] })],
    tighten: ['Set "additionalItems" to false.', tuple([STRING], false)],
  },
  ...count("minItems", "MIN_ITEMS_MISMATCH", "array", [1]),
  ...count("maxItems", "MAX_ITEMS_MISMATCH", "array", [1, 2]),
  ...limit("uniqueItems", "UNIQUE_ITEMS_MISMATCH", "array", [false, true], [1, 1], ['Remove "uniqueItems".', 'Set "uniqueItems" to true.']),
  ...keyword("contains", "CONTAINS_MISMATCH", array({}), STRING, [1]),
];

/** Both schemas are unions, only the reader is one, and only the writer is one. */
function union(keyword: "anyOf" | "oneOf"): RuleCase[] {
  const of = (...branches: unknown[]) => ({ [keyword]: branches });
  const name = `\`${keyword}\``;
  const [a, b, c] = [tagged("a"), tagged("b"), tagged("c")];
  return [
    {
      name,
      rule: "UNION_BRANCH_MISSING",
      writer: of(a, b),
      reader: of(c, a),
      witness: { kind: "b" },
      loosen: [`Add a branch with the object values that the old schema allows at #/${keyword}/1.`, of(c, a, b)],
      tighten: ["Remove this alternative", of(a)],
    },
    {
      name: "Union only in the reader",
      rule: "UNION_BRANCH_MISSING",
      writer: STRING,
      reader: of(NULL, NUMBER),
      witness: "a",
      loosen: ["Add a branch with the string values", of(NULL, NUMBER, STRING)],
      tighten: ["Remove this alternative, or make it match a branch", INTEGER],
    },
    {
      name: "Union only in the writer",
      rule: "TYPE_MISMATCH",
      writer: of(INTEGER, STRING),
      reader: NUMBER,
      witness: "a",
      loosen: ['Set "type" to ["string","number"].', { type: ["string", "number"] }],
      tighten: ["Keep this part as it is in the old schema.", of(INTEGER, NUMBER)],
    },
  ];
}

const COMBINATION_RULES: RuleCase[] = [
  ...union("anyOf"),
  ...union("oneOf"),
  {
    name: "`anyOf` to `oneOf`",
    rule: "ONE_OF_BRANCHES_OVERLAP",
    writer: { anyOf: [STRING, SHORT] },
    reader: { oneOf: [STRING, SHORT] },
    witness: "a",
    loosen: ['Replace "oneOf" with "anyOf".', { anyOf: [STRING, SHORT] }],
    tighten: ['Use the same "oneOf"', { oneOf: [STRING, SHORT] }],
  },
  {
    name: "`allOf`",
    rule: "MAX_LENGTH_MISMATCH",
    writer: { allOf: [STRING, { minLength: 1 }] },
    reader: { allOf: [STRING, { maxLength: 2 }] },
    witness: "abc",
    loosen: ['Remove "maxLength".', { allOf: [STRING, {}] }],
    tighten: ['Set "maxLength" to 2 or less.', { allOf: [STRING, { minLength: 1 }], maxLength: 1 }],
  },
  {
    name: "`not`",
    rule: "NOT_MISMATCH",
    writer: { not: SHORT },
    reader: { not: STRING },
    witness: "abc",
    loosen: ['Remove "not".', {}],
    tighten: ['Use the same "not"', { not: STRING, minimum: 1 }],
  },
  {
    name: "`if`, `then`, `else`",
    rule: "CONDITION_MISMATCH",
    writer: open({}),
    reader: open({}, when(tagged("a"), { required: ["b"] })),
    witness: { kind: "a" },
    loosen: ['Remove "if", "then" and "else".', open({})],
    tighten: ['Use the same "if"', open({ c: NULL }, when(tagged("a"), { required: ["b"] }))],
  },
  {
    name: "`$ref`",
    rule: "TYPE_MISMATCH",
    writer: tree(NUMBER),
    reader: tree(INTEGER),
    witness: { children: [{ value: 0.5 }] },
    loosen: ['Set "type" to "number".', { ...tree(NUMBER), maxLength: 1 }],
    tighten: ['Set "type" to "integer".', { ...tree(INTEGER), required: ["value"] }],
  },
];

export const DOCUMENTED_RULES: readonly RuleCase[] = [...VALUE_RULES, ...OBJECT_RULES, ...ARRAY_RULES, ...COMBINATION_RULES];
