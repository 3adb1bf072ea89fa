/**
 * Whether a reader's schema can read all data of a writer's schema, by the rules of schema resolution in Avro's specification.
 *
 * Each pair of a reader's type and a writer's type gets one `Check`. A check can have problems of its own, and can depend on other checks.
 * When all checks are known, failure spreads from those with problems to those that depend on them. Every check that it does not reach is
 * compatible. This handles recursive types without recursion.
 */
import { Budget } from "../budget.ts";
import { hasValidDefault } from "./defaults.ts";
import { isMisread } from "./meanings.ts";
import { type AvroType, type Branch, type Field, getBranches, isNamed, type NamedType, type RecordType } from "./model.ts";

export type Problem =
  /** The reader has no branch that can read these branches of the writer. A type that is not a union counts as a union with one branch. */
  | { readonly kind: "branches"; readonly unread: readonly Branch[] }
  | { readonly kind: "name" }
  | { readonly kind: "size" }
  | { readonly kind: "meaning" }
  | { readonly kind: "symbols"; readonly missing: readonly string[] }
  | { readonly kind: "default"; readonly field: Field }
  | { readonly kind: "alias"; readonly field: Field; readonly matches: readonly Field[] };

/** A dependency of the check `owner` on other checks. It is satisfied if at least one of `options` is compatible. */
export interface Need {
  readonly owner: Check;
  readonly options: readonly Check[];
  /**
   * Set if this dependency is between the types of two matching record fields. It has the field of the reader's schema and the field of the
   * writer's schema.
   */
  readonly fields: { readonly reader: Field; readonly writer: Field } | undefined;
  optionsLeft: number;
}

export interface Check {
  readonly reader: AvroType;
  readonly writer: AvroType;
  readonly problems: Problem[];
  readonly needs: Need[];
  readonly neededBy: Need[];
  hasFailed: boolean;
}

/** Avro's type promotions. For each reader type, it lists the other types that the writer may have used. */
const PROMOTIONS: Readonly<Partial<Record<AvroType["kind"], readonly string[]>>> = {
  long: ["int"],
  float: ["int", "long"],
  double: ["int", "long", "float"],
  bytes: ["string"],
  string: ["bytes"],
};
const MAX_STEPS = 4_000_000;
/**
 * Checking one pair of types uses up this many steps of the work budget (`MAX_STEPS`). It costs more than one step, because the check stays
 * in memory.
 */
const CHECK_STEPS = 16;

/** Checks whether `reader` can read all data of `writer`. Returns the check of these two types, whose `hasFailed` is the answer. */
export function resolve(reader: AvroType, writer: AvroType): Check {
  return new Resolution().run(reader, writer);
}

function isPromoted(reader: AvroType, writer: AvroType): boolean {
  return PROMOTIONS[reader.kind]?.includes(writer.kind) ?? false;
}

/** Whether the reader can read the writer's bytes, but would take them for other values. */
function changesMeaning(reader: AvroType, writer: AvroType): boolean {
  if (reader.kind === "union" || writer.kind === "union") return false;
  return (reader.kind === writer.kind || isPromoted(reader, writer)) && isMisread(reader, writer);
}

/**
 * Returns the full names of a type's aliases that count when a reader's schema is matched with a writer's. If the type has a namespace,
 * aliases without one are left out, because Avro's Java library does not match them.
 */
function listUsableAliases({ aliases, namespace }: NamedType): string[] {
  return aliases.filter((alias) => alias.namespace !== "" || namespace === "").map((alias) => alias.fullName);
}

/**
 * Returns the lookup keys of a branch of the reader's union. The branch matches a writer's branch if `listWriterKeys` returns one of the
 * same keys. Names are compared without their namespace. Aliases are compared with their namespace.
 */
function listReaderKeys(type: Branch): string[] {
  if (!isNamed(type)) return [type.kind, ...(PROMOTIONS[type.kind] ?? [])];
  return [`${type.kind} ${type.name}`, ...listUsableAliases(type).map((alias) => `${type.kind} alias ${alias}`)];
}

function listWriterKeys(type: Branch): string[] {
  return isNamed(type) ? [`${type.kind} ${type.name}`, `${type.kind} alias ${type.fullName}`] : [type.kind];
}

class Resolution {
  readonly #budget = new Budget(MAX_STEPS, "The schemas are too complex to compare.");
  readonly #byPair = new Map<AvroType, Map<AvroType, Check>>();
  readonly #checks: Check[] = [];

  run(reader: AvroType, writer: AvroType): Check {
    const root = this.#getCheck(reader, writer);
    // `#checks` and `failed` both grow while the loops below iterate over them.
    for (const check of this.#checks) this.#examine(check);
    const failed = this.#checks.filter((check) => check.problems.length > 0);
    for (const check of failed) check.hasFailed = true;
    for (const check of failed) {
      for (const need of check.neededBy) {
        if (--need.optionsLeft > 0 || need.owner.hasFailed) continue;
        need.owner.hasFailed = true;
        failed.push(need.owner);
      }
    }
    return root;
  }

  #getCheck(reader: AvroType, writer: AvroType): Check {
    this.#budget.spend(CHECK_STEPS);
    if (!this.#byPair.has(reader)) this.#byPair.set(reader, new Map());
    const byWriter = this.#byPair.get(reader)!;
    if (!byWriter.has(writer)) {
      const check = { reader, writer, problems: [], needs: [], neededBy: [], hasFailed: false };
      byWriter.set(writer, check);
      this.#checks.push(check);
    }
    return byWriter.get(writer)!;
  }

  #need(owner: Check, readers: readonly AvroType[], writer: AvroType, fields?: Need["fields"]): void {
    const isPrimitive = writer.kind !== "union" && !isNamed(writer) && !("element" in writer);
    // Of a union's branches, a reader takes the one of the writer's kind, or else the first to which that kind is promoted.
    const taken = isPrimitive
      ? (readers.find(({ kind }) => kind === writer.kind) ?? readers.find((each) => isPromoted(each, writer)))
      : undefined;
    if (taken !== undefined && !changesMeaning(taken, writer)) return;
    const options = (taken === undefined ? readers : [taken]).map((reader) => this.#getCheck(reader, writer));
    const need = { owner, options, fields, optionsLeft: options.length };
    owner.needs.push(need);
    for (const option of options) option.neededBy.push(need);
  }

  #examine(check: Check): void {
    const { reader, writer, problems } = check;
    if (changesMeaning(reader, writer)) {
      problems.push({ kind: "meaning" });
      return;
    }
    if (reader.kind === "union" || reader.kind !== writer.kind) {
      this.#examineBranches(check);
      return;
    }
    if ("element" in reader && "element" in writer) this.#need(check, [reader.element], writer.element);
    if (isNamed(reader) && isNamed(writer) && reader.name !== writer.name) {
      this.#budget.spend(reader.aliases.length);
      if (!listUsableAliases(reader).includes(writer.fullName)) problems.push({ kind: "name" });
    }
    if (reader.kind === "fixed" && writer.kind === "fixed" && reader.size !== writer.size) problems.push({ kind: "size" });
    if (reader.kind === "enum" && writer.kind === "enum" && reader.default === undefined) {
      this.#budget.spend(writer.symbols.length);
      const missing = writer.symbols.filter((symbol) => !reader.indexes.has(symbol));
      if (missing.length > 0) problems.push({ kind: "symbols", missing });
    }
    if (reader.kind === "record" && writer.kind === "record") this.#examineFields(check, reader, writer);
  }

  #examineBranches(check: Check): void {
    const readers = getBranches(check.reader);
    const byKey = new Map<string, Branch[]>();
    for (const reader of readers) {
      this.#budget.spend(1 + (isNamed(reader) ? reader.aliases.length : 0));
      for (const key of listReaderKeys(reader)) if (byKey.get(key)?.push(reader) === undefined) byKey.set(key, [reader]);
    }
    const unused = new Set(readers);
    const unmatched: Branch[] = [];
    for (const writer of getBranches(check.writer)) {
      this.#budget.spend();
      const options = [...new Set(listWriterKeys(writer).flatMap((key) => byKey.get(key) ?? []))];
      if (options.length === 0) unmatched.push(writer);
      else this.#need(check, options, writer);
      for (const option of options) unused.delete(option);
    }
    // If reader and writer each have exactly one unmatched named type of a kind, such as a record, that type was probably renamed. The two
    // are then checked against each other. That check fails too, but gives a more helpful message.
    const readersLeft = Map.groupBy(unused, ({ kind }) => kind);
    const unread: Branch[] = [];
    for (const [kind, writers] of Map.groupBy(unmatched, ({ kind }) => kind)) {
      const renamed = readersLeft.get(kind);
      if (writers.length === 1 && renamed?.length === 1) this.#need(check, renamed, writers[0]!);
      else for (const writer of writers) unread.push(writer);
    }
    if (unread.length > 0) check.problems.push({ kind: "branches", unread });
  }

  #examineFields(check: Check, reader: RecordType, writer: RecordType): void {
    for (const field of reader.fields.values()) {
      this.#budget.spend(2 + field.aliases.length);
      const names = [field.name, ...field.aliases.filter((alias) => alias !== field.name)];
      const matches = names.flatMap((name) => writer.fields.get(name) ?? []);
      if (matches.length > 1) check.problems.push({ kind: "alias", field, matches });
      if (matches[0] !== undefined) this.#need(check, [field.type], matches[0].type, { reader: field, writer: matches[0] });
      else if (!hasValidDefault(field, this.#budget)) check.problems.push({ kind: "default", field });
    }
  }
}
