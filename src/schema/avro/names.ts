/** Avro's rules for names, and the named types of a schema and its references. */
import { type ExactJson, printExactJson, sortKeys } from "../exact-json.ts";
import { SchemaError } from "../schema.ts";
import { type AvroType, isNamed, type Name, type NamedType } from "./model.ts";
import { clip, quote } from "./wording.ts";

/** The maximum length of a name. Each type and alias repeats its namespace in memory, so names need their own limit. */
export const MAX_NAME_LENGTH = 500;

/**
 * A valid name matches `NAME` and does not match `SURROGATE`. The second pattern rules out characters above U+FFFF, which Avro's Java
 * library does not treat as letters. It has no `u` flag, so that it sees their surrogates.
 */
const NAME = /^[\p{L}_][\p{L}\p{Nd}_]*$/u;
const SURROGATE = /[\ud800-\udfff]/;

/** Creates the error for an invalid schema or value. `place` is a path such as "Order.customer". It is empty at the top level. */
export function invalid(place: string, problem: string): SchemaError {
  return new SchemaError(place === "" ? problem : `At ${clip(place)}: ${problem}`);
}

function checkLength(name: string, place: string): void {
  if (name.length > MAX_NAME_LENGTH) throw invalid(place, `The name ${quote(name)} has more than ${MAX_NAME_LENGTH} characters.`);
}

export function checkName(name: string, what: string, place: string): void {
  checkLength(name, place);
  if (NAME.test(name) && !SURROGATE.test(name)) return;
  throw invalid(place, `${quote(name)} is not a valid ${what}. Begin with a letter or "_", and use only letters, digits and "_".`);
}

/**
 * Rejects a namespace only if it has a quote, a backslash, a control character or a lone surrogate. Avro's Java library checks namespaces
 * only since 1.12, and Debezium builds them from arbitrary server and table names.
 */
export function checkNamespace(namespace: string, place: string): void {
  const [refused] = /["\\\p{Cc}\p{Cs}]/u.exec(namespace) ?? [];
  if (refused !== undefined) throw invalid(place, `The namespace ${quote(namespace)} must not contain ${quote(refused)}.`);
}

/** Splits a written type name into namespace and name. A name without a dot gets `defaultNamespace`. */
export function toName(written: string, defaultNamespace: string, place: string): Name {
  const dot = written.lastIndexOf(".");
  const name = written.slice(dot + 1);
  const namespace = dot < 0 ? defaultNamespace : written.slice(0, dot);
  const fullName = namespace === "" ? name : `${namespace}.${name}`;
  checkName(name, "name", place);
  checkLength(fullName, place);
  return { name, namespace, fullName };
}

export class NameTable {
  readonly types = new Map<string, NamedType>();
  /**
   * The types that the schema refers to before their definition is complete, by full name. `type` is a placeholder with only the full name,
   * until `define` fills it in.
   */
  readonly #awaited = new Map<string, { readonly type: NamedType; readonly written: string; readonly place: string }>();

  /**
   * Finds a defined type by the name that the schema uses for it. A name without a dot is looked up in `namespace` first, and then among
   * the types that have no namespace.
   */
  tryFind(written: string, namespace: string): NamedType | undefined {
    return this.types.get(qualify(written, namespace)) ?? this.types.get(written);
  }

  expect(written: string, namespace: string, place: string): NamedType {
    const fullName = qualify(written, namespace);
    checkLength(fullName, place);
    if (!this.#awaited.has(fullName)) this.#awaited.set(fullName, { type: { fullName } as NamedType, written, place });
    return this.#awaited.get(fullName)!.type;
  }

  /**
   * Registers a named type, and returns the single object that stands for its name. An equal definition may be repeated, as happens when
   * two references contain the same type.
   */
  define(type: NamedType, place: string): NamedType {
    const earlier = this.types.get(type.fullName);
    if (earlier !== undefined) {
      if (toSignature(earlier) === toSignature(type)) return earlier;
      throw invalid(place, `The type ${quote(type.fullName)} has two different definitions. Define it once, and then use its name.`);
    }
    const awaited = this.#awaited.get(type.fullName);
    this.#awaited.delete(type.fullName);
    const defined = awaited === undefined ? type : Object.assign(awaited.type, type);
    this.types.set(type.fullName, defined);
    return defined;
  }

  checkAllDefined(): void {
    for (const [fullName, { written, place }] of this.#awaited) {
      const name = fullName === written ? quote(written) : `${quote(written)} (${quote(fullName)})`;
      throw invalid(place, `The type ${name} is not a primitive type, and neither the schema nor a reference defines it.`);
    }
  }
}

export function qualify(written: string, namespace: string): string {
  return namespace === "" || written.includes(".") ? written : `${namespace}.${written}`;
}

/**
 * Returns a text that is equal for two definitions of a named type if they count as the same. It omits docs, aliases and an enum's default,
 * because Avro's Java library lets those differ.
 */
function toSignature(type: NamedType): string {
  const parts: ExactJson[] = [type.kind, type.properties];
  if (type.kind === "fixed") parts.push(String(type.size));
  else if (type.kind === "enum") parts.push([...type.symbols]);
  else {
    for (const field of type.fields.values()) {
      parts.push([field.name, outline(field.type), field.default === undefined ? [] : [field.default], field.order, field.properties]);
    }
  }
  return printExactJson(sortKeys(parts));
}

function outline(type: AvroType): ExactJson {
  if (isNamed(type)) return type.fullName;
  if (type.kind === "union") return type.branches.map(outline);
  return [null, type.kind, type.properties, "element" in type ? outline(type.element) : null];
}
