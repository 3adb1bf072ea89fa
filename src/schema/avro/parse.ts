/**
 * Parses the text of an Avro schema. It accepts the same schemas as Avro's Java library 1.12 with the validation of defaults turned off.
 * Like older releases of that library, it also accepts almost any namespace, and {"type": "NAME"} as a reference to a named type.
 *
 * A type's name may be used before its definition. The type is a placeholder until then, so the parser must not read its properties.
 */
import { type ExactJson, ExactNumber, type ExactObject, parseExactJson } from "../exact-json.ts";
import { MAX_DEPTH, MAX_REFERENCED_BYTES, MAX_REFERENCES, MAX_SCHEMA_BYTES } from "../limits.ts";
import { isIntegerOf, isNonFiniteName, toCanonicalNumber } from "../numbers.ts";
import { type ReferencedSchema, SchemaError } from "../schema.ts";
import { blankComments } from "./comments.ts";
import {
  type AvroSchema,
  type AvroType,
  type Branch,
  type EnumType,
  type Field,
  type FixedType,
  getBranchName,
  isPrimitiveKind,
  type NamedType,
  type RecordType,
  type UnionType,
} from "./model.ts";
import { checkName, checkNamespace, invalid, NameTable, qualify, toName } from "./names.ts";
import { quote, showValue } from "./wording.ts";

const TYPE_KEYS = new Set(["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"]);
const ENUM_KEYS = new Set([...TYPE_KEYS, "default"]);
const FIELD_KEYS = new Set(["name", "type", "doc", "default", "order", "aliases"]);
const ORDERS = ["ascending", "descending", "ignore"];
const NO_PROPERTIES: ExactObject = new Map();
/** The maximum size of a `fixed` type, which is the length of the longest Java array. */
const MAX_FIXED_SIZE = 2 ** 31 - 9;
/**
 * The maximum JSON depth of a schema. Each nested record takes three levels of JSON, and the innermost field may have a deeply nested
 * default value.
 */
const MAX_JSON_DEPTH = 4 * MAX_DEPTH;

export function parseSchema(text: string, references: readonly ReferencedSchema[]): AvroSchema {
  if (references.length > MAX_REFERENCES) throw new SchemaError(`The schema has more than ${MAX_REFERENCES} references.`);
  if (references.reduce((sum, reference) => sum + Buffer.byteLength(reference.text), 0) > MAX_REFERENCED_BYTES) {
    throw new SchemaError(`The references of the schema have more than ${MAX_REFERENCED_BYTES} bytes.`);
  }
  const names = new NameTable();
  for (const reference of references) {
    try {
      parseText(reference.text, names);
    } catch (error) {
      throw error instanceof SchemaError ? new SchemaError(`The reference ${quote(reference.name)} is invalid. ${error.message}`) : error;
    }
  }
  const referenced = new Set(names.types.keys());
  return { root: parseText(text, names), named: names.types, referenced };
}

function parseText(text: string, names: NameTable): AvroType {
  if (Buffer.byteLength(text) > MAX_SCHEMA_BYTES) throw new SchemaError(`The schema has more than ${MAX_SCHEMA_BYTES} bytes.`);
  const json = parseExactJson(blankComments(text), "The schema", MAX_JSON_DEPTH);
  const root = new Parser(names).readType(json, { namespace: "", place: "", depth: 1 });
  names.checkAllDefined();
  return root;
}

interface Scope {
  readonly namespace: string;
  readonly place: string;
  readonly depth: number;
}

type Heading = Pick<NamedType, "name" | "namespace" | "fullName" | "doc" | "aliases" | "properties">;

class Parser {
  readonly #names: NameTable;
  /** The full names of the Avro records whose definitions enclose the parser's current position. */
  readonly #open = new Set<string>();

  constructor(names: NameTable) {
    this.#names = names;
  }

  readType(json: ExactJson | undefined, scope: Scope): AvroType {
    const { namespace, place, depth } = scope;
    if (depth > MAX_DEPTH) throw invalid(place, `Types are nested more than ${MAX_DEPTH} levels deep.`);
    if (typeof json === "string") {
      if (isPrimitiveKind(json)) return { kind: json, properties: NO_PROPERTIES };
      return this.#names.tryFind(json, namespace) ?? this.#names.expect(json, namespace, place);
    }
    if (Array.isArray(json)) return this.#readUnion(json, scope);
    if (json instanceof Map) return this.#readObject(json, scope);
    const hint = json === null ? ' Write the type "null" in quotes.' : "";
    throw invalid(place, `A type must be a name, an object or an array, but found ${showValue(json)}.${hint}`);
  }

  #readUnion(json: readonly ExactJson[], scope: Scope): UnionType {
    const branches = new Map<string, Branch>();
    for (const item of json) {
      const branch = this.readType(item, { ...scope, depth: scope.depth + 1 });
      if (branch.kind === "union") throw invalid(scope.place, "A union cannot be a branch of a union.");
      const name = getBranchName(branch);
      if (branches.has(name)) throw invalid(scope.place, `The union has ${quote(name)} twice.`);
      branches.set(name, branch);
    }
    return { kind: "union", branches: [...branches.values()] };
  }

  #readObject(json: ExactObject, scope: Scope): AvroType {
    const kind = readString(json, "type", "A type", scope.place);
    if (isPrimitiveKind(kind)) return { kind, properties: readProperties(json, TYPE_KEYS, scope.place) };
    if (kind === "array" || kind === "map") {
      const [key, step] = kind === "array" ? ["items", "[]"] : ["values", "{}"];
      if (!json.has(key)) throw invalid(scope.place, `The ${kind} needs "${key}".`);
      const element = this.readType(json.get(key), { ...scope, place: scope.place + step, depth: scope.depth + 1 });
      return { kind, element, properties: readProperties(json, TYPE_KEYS, scope.place) };
    }
    if (kind !== "record" && kind !== "error" && kind !== "enum" && kind !== "fixed") {
      if (this.#names.tryFind(kind, scope.namespace) !== undefined || this.#open.has(qualify(kind, scope.namespace))) {
        return this.readType(kind, scope);
      }
      const kinds = "a primitive type, record, error, enum, fixed, array, map or a type that is defined before";
      throw invalid(scope.place, `The "type" of an object must be ${kinds}, not ${quote(kind)}.`);
    }
    const heading = readHeading(json, kind, scope);
    const place = scope.place || heading.name;
    if (this.#open.has(heading.fullName)) {
      throw invalid(place, `The type ${quote(heading.fullName)} is defined again within itself. Use its name here.`);
    }
    if (kind === "enum") return this.#names.define(readEnum(json, heading, place), place);
    if (kind === "fixed") return this.#names.define(readFixed(json, heading, place), place);
    const inner = { namespace: heading.namespace, place, depth: scope.depth + 1 };
    return this.#names.define(this.#readRecord(json, heading, inner), place);
  }

  #readRecord(json: ExactObject, heading: Heading, scope: Scope): RecordType {
    const fields = new Map<string, Field>();
    this.#open.add(heading.fullName);
    for (const item of readArray(json, "fields", "The record", scope.place)) {
      const field = this.#readField(item, scope);
      if (fields.has(field.name)) throw invalid(scope.place, `The record has the field ${quote(field.name)} twice.`);
      fields.set(field.name, field);
    }
    this.#open.delete(heading.fullName);
    return { kind: "record", ...heading, isError: json.get("type") === "error", fields };
  }

  #readField(json: ExactJson, scope: Scope): Field {
    if (!(json instanceof Map)) throw invalid(scope.place, `A field must be an object, but found ${showValue(json)}.`);
    const name = readString(json, "name", "A field", scope.place);
    checkName(name, "field name", scope.place);
    const place = `${scope.place}.${name}`;
    if (!json.has("type")) throw invalid(place, 'The field needs "type".');
    const type = this.readType(json.get("type"), { ...scope, place });
    const order = json.has("order") ? tryReadString(json, "order")?.toLowerCase() : "ascending";
    if (order === undefined || !ORDERS.includes(order)) {
      throw invalid(place, `"order" must be ascending, descending or ignore, but found ${showValue(json.get("order"))}.`);
    }
    return {
      name,
      type,
      doc: tryReadString(json, "doc"),
      default: json.has("default") ? readDefault(json.get("default")!, type, place) : undefined,
      order,
      aliases: [...new Set(readAliases(json, place))],
      properties: readProperties(json, FIELD_KEYS, place),
    };
  }
}

function readHeading(json: ExactObject, kind: string, scope: Scope): Heading {
  const written = readString(json, "name", `The ${kind}`, scope.place);
  const name = toName(written, tryReadString(json, "namespace") ?? scope.namespace, scope.place);
  const place = scope.place || name.name;
  if (isPrimitiveKind(name.fullName)) throw invalid(place, `${quote(name.fullName)} is a primitive type and cannot name another one.`);
  checkNamespace(name.namespace, place);
  const aliases = readAliases(json, place).map((alias) => toName(alias, name.namespace, place));
  return {
    ...name,
    doc: tryReadString(json, "doc"),
    aliases: [...new Map(aliases.map((alias) => [alias.fullName, alias])).values()],
    properties: readProperties(json, kind === "enum" ? ENUM_KEYS : TYPE_KEYS, place),
  };
}

function readEnum(json: ExactObject, heading: Heading, place: string): EnumType {
  const indexes = new Map<string, number>();
  for (const symbol of readArray(json, "symbols", "The enum", place)) {
    if (typeof symbol !== "string") throw invalid(place, `A symbol must be a string, but found ${showValue(symbol)}.`);
    checkName(symbol, "symbol", place);
    if (indexes.has(symbol)) throw invalid(place, `The enum has the symbol ${quote(symbol)} twice.`);
    indexes.set(symbol, indexes.size);
  }
  const fallback = tryReadString(json, "default");
  if (fallback !== undefined && !indexes.has(fallback)) throw invalid(place, `The default ${quote(fallback)} is not a symbol of the enum.`);
  return { kind: "enum", ...heading, symbols: [...indexes.keys()], indexes, default: fallback };
}

function readFixed(json: ExactObject, heading: Heading, place: string): FixedType {
  const written = json.get("size");
  const size = isIntegerOf(written, 32) ? Number(written.text) : -1;
  if (size < 0 || size > MAX_FIXED_SIZE) {
    throw invalid(place, `The fixed needs "size" as an integer from 0 to ${MAX_FIXED_SIZE}, but found ${showValue(written)}.`);
  }
  return { kind: "fixed", ...heading, size };
}

/** Reads a field's default. For a float or a double, Avro's Java library also accepts a number in a string, because JSON has no NaN. */
function readDefault(json: ExactJson, type: AvroType, place: string): ExactJson {
  if (typeof json !== "string" || (type.kind !== "float" && type.kind !== "double")) return readValue(json, place);
  const text = json.trim().replace(/^\+(?!-)/, "");
  if (isNonFiniteName(text)) return text;
  const match = /^(-?)(?=\.?\d)(\d*)(?:\.(\d*))?([eE][+-]?\d{1,9})?[dDfF]?$/.exec(text);
  if (match === null) throw invalid(place, `The default of a ${type.kind} must be a number, but found ${quote(json)}.`);
  const [, sign, whole, fraction, exponent = ""] = match;
  return new ExactNumber(toCanonicalNumber(`${sign}${whole || 0}.${fraction || 0}${exponent}`));
}

/** Reads a default or a property, and puts each number into its canonical notation. */
function readValue(json: ExactJson, place: string, depth = 1): ExactJson {
  if (json instanceof ExactNumber) return new ExactNumber(toCanonicalNumber(json.text));
  if (json === null || typeof json !== "object") return json;
  if (depth > MAX_DEPTH) throw invalid(place, `A value is nested more than ${MAX_DEPTH} levels deep.`);
  if (Array.isArray(json)) return json.map((item) => readValue(item, place, depth + 1));
  return new Map([...json].map(([key, member]) => [key, readValue(member, place, depth + 1)]));
}

function readProperties(json: ExactObject, reserved: ReadonlySet<string>, place: string): ExactObject {
  const properties = [...json].filter(([key]) => !reserved.has(key));
  return properties.length === 0 ? NO_PROPERTIES : new Map(properties.map(([key, value]) => [key, readValue(value, place)]));
}

function readAliases(json: ExactObject, place: string): readonly string[] {
  const aliases = json.has("aliases") ? json.get("aliases") : [];
  if (Array.isArray(aliases) && aliases.every((alias) => typeof alias === "string")) return aliases;
  throw invalid(place, '"aliases" must be an array of strings.');
}

/** Returns an optional string attribute of a schema. A value that is not a string is ignored, as in Avro's Java library. */
function tryReadString(json: ExactObject, key: string): string | undefined {
  const value = json.get(key);
  return typeof value === "string" ? value : undefined;
}

function readString(json: ExactObject, key: string, owner: string, place: string): string {
  const value = json.get(key);
  if (typeof value === "string") return value;
  throw invalid(place, `${owner} needs "${key}" as a string, but found ${showValue(value)}.`);
}

function readArray(json: ExactObject, key: string, owner: string, place: string): readonly ExactJson[] {
  const value = json.get(key);
  if (Array.isArray(value)) return value;
  throw invalid(place, `${owner} needs "${key}" as an array, but found ${showValue(value)}.`);
}
