// Slow: `npm test` leaves this file to CI.
/** Damaged input of each kind. Only a SchemaError may be thrown, and whatever is accepted must come back. WEIR_FUZZ_SEED changes the seed. */
import { expect, test } from "bun:test";
import type { LinkedSchema } from "../../../../src/schema/protobuf/link/link.ts";
import { protobufFormat } from "../../../../src/schema/protobuf/protobuf-format.ts";
import { type ReferencedSchema, SchemaError } from "../../../../src/schema/schema.ts";
import { toSample, VALID } from "../../../support/protobuf/corpus.ts";
import { makeRandomSchema, mutateText } from "../../../support/protobuf/random-schemas.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const SEED = Number(process.env.WEIR_FUZZ_SEED ?? 1);
const { parse, print, compare, decode, encode, listNames } = protobufFormat;

function attempt<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    expect(error.message).toMatch(/^.{10,600}$/);
    return undefined;
  }
}

function damage(bytes: Uint8Array, random: SeededRandom): Uint8Array {
  const at = random.nextInt(bytes.length);
  const copy = Uint8Array.from(bytes);
  if (random.chance(10)) return copy.subarray(0, at);
  copy[at] = random.pick([copy[at]! ^ (1 << random.nextInt(8)), copy[at]! + 8, random.nextInt(20), random.nextInt(256)]);
  return copy;
}

function pickSample(random: SeededRandom) {
  return random.chance(25) ? makeRandomSchema(random.nextInt(2 ** 30)) : toSample(random.pick(VALID));
}

function expectUsable(schema: LinkedSchema, original: LinkedSchema, references: readonly ReferencedSchema[]): void {
  const canonical = print(schema, "canonical");
  const again = parse(canonical, references);
  expect(print(again, "canonical")).toBe(canonical);
  const normalized = print(schema, "normalized");
  expect(print(parse(normalized, references), "normalized")).toBe(normalized);
  expect(compare(schema, again, "backward")).toEqual([]);
  for (const { reason, remedy } of compare(schema, original, "forward")) expect(reason + remedy).not.toContain("undefined");
  attempt(() => decode(schema, Uint8Array.of(0)));
}

test("mutated texts", () => {
  const random = new SeededRandom(SEED);
  let accepted = 0;
  for (let round = 0; round < 60; round++) {
    const { text, references } = pickSample(random);
    const original = parse(text, references);
    for (let step = 0; step < 6; step++) {
      const mutated = step < 4 ? mutateText(text, random) : Buffer.from(damage(Buffer.from(text), random)).toString();
      const schema = attempt(() => parse(mutated, references));
      if (schema === undefined) continue;
      expectUsable(schema, original, references);
      accepted++;
    }
  }
  expect(accepted).toBeGreaterThan(30);
});

test("damaged descriptors", () => {
  const random = new SeededRandom(SEED);
  let accepted = 0;
  for (let round = 0; round < 60; round++) {
    const { text, references } = pickSample(random);
    const original = parse(text, references);
    const bytes = Buffer.from(print(original, "serialized"), "base64");
    for (let step = 0; step < 8; step++) {
      const schema = attempt(() => parse(Buffer.from(damage(bytes, random)).toString("base64"), references));
      if (schema === undefined) continue;
      expectUsable(schema, original, references);
      accepted++;
    }
  }
  expect(accepted).toBeGreaterThan(30);
});

/** Fields with small numbers and any wire type, so that some fit the schema. */
function makeFields(random: SeededRandom, depth: number): number[] {
  return Array.from({ length: random.nextInt(3) }, () => {
    const tag = (1 + random.nextInt(8)) << 3;
    const wireType = random.pick([0, 0, 1, 2, 2, 3, 5]);
    if (wireType === 0) return [tag, random.nextInt(128)];
    if (wireType === 1 || wireType === 5) return [tag | wireType, ...random.fillBytes(new Uint8Array(wireType === 1 ? 8 : 4))];
    const inner = depth < 2 ? makeFields(random, depth + 1) : [];
    return wireType === 2 ? [tag | 2, inner.length, ...inner] : [tag | 3, ...inner, tag | 4];
  }).flat();
}

test("random and damaged records", () => {
  const random = new SeededRandom(SEED);
  let filled = 0;
  for (let round = 0; round < 40; round++) {
    const { text, references } = makeRandomSchema(SEED * 1000 + round);
    const schema = parse(text, references);
    const [name] = listNames(schema);
    for (let step = 0; step < 100; step++) {
      const payload = Uint8Array.from([0, ...makeFields(random, 0)]);
      attempt(() => decode(schema, damage(payload, random)));
      // The white space at the end marks unknown fields, which are not written again.
      const json = attempt(() => decode(schema, payload).trimEnd());
      if (json === undefined || json === "{}") continue;
      const written = attempt(() => encode(schema, json, name));
      // The library shows an unknown number in a list or a map of a closed enum, but does not write it.
      if (written === undefined) expect(() => encode(schema, json, name), json).toThrow("expected enum");
      else expect(decode(schema, written)).toBe(json);
      attempt(() => encode(schema, Buffer.from(damage(Buffer.from(json), random)).toString()));
      filled++;
    }
  }
  expect(filled).toBeGreaterThan(50);
});
