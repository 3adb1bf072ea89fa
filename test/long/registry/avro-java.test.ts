/** Weir's Avro code against Apache Avro's Java library. WEIR_AVRO_SEED chooses other schemas. */
import { expect } from "bun:test";
import { avroFormat } from "../../../src/schema/avro/avro-format.ts";
import { hasValidDefault } from "../../../src/schema/avro/defaults.ts";
import type { AvroSchema } from "../../../src/schema/avro/model.ts";
import { Budget } from "../../../src/schema/budget.ts";
import { SchemaError } from "../../../src/schema/schema.ts";
import { damage } from "../../support/avro-peer/damage.ts";
import { type Answer, askJava, hasJavaAvro, type Question } from "../../support/avro-peer/java-avro.ts";
import { LOGICAL_TYPES, RandomSchemas } from "../../support/avro-peer/random-schemas.ts";
import { testIf } from "../../support/tools.ts";
import { UNREADABLE_CYCLE } from "../../unit/schema/avro/drafts.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

/** Java gives no verdict on a few. */
const PAIRS = 10_050;
const TEXTS = 6000;
const VALUES = 3000;
const OVERFLOW = "java.lang.StackOverflowError";
const TIMEOUT_MS = 300_000;

/** A comment at the end, an integer beyond 64 bits in a property, a namespace, and a name as the "type" of an object. */
const ONLY_JAVA_REFUSES =
  /dangling content after end of schema: \/[/*]|Can't set a property to null|Namespace part|"type" MUST be a primitive/;

const test = testIf(hasJavaAvro(), "needs a JDK and test/support/avro-peer/setup.sh");

function tryParse(text: string): AvroSchema | undefined {
  try {
    return avroFormat.parse(text, []);
  } catch (error) {
    if (error instanceof SchemaError) return undefined;
    throw error;
  }
}

async function ask() {
  const random = new SeededRandom(Number(process.env.WEIR_AVRO_SEED ?? 1));
  const schemas = new RandomSchemas(random);
  const pairs = [];
  while (pairs.length < PAIRS) {
    const original = schemas.make();
    const [oldText, newText] = [schemas.write(original), schemas.write(random.chance(3) ? schemas.make() : schemas.change(original), true)];
    const [older, newer] = [tryParse(oldText), tryParse(newText)];
    if (older === undefined || newer === undefined) continue;
    const isBackward = random.chance(50);
    const found = avroFormat.compare(newer, older, isBackward ? "backward" : "forward");
    // Java compares no logical types.
    if (found.some(({ rule }) => rule === "LOGICAL_TYPE_MISMATCH")) continue;
    pairs.push({ schema: isBackward ? newText : oldText, writer: isBackward ? oldText : newText, rules: found.map(({ rule }) => rule) });
  }
  const texts = Array.from({ length: TEXTS }, () => {
    const text = schemas.write(schemas.make(), random.chance(20));
    const schema = random.chance(15) ? text : damage(text, random);
    const parsed = tryParse(schema);
    return { schema, canonical: parsed && avroFormat.print(parsed, "canonical") };
  });
  const values = [];
  while (values.length < VALUES) {
    const schema = schemas.write(schemas.make());
    // Serializers write a top-level bytes without its length, and the library does not.
    if ((tryParse(schema)?.root.kind ?? "bytes") !== "bytes") values.push({ schema, seed: random.nextInt(2 ** 31) });
  }
  const logical = LOGICAL_TYPES.filter(({ type, logicalType }) => type !== "string" && logicalType !== "duration").flatMap((type) =>
    Array.from({ length: 100 }, () => ({ schema: JSON.stringify({ ...type, name: "F" }), seed: random.nextInt(2 ** 31) })),
  );
  const answers = await askJava([...pairs, ...texts, ...values, ...logical, UNREADABLE_CYCLE]);
  const join = <Asked extends Question>(asked: Asked[]): (Asked & Answer)[] => asked.map((one) => ({ ...one, ...answers.get(one) }));
  return { pairs: join(pairs), texts: join(texts), values: join(values), logical: join(logical), cycle: answers.get(UNREADABLE_CYCLE)! };
}

let asked: ReturnType<typeof ask> | undefined;
const getAnswers = (): ReturnType<typeof ask> => (asked ??= ask());

function expectNone<Case extends { schema: string }>(cases: readonly Case[]): void {
  const shortest = cases.toSorted((one, other) => one.schema.length - other.schema.length).slice(0, 4);
  expect({ count: cases.length, shortest }).toEqual({ count: 0, shortest: [] });
}

/** Java prints a name without a namespace like a name in the current namespace. */
function isMisprintedByJava({ named }: AvroSchema): boolean {
  const types = [...named.values()].filter(({ namespace }) => namespace !== "");
  return types.some(({ name, aliases }) => named.has(name) || aliases.some(({ namespace }) => namespace === ""));
}

function encodeToHex(schema: AvroSchema, json: string): string {
  try {
    return Buffer.from(avroFormat.encode(schema, json)).toString("hex");
  } catch (error) {
    return String(error);
  }
}

test(
  "10,000 random pairs of schemas get Java's verdict",
  async () => {
    const { pairs } = await getAnswers();
    const judged = pairs.filter(({ error }) => !error?.includes("matches multiple fields"));
    expect(judged.length).toBeGreaterThanOrEqual(10_000);
    expectNone(judged.filter(({ isCompatible, rules }) => isCompatible !== (rules.length === 0)));
    const counts = Map.groupBy(
      judged.flatMap(({ rules }) => (rules.length === 0 ? ["compatible"] : [...new Set(rules)])),
      (rule) => rule,
    );
    console.log(`${judged.length} pairs: ${[...counts].map(([rule, { length }]) => `${rule} ${length}`).join(", ")}`);
    expect(counts.get("compatible")!.length).toBeWithin(0.3 * PAIRS, 0.7 * PAIRS);
    const rules = ["FIXED_SIZE_MISMATCH", "MISSING_ENUM_SYMBOLS", "MISSING_UNION_BRANCH", "NAME_MISMATCH", "TYPE_MISMATCH"];
    for (const rule of [...rules, "READER_FIELD_MISSING_DEFAULT_VALUE"]) expect(counts.get(rule)?.length).toBeGreaterThan(50);
  },
  TIMEOUT_MS,
);

test(
  "Java passes the recursive pair that the documentation names as a difference",
  async () => {
    expect((await getAnswers()).cycle).toEqual({ isCompatible: true });
  },
  TIMEOUT_MS,
);

test(
  "damaged schemas are accepted and refused as Java does it",
  async () => {
    const { texts } = await getAnswers();
    const different = texts.filter(({ printed, canonical }) => (printed === undefined) !== (canonical === undefined));
    expectNone(different.filter(({ error = "" }) => !ONLY_JAVA_REFUSES.test(error)));
    const accepted = texts.filter(({ canonical }) => canonical !== undefined).length;
    console.log(`${accepted} of ${TEXTS} accepted, ${different.length} of them only by Weir`);
    expect(accepted).toBeWithin(0.3 * TEXTS, 0.7 * TEXTS);
  },
  TIMEOUT_MS,
);

test(
  "Java reads the canonical form as an equal schema, and what Java prints has the same canonical form",
  async () => {
    const accepted = (await getAnswers()).texts.filter(({ canonical, printed }) => canonical !== undefined && printed !== undefined);
    expectNone(accepted.filter(({ isEqual }) => !isEqual));
    expectNone(
      accepted.filter(({ canonical, printed }) => {
        if (isMisprintedByJava(tryParse(canonical!)!)) return false;
        const parsed = tryParse(printed!);
        return parsed === undefined || avroFormat.print(parsed, "canonical") !== canonical;
      }),
    );
  },
  TIMEOUT_MS,
);

test(
  "the defaults that count as none are those that Java refuses",
  async () => {
    const accepted = (await getAnswers()).texts.filter(({ canonical, printed }) => canonical !== undefined && printed !== undefined);
    const judged = accepted.map((text) => {
      const fields = [...tryParse(text.schema)!.named.values()].flatMap((type) =>
        type.kind === "record" ? [...type.fields.values()] : [],
      );
      const budget = new Budget(1_000_000, "too costly");
      return { ...text, isValid: fields.every((field) => field.default === undefined || hasValidDefault(field, budget)) };
    });
    const different = judged.filter(({ isValid, strictError }) => isValid !== (strictError === undefined));
    // Java fails on a default of a type whose definition is not complete yet.
    expectNone(different.filter(({ strictError = "" }) => !/UnresolvedSchema|Schema fields not set yet/.test(strictError)));
    expect(judged.filter(({ isValid }) => !isValid).length).toBeGreaterThan(100);
  },
  TIMEOUT_MS,
);

test(
  "Java's random values keep their bytes through JSON, and Java's JSON gives the same bytes",
  async () => {
    const values = (await getAnswers()).values.filter(({ error }) => !error?.includes("no small value"));
    expect(values.length).toBeGreaterThan(0.7 * VALUES);
    // Java's JSON encoder overflows its stack if any branch is a record that always contains itself.
    expectNone(values.filter(({ blocks, error }) => blocks === undefined || (error ?? OVERFLOW) !== OVERFLOW));
    const results = values.map((value) => {
      const schema = tryParse(value.schema)!;
      const [plain, fromBlocks] = [value.binary!, value.blocks!].map((hex) => avroFormat.decode(schema, Buffer.from(hex, "hex")));
      // Java writes no JSON for an empty record. Outside of a wrapper, a string for a decimal holds digits and not bytes.
      const isUsable = Boolean(value.json) && !value.schema.includes("decimal");
      const fromJava = isUsable ? encodeToHex(schema, value.json!) : value.binary;
      return { ...value, isUsable, plain, fromBlocks, fromJava, fromPlain: encodeToHex(schema, plain!) };
    });
    expectNone(results.filter((one) => one.fromPlain !== one.binary || one.fromJava !== one.binary || one.fromBlocks !== one.plain));
    const usable = results.filter(({ isUsable }) => isUsable).length;
    console.log(`${values.length} values, ${usable} of them also from Java's JSON`);
    expect(usable).toBeGreaterThan(0.5 * VALUES);
  },
  TIMEOUT_MS,
);

test(
  "dates, times, decimals and UUIDs mean what they mean in Java",
  async () => {
    const results = (await getAnswers()).logical.flatMap((value) => {
      // In a record, bytes have their length.
      const schema = tryParse(`{"type":"record","name":"R","fields":[{"name":"v","type":${value.schema}}]}`)!;
      const shown = avroFormat.decode(schema, Buffer.from(value.binary!, "hex"));
      const isRaw = value.schema.includes("decimal") ? shown.startsWith('{"v":{') : !shown.startsWith('{"v":"');
      return isRaw ? [] : [{ ...value, shown, fromJava: encodeToHex(schema, JSON.stringify({ v: value.logical })) }];
    });
    expectNone(results.filter(({ fromJava, binary }) => fromJava !== binary));
    expect(new Set(results.map(({ schema }) => schema)).size).toBe(LOGICAL_TYPES.length - 2);
  },
  TIMEOUT_MS,
);
