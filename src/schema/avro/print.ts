/** Prints a parsed Avro schema, in the layout of Java's `Schema.toString()`. A named type is defined where it is first used. */
import { type ExactJson, ExactNumber, type ExactObject, printExactJson, sortKeys } from "../exact-json.ts";
import { MAX_DEPTH } from "../limits.ts";
import { toCanonicalNumber } from "../numbers.ts";
import { SchemaError, type SchemaForm } from "../schema.ts";
import { type AvroSchema, type AvroType, type Field, isNamed, type Name, type NamedType, PRIMITIVE_KINDS } from "./model.ts";
import { quote } from "./wording.ts";

const KEYWORDS = new Set<string>([...PRIMITIVE_KINDS, "record", "enum", "fixed", "array", "map", "union"]);

type Member = readonly [string, ExactJson | undefined];

export function printSchema(schema: AvroSchema, form: SchemaForm): string {
  const print = (isSorted: boolean, isResolved: boolean): string =>
    printExactJson(new Printer(schema, isSorted, isResolved).writeType(schema.root, "", 1));
  if (form !== "comparable" && form !== "comparable-normalized") return print(form === "normalized", form === "resolved");
  // The "comparable" forms are used to test whether two schemas are the same. They sort the attributes, because Avro's libraries do not
  // preserve their order. They inline the types of referenced schemas, because the schema of a generated class has them inlined too.
  try {
    return print(true, true);
  } catch (error) {
    // If the schema cannot be printed with its references inlined, no client can send it in that form either. So the references stay.
    if (error instanceof SchemaError) return print(true, false);
    throw error;
  }
}

/** Returns the schema's canonical form as a JSON value. Its objects for types and fields are new, so the caller may change them. */
export function toCanonicalJson(schema: AvroSchema): ExactJson {
  return new Printer(schema, false, false).writeType(schema.root, "", 1);
}

class Printer {
  readonly #schema: AvroSchema;
  readonly #isSorted: boolean;
  /** The full names of the types whose definitions the printer has begun to write. `#ended` has those that it has finished. */
  readonly #begun: Set<string>;
  readonly #ended: Set<string>;

  constructor(schema: AvroSchema, isSorted: boolean, isResolved: boolean) {
    this.#schema = schema;
    this.#isSorted = isSorted;
    this.#begun = new Set(isResolved ? [] : schema.referenced);
    this.#ended = new Set(this.#begun);
  }

  writeType(type: AvroType, namespace: string, depth: number): ExactJson {
    if (depth > MAX_DEPTH) {
      throw new SchemaError(`Types are nested more than ${MAX_DEPTH} levels deep when each is defined where it is first used.`);
    }
    if (type.kind === "union") return type.branches.map((branch) => this.writeType(branch, namespace, depth + 1));
    if (isNamed(type)) return this.#begun.has(type.fullName) ? this.#writeUse(type, namespace) : this.#define(type, namespace, depth);
    const members: Member[] = [["type", type.kind]];
    if ("element" in type) members.push([type.kind === "array" ? "items" : "values", this.writeType(type.element, namespace, depth + 1)]);
    else if (type.properties.size === 0) return type.kind;
    return toObject([...members, ...this.#writeProperties(type.properties)]);
  }

  /** Returns the shortest name that refers to the type from within the namespace `from`, by the lookup rules of `NameTable`. */
  #writeUse({ name, namespace, fullName }: Name, from: string): string {
    if (namespace !== "") return namespace === from && !KEYWORDS.has(name) && !this.#schema.named.has(name) ? name : fullName;
    if (from === "" || (this.#ended.has(name) && !this.#ended.has(`${from}.${name}`))) return name;
    throw new SchemaError(`The type ${quote(name)} cannot be named within the namespace ${quote(from)}. Give it a namespace.`);
  }

  #define(type: NamedType, outerNamespace: string, depth: number): ExactJson {
    this.#begun.add(type.fullName);
    const members: Member[] = [
      ["type", type.kind === "record" && type.isError ? "error" : type.kind],
      ["name", type.name],
      ["namespace", type.namespace === outerNamespace ? undefined : type.namespace],
      ["doc", type.doc],
    ];
    if (type.kind === "fixed") members.push(["size", new ExactNumber(String(type.size))]);
    else if (type.kind === "enum") members.push(["symbols", [...type.symbols]], ["default", type.default]);
    else members.push(["fields", [...type.fields.values()].map((field) => this.#writeField(field, type.namespace, depth + 1))]);
    this.#ended.add(type.fullName);
    const aliases = type.aliases.map((alias) => writeAlias(alias, type.namespace));
    return toObject([...members, ...this.#writeProperties(type.properties), this.#writeAliases(aliases)]);
  }

  #writeField(field: Field, namespace: string, depth: number): ExactJson {
    return toObject([
      ["name", field.name],
      ["type", this.writeType(field.type, namespace, depth)],
      ["doc", field.doc],
      ["default", this.#writeDefault(field)],
      ["order", field.order === "ascending" ? undefined : field.order],
      this.#writeAliases(field.aliases),
      ...this.#writeProperties(field.properties),
    ]);
  }

  #writeDefault({ type, default: value }: Field): ExactJson | undefined {
    if (value === undefined || !this.#isSorted) return value;
    // If a float or double has an integer default, add a fraction to it. JavaScript clients send 0 where the schema's author wrote 0.0.
    if ((type.kind === "float" || type.kind === "double") && value instanceof ExactNumber && !value.text.includes(".")) {
      return new ExactNumber(toCanonicalNumber(/[eE]/.test(value.text) ? value.text : `${value.text}.0`));
    }
    return sortKeys(value);
  }

  #writeAliases(aliases: readonly string[]): Member {
    if (aliases.length === 0) return ["aliases", undefined];
    return ["aliases", this.#isSorted ? aliases.toSorted() : [...aliases]];
  }

  #writeProperties(properties: ExactObject): ExactObject {
    return this.#isSorted ? (sortKeys(properties) as ExactObject) : properties;
  }
}

function writeAlias({ name, namespace, fullName }: Name, ownNamespace: string): string {
  if (namespace === ownNamespace) return KEYWORDS.has(name) ? fullName : name;
  return `${namespace}.${name}`;
}

function toObject(members: readonly Member[]): ExactObject {
  return new Map(members.filter((member): member is [string, ExactJson] => member[1] !== undefined));
}
