/** Converts JSON text to Avro's binary encoding. The input may be the JSON that `decode.ts` produces, or Avro's own JSON encoding. */

import { Budget } from "../budget.ts";
import { type ExactJson, ExactNumber, type ExactObject, parseExactJson } from "../exact-json.ts";
import { MAX_DECODED_BYTES, MAX_DEPTH } from "../limits.ts";
import { fitsBits, isNonFiniteName, tryScale } from "../numbers.ts";
import { type Dialect, SchemaError } from "../schema.ts";
import { BadValue, BinaryWriter } from "./binary.ts";
import { hasValidDefault } from "./defaults.ts";
import { tryGetBytesNotation, tryGetTimeNotation } from "./logical-types.ts";
import { type AvroType, type Branch, type CollectionType, type Field, getBranchName, type RecordType, type UnionType } from "./model.ts";
import { getJsonKind, getLayout } from "./unions.ts";
import { checkDepth, invalidValue, type Step } from "./value-path.ts";
import { quote, quoteAll, showValue } from "./wording.ts";

/**
 * How a JSON value is interpreted. A *wrapper* is an object that names a union branch, such as {"string": "a"}.
 * - plain: as a person writes it. A string for a decimal is its digits.
 * - standard: as the REST Proxy does. A string for a decimal is its bytes, as in Avro's JSON encoding. "12" is 0x3132, which is 12594.
 * - wrapped: for the value directly inside a wrapper. A string for a decimal is its bytes there, as in Avro's JSON encoding.
 * - default: as a default value in a schema. Logical types and wrappers do not exist, and a union takes the first branch that fits.
 */
type Notation = "plain" | "standard" | "wrapped" | "default";

/**
 * The work of encoding a record is limited, because default values and union branches can make it far larger than the JSON text suggests.
 * Every record may take this many steps, plus STEPS_PER_CHARACTER for each character.
 */
const FREE_STEPS = 200_000;
const STEPS_PER_CHARACTER = 200;
const MAX_STEPS = 2 * MAX_DECODED_BYTES;
const FAILED_TRY_STEPS = 20;
/**
 * The order in which union branches are tried for a JSON value that does not name its branch. Lower ranks are tried first, and unlisted
 * types have rank 0. Types that would change the value least come first: a number is tried as an integer, then as a double, then as a
 * float.
 */
const RANKS: Readonly<Partial<Record<Branch["kind"], number>>> = { bytes: 1, fixed: 1, double: 2, float: 3 };

export function encodeRecord(root: AvroType, json: string, dialect?: Dialect): Uint8Array {
  if (Buffer.byteLength(json) > MAX_DECODED_BYTES) throw new SchemaError(`The record has more than ${MAX_DECODED_BYTES} bytes.`);
  // The JSON may be twice as deep as the record, because each level may be wrapped in an object that names its union branch.
  const value = parseExactJson(json, "The record", 2 * MAX_DEPTH + 2);
  const encoder = new Encoder(
    Math.min(MAX_STEPS, FREE_STEPS + STEPS_PER_CHARACTER * json.length),
    dialect === "rest-proxy" ? "standard" : "plain",
  );
  try {
    return encoder.writeRoot(root, value);
  } catch (error) {
    throw error instanceof BadValue ? invalidValue(root, encoder.path, error.problem) : error;
  }
}

interface Failure {
  readonly error: BadValue;
  /** The path from the union to the value that failed. */
  readonly steps: readonly Step[];
}

class Encoder {
  /** The path to the current value. After a failure it leads to the invalid value. */
  readonly path: Step[] = [];
  readonly #output = new BinaryWriter();
  readonly #budget: Budget;
  /** How the JSON of the root value, of record fields and of collection elements is interpreted: "plain" or "standard". */
  readonly #notation: Notation;
  /**
   * Whether the encoder is inside a union value whose JSON does not say which branch it is. The encoder then picks the branch by the JSON's
   * field names. So a field that the branch lacks is an error there, even in the REST Proxy's notation, which can otherwise ignore it.
   */
  #isGuessing = false;

  constructor(steps: number, notation: Notation) {
    this.#notation = notation;
    this.#budget = new Budget(steps, "The record takes too much work to encode. Wrap the values of unions, and write more of the fields.");
  }

  writeRoot(root: AvroType, value: ExactJson): Uint8Array {
    // If the whole schema is the type `bytes`, Kafka's Avro serializers write the payload without a length prefix.
    if (root.kind === "bytes") return new Uint8Array(toBytes(root, value, this.#notation));
    this.#write(root, value, this.#notation);
    return this.#output.copy();
  }

  #write(type: AvroType, value: ExactJson, notation: Notation): void {
    const text = value instanceof ExactNumber ? value.text : value;
    this.#budget.spend(1 + (typeof text === "string" ? text.length >> 5 : 0));
    const inner = notation === "default" ? notation : this.#notation;
    if (type.kind === "union") this.#writeUnion(type, value, notation);
    else if (type.kind === "record") this.#writeRecord(type, value, inner);
    else if ("element" in type) this.#writeCollection(type, value, inner);
    else this.#writeScalar(type, value, notation);
  }

  #writeScalar(type: Branch, value: ExactJson, notation: Notation): void {
    const output = this.#output;
    switch (type.kind) {
      case "boolean":
        if (typeof value !== "boolean") throw expected("true or false", value);
        output.writeByte(Number(value));
        break;
      case "int":
      case "long":
        output.writeLong(toInteger(type, value, notation));
        break;
      case "float":
        output.writeFloat(toFloatingPoint(type, value));
        break;
      case "double":
        output.writeDouble(toFloatingPoint(type, value));
        break;
      case "string":
        output.writeBytes(toUtf8(value));
        break;
      case "bytes":
        output.writeBytes(toBytes(type, value, notation));
        break;
      case "fixed":
        output.writeFixed(toBytes(type, value, notation));
        break;
      case "enum": {
        const index = typeof value === "string" ? type.indexes.get(value) : undefined;
        if (index === undefined) throw expected(`a symbol of the enum (${quoteAll(type.symbols)})`, value);
        output.writeLong(index);
        break;
      }
      default:
        if (value !== null) throw expected("null", value);
    }
  }

  #writeAt(step: Step, type: AvroType, value: ExactJson, notation: Notation): void {
    this.path.push(step);
    this.#write(type, value, notation);
    this.path.pop();
  }

  #writeCollection({ kind, element }: CollectionType, value: ExactJson, notation: Notation): void {
    checkDepth(this.path);
    if (kind === "array") {
      if (!Array.isArray(value)) throw expected("an array", value);
      if (value.length > 0) this.#output.writeLong(value.length);
      for (const [index, item] of value.entries()) this.#writeAt(index, element, item, notation);
    } else {
      if (!(value instanceof Map)) throw expected("an object", value);
      if (value.size > 0) this.#output.writeLong(value.size);
      for (const [key, item] of value) {
        this.#budget.spend(key.length >> 5);
        this.#output.writeBytes(toUtf8(key));
        this.#writeAt({ key }, element, item, notation);
      }
    }
    this.#output.writeLong(0);
  }

  #writeRecord({ fields, fullName }: RecordType, value: ExactJson, notation: Notation): void {
    checkDepth(this.path);
    if (!(value instanceof Map)) throw expected(`an object for the record ${quote(fullName)}`, value);
    if (notation !== "default") {
      this.#budget.spend(value.size);
      const unknown = value.keys().find((key) => !fields.has(key));
      // The REST Proxy's notation ignores unknown fields, but only if no field is missing. Otherwise the unknown field is probably a
      // misspelling of the missing one, whose default would silently replace the value.
      const isIgnored = () => notation === "standard" && !this.#isGuessing && fields.keys().every((name) => value.has(name));
      if (unknown !== undefined && !isIgnored()) throw new BadValue(`The record ${quote(fullName)} has no field ${quote(unknown)}.`);
    }
    for (const field of fields.values()) {
      const member = value.get(field.name);
      this.#writeAt(
        field.name,
        field.type,
        member === undefined ? this.#getDefault(field) : member,
        member === undefined ? "default" : notation,
      );
    }
  }

  #getDefault(field: Field): ExactJson {
    if (hasValidDefault(field, this.#budget)) return field.default!;
    const lack = field.default === undefined ? "it has no default" : "its default does not fit its type";
    throw new BadValue(`The field ${quote(field.name)} is missing, and ${lack}.`);
  }

  #writeUnion(union: UnionType, value: ExactJson, notation: Notation): void {
    const { branches } = union;
    const { byName, byKind } = getLayout(union);
    if (notation === "default") {
      if (this.#tryInTurn(union, branches.keys(), value, notation, [])) return;
      throw new BadValue("The field is missing, and its default fits no branch of its union.");
    }
    const failures: Failure[] = [];
    const [name, content] = value instanceof Map && value.size === 1 ? value.entries().next().value! : [];
    const named = name === undefined ? undefined : byName.get(name);
    if (named !== undefined && this.#tryInTurn(union, [named], content!, "wrapped", failures)) return;

    const usual = byKind.get(getJsonKind(value)) ?? [];
    if (value instanceof Map) {
      if (this.#tryObject(union, usual, value, failures)) return;
    } else {
      const rank = (index: number): number => RANKS[branches[index]!.kind] ?? 0;
      this.#budget.spend(usual.length);
      const ranked = usual.toSorted((one, other) => rank(one) - rank(other));
      if (this.#tryInTurn(union, ranked, value, "plain", failures)) return;
    }
    // Now try the branches that are normally written as another kind of JSON value. For example, a timestamp is normally a string, but also
    // accepts a number.
    const tried = new Set(usual);
    const others = branches.keys().filter((index) => !tried.has(index) && branches[index]!.kind !== "null");
    const otherFailures: Failure[] = [];
    if (this.#tryInTurn(union, others, value, "plain", otherFailures)) return;

    const telling = named === undefined ? pickTelling(failures.length > 0 ? failures : otherFailures) : failures[0];
    if (telling === undefined) throw expected(`a value of a branch of the union (${quoteAll(branches.map(getBranchName))})`, value);
    this.path.push(...telling.steps);
    throw telling.error;
  }

  /**
   * Writes a JSON object as a value of a union. It throws if the object fits several branches, because records with the same fields can
   * mean different things.
   */
  #tryObject(union: UnionType, indexes: readonly number[], value: ExactObject, failures: Failure[]): boolean {
    const start = this.#output.length;
    let fitting: string | undefined;
    for (const index of indexes) {
      if (!this.#tryInTurn(union, [index], value, "plain", failures)) continue;
      const name = getBranchName(union.branches[index]!);
      if (fitting !== undefined) {
        this.#output.length = start;
        throw new BadValue(`The object fits both ${quote(fitting)} and ${quote(name)}. Wrap it, as in {${quote(fitting)}: {...}}.`);
      }
      fitting = name;
    }
    return fitting !== undefined;
  }

  /**
   * Tries the union branches `indexes` in order, and writes the value with the first one that fits. The output of a failed try is removed.
   */
  #tryInTurn(union: UnionType, indexes: Iterable<number>, value: ExactJson, notation: Notation, failures: Failure[]): boolean {
    const start = this.#output.length;
    const depth = this.path.length;
    const wasGuessing = this.#isGuessing;
    for (const index of indexes) {
      try {
        this.#isGuessing = wasGuessing || notation === "plain";
        this.#output.writeLong(index);
        this.#write(union.branches[index]!, value, notation);
        return true;
      } catch (error) {
        if (!(error instanceof BadValue)) throw error;
        this.#budget.spend(FAILED_TRY_STEPS);
        this.#output.length = start;
        failures.push({ error, steps: this.path.splice(depth) });
      } finally {
        this.#isGuessing = wasGuessing;
      }
    }
    return false;
  }
}

/**
 * Picks which of the failed attempts at union branches to report: the one with the longest path into the value. Returns undefined if there
 * is a tie.
 */
function pickTelling(failures: readonly Failure[]): Failure | undefined {
  const [first, second] = failures.toSorted((one, other) => other.steps.length - one.steps.length);
  return first?.steps.length === second?.steps.length ? undefined : first;
}

function expected(what: string, value: ExactJson): BadValue {
  return new BadValue(`Expected ${what}, but found ${showValue(value)}.`);
}

function toInteger(type: Branch, value: ExactJson, notation: Notation): bigint {
  const bits = type.kind === "int" ? 32 : 64;
  const time = notation === "default" ? undefined : tryGetTimeNotation(type);
  let integer: bigint | undefined;
  if (value instanceof ExactNumber) integer = /^-?\d{1,19}$/.test(value.text) ? BigInt(value.text) : tryScale(value.text, 0, 19);
  else if (typeof value === "string") integer = time?.tryRead(value);
  if (integer !== undefined && fitsBits(integer, bits)) return integer;
  throw expected(`${time === undefined ? "" : `text such as "${time.example}" or `}an integer of ${bits} bits`, value);
}

function toFloatingPoint({ kind }: Branch, value: ExactJson): number {
  if (isNonFiniteName(value)) return Number(value);
  const number = value instanceof ExactNumber ? Number(value.text) : Number.NaN;
  if (Number.isFinite(kind === "float" ? Math.fround(number) : number)) return number;
  throw expected(`a number within the range of a ${kind}`, value);
}

function toUtf8(value: ExactJson): Uint8Array {
  if (typeof value !== "string") throw expected("a string", value);
  if (!value.isWellFormed()) throw new BadValue("A string has half of a surrogate pair, which UTF-8 cannot hold.");
  return Buffer.from(value, "utf8");
}

function toBytes(type: Branch, value: ExactJson, notation: Notation): Uint8Array {
  const logical = notation === "default" ? undefined : tryGetBytesNotation(type);
  const isDecimal = logical?.shownAs === "number";
  const wrapped = isDecimal && value instanceof Map && value.size === 1 ? value.get(getBranchName(type)) : undefined;
  if (wrapped !== undefined) return toBytes(type, wrapped, "wrapped");
  const size = type.kind === "fixed" ? type.size : undefined;
  const fits = typeof value === "string" && value.length === (size ?? value.length) && !/[\u0100-\uffff]/.test(value);
  const raw = fits ? Buffer.from(value, "latin1") : undefined;
  if (isDecimal && notation === "standard" && typeof value === "string") {
    // In the REST Proxy's notation, a JSON string for a decimal holds raw bytes, not digits. So "12" means the bytes 0x3132. The bytes of
    // "12.30" usually exceed the decimal's precision, and the value is then rejected. Falling back to the number 12.30 would hide from the
    // user that strings such as "12" are read as bytes.
    if (raw !== undefined && (logical?.tryShow(raw) !== undefined || logical?.tryRead(value) === undefined)) return raw;
    throw expected("a number without quotes, or a string with one character for each byte of the unscaled decimal", value);
  }
  if (raw !== undefined && (!isDecimal || notation === "wrapped")) return raw;
  const bytes = logical?.tryRead(value);
  if (bytes !== undefined) return bytes;
  throw expected(
    logical?.expected ?? `a string of ${size === undefined ? "" : `${size} `}characters up to U+00FF, one for each byte`,
    value,
  );
}
