/** Debezium's placeholder for a value that PostgreSQL has left out, in each form that Debezium 3.7 sends. */
import { describe, expect, test } from "bun:test";
import { FORMATS } from "../../../../src/schema/decoder/formats.ts";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { avroRecord, jsonObject } from "../../schema/columns/support.ts";

const MARK = "__debezium_unavailable_value";
const NUMBERS = [...Buffer.from(MARK)];
const UUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";
const NEARLY = [...NUMBERS.slice(0, -1), 0];

/** The name, the type in Connect's words, an ordinary value that resembles the placeholder, and the placeholder. */
const COLUMNS = [
  ["text", "string", `It said ${MARK}.`, MARK],
  ["bytea", "bytes", btoa("__debezium_unavailable_valuE"), btoa(MARK)],
  ["texts", "string[]", ["a", MARK], [MARK]],
  ["byteas", "bytes[]", [btoa("a")], [btoa(MARK)]],
  ["ints", "int32[]", NEARLY, NUMBERS],
  ["longs", "int64[]", [1, ...NUMBERS], NUMBERS],
  ["uuids", "string[]", ["00000000-0000-0000-0000-000000000001"], [UUID]],
  ["hstore", "string{}", { a: "b" }, { [MARK]: MARK }],
  ["hstore_json", "string", '{"a":"b"}', JSON.stringify({ [MARK]: MARK })],
] as const;
const ORDINARY = Object.fromEntries(COLUMNS.map(([name, , value]) => [name, value]));

type Wrap<Type> = (element: Type) => Type;
function declare<Type>(scalar: (type: string) => Type, array: Wrap<Type>, map: Wrap<Type>): Record<string, Type> {
  const wrap = (type: string): Wrap<Type> => (type.endsWith("]") ? array : type.endsWith("}") ? map : (element) => element);
  return Object.fromEntries(COLUMNS.map(([name, type]) => [name, wrap(type)(scalar(type.replace(/\W+$/, "")))]));
}

const AVRO = declare<unknown>(
  (type) => ({ int32: "int", int64: "long" })[type] ?? type,
  (items) => ({ type: "array", items }),
  (values) => ({ type: "map", values }),
);
const JSON_SCHEMA = declare<object>(
  (type) => ({ type: type.startsWith("int") ? "integer" : "string" }),
  (items) => ({ type: "array", items }),
  (additionalProperties) => ({ type: "object", additionalProperties }),
);
const PROTOBUF = declare<string>(
  String,
  (type) => `repeated ${type}`,
  (type) => `map<string, ${type}>`,
);
const CONNECT = declare<object>(
  (type) => ({ type }),
  (items) => ({ type: "array", items }),
  (values) => ({ type: "map", keys: { type: "string" }, values }),
);
const struct = (fields: Record<string, object>) => ({
  type: "struct",
  fields: Object.entries(fields).map(([field, type]) => ({ ...type, field })),
});
const PROTOBUF_FIELDS = Object.entries(PROTOBUF).map(([name, type], index) => `${type} ${name} = ${index + 1};`);
const SCHEMAS = {
  AVRO: JSON.stringify(avroRecord("Envelope", { after: avroRecord("Value", AVRO), op: "string" })),
  JSON: JSON.stringify(jsonObject({ after: jsonObject(JSON_SCHEMA), op: "string" })),
  PROTOBUF: `syntax = "proto3"; message Envelope { Value after = 1; string op = 2; } message Value { ${PROTOBUF_FIELDS.join(" ")} }`,
};
const naming = (name: string) => expect.stringMatching(new RegExp(`"${name}".*REPLICA IDENTITY FULL`));

describe.each(["AVRO", "PROTOBUF", "JSON", "JsonConverter"] as const)("%s", (type) => {
  function open() {
    const rig = new RowRig("debezium");
    if (type === "JsonConverter") {
      const schema = struct({ after: struct(CONNECT), op: { type: "string" } });
      return (op: string, after: object) => rig.convert(JSON.stringify({ schema, payload: { after, op } }), "k");
    }
    const [withId, schema] = [rig.register(type, SCHEMAS[type]), FORMATS[type]!.parse(SCHEMAS[type], [])];
    return (op: string, after: object) => {
      const json = JSON.stringify({ after, op });
      // Avro's JSON has bytes as characters.
      return rig.convert(withId(FORMATS[type]!.encode(schema, type === "AVRO" ? json.replaceAll(btoa(MARK), MARK) : json)), "k");
    };
  }

  test.each(["u", "c"])("with op=%s, a placeholder of each type is null in an error row, and the other columns stay", (op) => {
    const convert = open();
    const whole = convert(op, ORDINARY);
    expect([Object.keys(whole), Object.values(whole).includes(null)]).toEqual([Object.keys(ORDINARY), false]);
    for (const [name, , , placeholder] of COLUMNS)
      expect(convert(op, { ...ORDINARY, [name]: placeholder })).toEqual({ ...whole, [name]: null, raw: true, error: naming(name) });
  });
});

test("a change event without a schema has null in place of each placeholder", () => {
  const rig = new RowRig("debezium");
  const convert = (after: object) => rig.convert(JSON.stringify({ after, op: "c" }), "k");
  expect(convert(ORDINARY)).toEqual({ value: JSON.stringify(ORDINARY) });
  for (const [name, , , placeholder] of COLUMNS) {
    const value = JSON.stringify({ ...ORDINARY, [name]: null });
    expect(convert({ ...ORDINARY, [name]: placeholder })).toEqual({ value, raw: true, error: naming(name) });
  }
});

test("an upsert table finds the placeholder under any schema name, and without a schema", () => {
  const payload = { ...ORDINARY, text: MARK, longs: NUMBERS };
  const value = JSON.stringify({ schema: { ...struct(CONNECT), name: "shop.Note" }, payload });
  expect(new RowRig("upsert").convert(value, "k")).toMatchObject({ text: null, longs: null, error: naming("text") });
  expect(new RowRig("upsert").convert(JSON.stringify(payload), "k")).toEqual({ raw: true, error: naming("text") });
  expect(new RowRig("upsert").convert(JSON.stringify(ORDINARY), "k")).toEqual({ raw: true });
  expect(new RowRig("append").convert(value, "k")).toMatchObject({ text: MARK });
});

test("a removed placeholder leaves the rows around it whole", () => {
  const rig = new RowRig("upsert");
  const schema = struct({ days: { type: "array", items: { type: "int32", name: "io.debezium.time.Date" } } });
  const lists = [[1], NUMBERS, [], NUMBERS.slice(0, 1), [...NUMBERS.slice(1), null], [2, 3]];
  for (const days of lists) rig.send({ key: "k", value: JSON.stringify({ schema, payload: { days } }) });
  expect(rig.takeRows().map(({ days }) => (days as unknown[] | null)?.length)).toEqual([1, undefined, 0, 1, 28, 2]);
});
