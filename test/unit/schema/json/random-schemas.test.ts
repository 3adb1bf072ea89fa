// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { Budget } from "../../../../src/schema/budget.ts";
import { parseExactJson } from "../../../../src/schema/exact-json.ts";
import { acceptsValue } from "../../../../src/schema/json/accepts-value.ts";
import { jsonFormat } from "../../../../src/schema/json/json-format.ts";
import { SchemaError } from "../../../../src/schema/schema.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { applyExceptions, RandomSchemas } from "./random-schemas.ts";
import { compare, compileJudge, type Keywords, parse, usesUnevaluated } from "./support.ts";

/** More: WEIR_JSON_SCHEMA_SEEDS. */
const SEEDS = Number(process.env.WEIR_JSON_SCHEMA_SEEDS ?? 200);
const TIMEOUT_MS = 300_000 + 50 * SEEDS;

function pickJudge(schema: Keywords): (value: unknown) => boolean {
  if (!usesUnevaluated(schema)) return compileJudge(schema);
  const { root } = parse(schema).graph;
  return (value) => acceptsValue(root, parseExactJson(JSON.stringify(value)), new Budget(1e6, ""))!;
}

function* listCases(count: number): Generator<{ seed: number; random: SeededRandom; schemas: RandomSchemas; root: Keywords }> {
  for (let seed = 1; seed <= count; seed++) {
    const random = new SeededRandom(seed);
    const schemas = new RandomSchemas(random);
    yield { seed, random, schemas, root: schemas.makeRoot() };
  }
}

test(
  "a compatible reader accepts each value of the writer, except for a required property with a default and for overlapping oneOf",
  () => {
    const seen = { compatible: 0, refused: 0, values: 0, excepted: 0 };
    const faults: string[] = [];
    for (const { seed, random, schemas, root } of listCases(SEEDS)) {
      const versions = [root, schemas.change(root), schemas.change(root)];
      versions.push(schemas.change(random.chance(50) ? versions[1]! : schemas.change(versions[2]!)));
      const parsed = versions.map((version) => parse(version));
      const values = Array.from({ length: 200 }, () => schemas.makeValue(3));
      const verdicts = versions.map((version) => values.map(pickJudge(version)));
      for (const [w, writer] of versions.entries()) {
        for (const [r, reader] of versions.entries()) {
          if (Bun.deepEquals(writer, reader)) continue;
          const isCompatible = jsonFormat.compare(parsed[r]!, parsed[w]!, "backward").length === 0;
          seen[isCompatible ? "compatible" : "refused"]++;
          if (!isCompatible) continue;
          seen.values += verdicts[w]!.filter(Boolean).length;
          const lost = values.filter((_, index) => verdicts[w]![index] && !verdicts[r]![index]);
          if (lost.length === 0) continue;
          seen.excepted++;
          const acceptsWithExceptions = pickJudge(applyExceptions(reader));
          const value = lost.findIndex((value) => !acceptsWithExceptions(value));
          if (value >= 0) faults.push(JSON.stringify({ seed, writer, reader, value: lost[value] }));
        }
      }
    }
    if (process.env.WEIR_JSON_SCHEMA_SEEDS) console.log(seen);
    expect(faults).toEqual([]);
    expect(seen.compatible).toBeGreaterThan(3 * SEEDS);
    expect(seen.refused).toBeGreaterThan(SEEDS);
    expect(seen.values).toBeGreaterThan(100 * SEEDS);
    expect(seen.excepted).toBeLessThan(seen.compatible / 20);
  },
  TIMEOUT_MS,
);

test(
  "a schema is compatible with its normalized form, with other annotations, and with a looser limit beside unchanged keywords",
  () => {
    for (const { root } of listCases(SEEDS)) {
      const normalized = jsonFormat.print(parse(root), "normalized");
      expect(jsonFormat.print(parse(normalized), "normalized")).toBe(normalized);
      const annotated = normalized.replaceAll('"type":', '"description":"new","format":"x","type":');
      expect([normalized, ...compare(root, annotated), ...compare(annotated, root)]).toEqual([normalized]);
      // A reference to the root could negate the limit.
      if (normalized.includes('"$ref":"#"')) continue;
      expect([normalized, ...compare({ ...root, maxLength: 8 }, { ...root, maxLength: 9 })]).toEqual([normalized]);
    }
  },
  TIMEOUT_MS,
);

test(
  "encode and the check of single values agree with plain ajv",
  () => {
    const faults: string[] = [];
    for (const { seed, schemas, root } of listCases(SEEDS / 2)) {
      const [schema, judge] = [parse(root), pickJudge(root)];
      for (let count = 0; count < 40; count++) {
        const value = schemas.makeValue(3);
        const [json, isValid] = [JSON.stringify(value), judge(value)];
        const verdict = acceptsValue(schema.graph.root, parseExactJson(json), new Budget(1e6, ""));
        const isEncoded = succeeds(() => jsonFormat.encode(schema, json));
        if (isEncoded === isValid && verdict === isValid) continue;
        faults.push(JSON.stringify({ seed, root, value, isValid, isEncoded, verdict }));
        break;
      }
    }
    expect(faults).toEqual([]);
  },
  TIMEOUT_MS,
);

const TOKEN = /"(?:[^"\\]|\\.)*"|[\w.-]+/g;
const ODD_TOKENS = [
  ...[
    "null",
    "true",
    "-1",
    "0",
    "1e400",
    "1e-400",
    "0.1",
    "[]",
    "{}",
    "[[]]",
    '[""]',
    "[null]",
    '{"$ref":"#"}',
    '{"$id":"#"}',
    '{"$id":"a"}',
  ],
  ...["", "#", "#/", "#/definitions", "#/type", "#/enum/0", "#%", "(", "(?=a)", "\\", "__proto__", "constructor", "toString", "valueOf"]
    .concat("$ref $id id $schema $anchor $dynamicRef $recursiveRef $defs $async nullable type enum required items properties".split(" "))
    .map((text) => JSON.stringify(text)),
];
const DRAFTS = ["draft-04", "draft-06", "draft/2019-09"].map((draft) => `http://json-schema.org/${draft}/schema#`);

function succeeds(work: () => unknown): boolean {
  try {
    work();
    return true;
  } catch (error) {
    if (error instanceof SchemaError && !error.message.includes("\n")) return false;
    throw error;
  }
}

test(
  "a damaged schema or record causes no other error than a SchemaError",
  () => {
    let [accepted, refused] = [0, 0];
    for (const { random, schemas, root } of listCases(SEEDS)) {
      const damage = (text: string) => {
        const tokens = [...text.matchAll(TOKEN)];
        if (tokens.length === 0 || random.chance(5)) return text.slice(0, random.nextInt(text.length));
        const { index, 0: token } = random.pick(tokens);
        return text.slice(0, index) + random.pick(ODD_TOKENS) + text.slice(index + token.length);
      };
      const original = parse(root);
      for (let round = 0; round < 4; round++) {
        const text = damage(JSON.stringify(random.chance(30) ? { ...root, $schema: random.pick(DRAFTS) } : root));
        const isAccepted = succeeds(() => {
          const schema = parse(text);
          jsonFormat.compare(schema, original, "backward");
          jsonFormat.compare(schema, original, "forward");
          for (let count = 0; count < 5; count++) {
            const json = damage(JSON.stringify(schemas.makeValue(3)));
            succeeds(() => jsonFormat.encode(schema, json));
            succeeds(() => jsonFormat.decode(schema, Buffer.from(json)));
          }
        });
        if (isAccepted) accepted++;
        else refused++;
      }
    }
    expect(Math.min(accepted, refused)).toBeGreaterThan(SEEDS / 2);
  },
  TIMEOUT_MS,
);
