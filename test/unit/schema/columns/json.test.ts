import { expect, test } from "bun:test";
import { type ExactJson, ExactNumber } from "../../../../src/schema/exact-json.ts";
import { isInteger, parseDecimal } from "../../../../src/schema/json/decimal.ts";
import { jsonFormat } from "../../../../src/schema/json/json-format.ts";
import { tryScale } from "../../../../src/schema/numbers.ts";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { askDecoder, damage, EFFORT, getValueType, jsonObject, SEED, toComparable } from "./support.ts";

interface Draft {
  readonly type: string;
  readonly properties?: Record<string, Draft>;
  readonly items?: Draft;
  readonly additionalProperties?: Draft;
}

const NAMES = ["a", "ab", "é", 'q"', "b"];

function makeDraft(random: SeededRandom, depth: number): Draft {
  const kind = depth === 0 ? 0 : random.nextInt(depth > 3 ? 4 : 8) + (depth > 3 ? 4 : 0);
  if (kind <= 1)
    return {
      type: "object",
      properties: Object.fromEntries(NAMES.slice(0, 1 + random.nextInt(4)).map((name) => [name, makeDraft(random, depth + 1)])),
    };
  if (kind === 2) return { type: "array", items: makeDraft(random, depth + 1) };
  if (kind === 3) return { type: "object", additionalProperties: makeDraft(random, depth + 1) };
  return { type: ["boolean", "integer", "number", "string"][kind - 4]! };
}

function writeNumber(random: SeededRandom, isWhole: boolean): string {
  const digits = (count: number) => Array.from({ length: count }, () => random.nextInt(10)).join("");
  const whole = random.pick([
    "0",
    "9223372036854775807",
    "9223372036854775808",
    `${1 + random.nextInt(9)}${digits(random.nextInt(20))}`,
    `7${digits(2)}`,
  ]);
  const fraction = random.chance(50) ? "" : `.${isWhole ? "00" : digits(1 + random.nextInt(18))}`;
  return (
    random.pick(["", "-"]) +
    whole +
    fraction +
    (random.chance(80) ? "" : random.pick(isWhole ? ["e2", "E+0"] : ["e-7", "E22", "e-23", "e400"]))
  );
}

/** Keys come in any order, some twice, some with escapes, and some without a declaration. */
function writeValue(draft: Draft, random: SeededRandom): string {
  const space = () => random.pick(["", "", "", " ", "\r\n\t"]);
  const list = (write: () => string) =>
    Array.from({ length: random.nextInt(random.chance(3) ? 16 : 4) }, () => space() + write() + space()).join();
  if (random.chance(8)) return "null";
  if (draft.type === "boolean") return random.pick(["true", "false"]);
  if (draft.type === "string") return random.pick(['""', '"plain text"', '"日本 😀"', '"\\\\\\"\\/\\u00e9\\ud83d\\ude00"', '"\\udc00"']);
  if (draft.items !== undefined) return `[${list(() => writeValue(draft.items!, random))}]`;
  if (draft.type !== "object") return writeNumber(random, draft.type === "integer");
  const writeMember = () => {
    const name = random.pick(NAMES);
    const key = random.chance(15) ? JSON.stringify(name).replace("a", "\\u0061") : JSON.stringify(name);
    return `${key}${space()}:${space()}${writeValue(draft.properties?.[name] ?? draft.additionalProperties ?? makeDraft(random, 3), random)}`;
  };
  return `{${list(writeMember)}}`;
}

/** From the decoder's JSON to the comparable form of a column's value. `notes` learns why the row must keep the record. */
function toExpected(draft: Draft, json: ExactJson | undefined, notes: Set<"mismatch" | "lost">): unknown {
  const note = (what: "mismatch" | "lost") => notes.add(what) && null;
  if (json === null || json === undefined) return null;
  if (draft.items !== undefined) return Array.isArray(json) ? json.map((item) => toExpected(draft.items!, item, notes)) : note("mismatch");
  if (draft.type === "object") {
    if (!(json instanceof Map)) return note("mismatch");
    const { properties, additionalProperties } = draft;
    if (properties === undefined) return new Map([...json].map(([key, item]) => [key, toExpected(additionalProperties!, item, notes)]));
    if (json.keys().some((key) => !Object.hasOwn(properties, key))) note("lost");
    return Object.entries(properties).map(([name, property]) => toExpected(property, json.get(name), notes));
  }
  if (draft.type === "boolean") return typeof json === "boolean" ? json : note("mismatch");
  if (draft.type === "string") return typeof json !== "string" ? note("mismatch") : json.isWellFormed() ? json : note("lost");
  if (!(json instanceof ExactNumber)) return note("mismatch");
  if (draft.type === "number") return Number.isFinite(Number(json.text)) ? Number(json.text) : note("lost");
  if (/e[-+]?\d{16}/i.test(json.text) || !isInteger(parseDecimal(json.text))) return note("mismatch");
  const value = tryScale(json.text, 0, 30);
  return value !== undefined && value >= -(2n ** 63n) && value < 2n ** 63n ? String(value) : note("lost");
}

test("random and damaged records of random schemas give what the decoder gives", () => {
  const random = new SeededRandom(SEED);
  const likely = [...Buffer.from('{}[]",:\\-.e0 un'), 0xc3];
  const counts = { rows: 0, errors: 0 };
  for (let round = 0; round < 50 * EFFORT; round++) {
    const draft = makeDraft(random, 0);
    const rig = new RowRig();
    const withId = rig.register("JSON", draft);
    const payloads = Array.from({ length: 30 }, (_, index) => {
      const payload = Buffer.from(writeValue(draft, random));
      return index % 3 === 2 ? damage(payload, random, likely) : payload;
    });
    for (const payload of payloads) rig.send({ value: withId(payload) });
    for (const [index, row] of rig.takeRows().entries()) {
      const payload = payloads[index]!;
      const context = `${JSON.stringify(draft)} ${Buffer.from(payload)} ${row._kafka_error}`;
      const decoded = askDecoder(() => jsonFormat.decode(undefined!, payload));
      const notes = new Set<"mismatch" | "lost">();
      const expected = "json" in decoded ? toExpected(draft, decoded.json, notes) : notes.add("mismatch");
      const type = getValueType(rig);
      const nulls = type.fields.map(() => null);
      if (notes.size > 0) expect(row._kafka_value, context).toBe(withId(payload).toHex());
      // Damage can hit a value that a repeated key replaces. The decoder drops that value unseen.
      if (notes.has("mismatch") || (index % 3 === 2 && /but found/.test(String(row._kafka_error)))) {
        expect([row._kafka_error === null, toComparable(row, type)], context).toEqual([false, nulls]);
        counts.errors++;
      } else {
        expect([row._kafka_error, toComparable(row, type)], context).toEqual([null, expected ?? nulls]);
        counts.rows++;
      }
    }
  }
  expect(counts.rows).toBeGreaterThan(900);
  expect(counts.errors).toBeGreaterThan(250);
});

function open(schema: object | boolean) {
  const rig = new RowRig();
  const withId = rig.register("JSON", JSON.stringify(schema));
  return { rig, convert: (text: string | Uint8Array) => rig.convert(withId(text)) };
}

test("a double keeps the raw value only if it lacks digits", () => {
  const { convert } = open({ type: "number" });
  for (const text of ["0.30000000000000004", "1e23", "9007199254740992", "1.500000000000000000"])
    expect(convert(text)).toEqual({ value: Number(text) });
  for (const text of ["9007199254740993", "0.1234567890123456789", "1e-999"])
    expect(convert(text)).toEqual({ value: Number(text), raw: true });
  expect(convert('"NaN"')).toEqual({ value: "NaN" });
});

test("a repeated or undeclared key keeps the raw value, and other spellings do not", () => {
  const { convert } = open(jsonObject({ a: "integer", b: { type: "array", items: { type: "integer" } } }));
  expect(convert('{"b":[1,2],"a":1,"b":[3]}')).toEqual({ a: "1", b: ["3"], raw: true });
  expect(convert('{"a":1,"a":null}')).toEqual({ a: null, b: null, raw: true });
  expect(convert('{"A":1}')).toEqual({ a: null, b: null, raw: true });
  expect(convert('\ufeff { "\\u0061" : 1 }\n')).toEqual({ a: "1", b: null });
});

test("errors name the field and what was found", () => {
  const { convert } = open(jsonObject({ a: jsonObject({ b: "integer" }), m: { type: "object", additionalProperties: { type: "null" } } }));
  expect(convert('{"a":{"b":"1"}}').error).toBe("Field a.b: Expected an integer, but found a string.");
  expect(convert('{"a":{"b":1.5}}').error).toBe("Field a.b: Expected an integer, but found a fraction.");
  expect(convert('{"m":{"\\ud800":null}}').error).toBe("Field m: The key of a map has a lone surrogate.");
  expect(convert("{} {}").error).toBe("The text is not valid JSON. Expected the end.");
  expect(convert("").error).toBe("The text is not valid JSON. Expected a value.");
  expect(convert(`{"x":${"[".repeat(100_000)}`).error).toContain("nested more than 100 levels");
});

test("references and combinations become one type", () => {
  const base = jsonObject({ id: "integer" });
  const { rig, convert } = open({
    definitions: { base },
    allOf: [{ $ref: "#/definitions/base" }, { properties: { id: { minimum: 1 } } }],
    properties: {
      owner: { allOf: [{ $ref: "#/definitions/base" }, jsonObject({ name: "string" })] },
      event: {
        oneOf: [
          jsonObject({ kind: { const: "paid" }, sum: "number" }),
          jsonObject({ kind: { const: "sent" }, sum: "integer", to: "string" }),
        ],
      },
      at: { anyOf: [{ type: "string", format: "date-time" }, { type: "null" }] },
      at_or_word: { anyOf: [{ type: "string", format: "date-time" }, { enum: ["never"] }] },
      mixed: { type: ["boolean", "number", "array", "null"] },
      pair: { type: "array", items: [{ type: "integer" }, { type: "string" }] },
      labels: { type: "object", patternProperties: { "^x": { type: "string" } }, additionalProperties: false },
      count: { type: "integer", maximum: 1e19 },
      whole: { $ref: "#" },
    },
  });
  expect(convert('{"event":{"kind":"sent","to":"x"},"mixed":[{}]}')).toMatchObject({
    event: { kind: "sent", sum: null, to: "x" },
    mixed: { boolean: null, number: null, array: ["{}"] },
  });
  expect(rig.types).toEqual({
    id: "long",
    owner: "struct<id: long, name: string>",
    event: "struct<kind: string, sum: double, to: string>",
    at: "timestamptz",
    at_or_word: "string",
    mixed: "struct<boolean: boolean, number: double, array: list<string>>",
    pair: "string",
    labels: "map<string, string>",
    count: "decimal(20, 0)",
    whole: "string",
  });
});

test("a schema without types keeps the text", () => {
  const text = '{"a": [1.50, "\\ud800"]}';
  for (const schema of [true, {}, { type: "object" }]) expect(open(schema).convert(text)).toEqual({ value: text });
});

test("times in text", () => {
  const { convert } = open({ type: "string", format: "date-time" });
  const random = new SeededRandom(SEED);
  for (let round = 0; round < 100; round++) {
    const millis = Math.floor(-62e12 + random.nextFloat() * 315e12);
    const text = new Date(millis + 5400_000).toISOString().replace("Z", "+01:30");
    expect(convert(`"${text}"`), text).toEqual({ value: String(1000n * BigInt(millis)) });
  }
  for (const text of ["1970-01-01T01:30:01.000+0130", "1970-01-01 01:00:01+01", "1969-12-31T19:00:01-0500"]) {
    expect(convert(`"${text}"`), text).toEqual({ value: "1000000" });
  }
  for (const text of [
    "2025-01-01T00:00:00",
    "2025-01-01T00:00:00+01:",
    "2025-04-31T00:00:00Z",
    "0001-01-01T00:00:00+00:01",
    "2016-12-31T23:59:60Z",
    "infinity",
  ]) {
    expect(convert(`"${text}"`), text).toEqual({ value: null, raw: true });
  }
});
