/**
 * Explains why two Avro schemas are incompatible. It turns the failed checks of `resolution.ts` into paths, reasons and remedies. The rules
 * have the names that Avro's Java library gives them. That library lacks LOGICAL_TYPE_MISMATCH.
 *
 * A remedy always changes the new schema, because the old one is already registered. The new schema is the reader for backward
 * compatibility, and the writer for forward compatibility. So each rule has two wordings.
 */
import { MAX_INCOMPATIBILITIES } from "../limits.ts";
import type { Direction, Incompatibility } from "../schema.ts";
import { trySuggestDefault } from "./defaults.ts";
import { showMeaning } from "./meanings.ts";
import {
  type AvroSchema,
  type AvroType,
  type Branch,
  type Field,
  type FixedType,
  getBranches,
  getBranchName,
  isNamed,
  type NamedType,
  type RecordType,
} from "./model.ts";
import { type Check, type Need, type Problem, resolve } from "./resolution.ts";
import { clip, quote, quoteAll, showType, showValue } from "./wording.ts";

type Finding = Omit<Incompatibility, "path">;

export function compareSchemas(newer: AvroSchema, older: AvroSchema, direction: Direction): Incompatibility[] {
  const isBackward = direction === "backward";
  const root = isBackward ? resolve(newer.root, older.root) : resolve(older.root, newer.root);
  return root.hasFailed ? new Report(newer, older, isBackward).list(root) : [];
}

class Report {
  readonly #newer: AvroSchema;
  readonly #older: AvroSchema;
  readonly #isBackward: boolean;
  /** Which schema is the reader: "new" or "old". */
  readonly #reading: string;
  readonly #writing: string;

  constructor(newer: AvroSchema, older: AvroSchema, isBackward: boolean) {
    this.#newer = newer;
    this.#older = older;
    this.#isBackward = isBackward;
    [this.#reading, this.#writing] = isBackward ? ["new", "old"] : ["old", "new"];
  }

  /** Lists the incompatibilities breadth first, so a type that is used in several places is reported once, by its shortest path. */
  list(root: Check): Incompatibility[] {
    const found: Incompatibility[] = [];
    const seen = new Set<Check>();
    const queue = [{ check: root, outerPath: "" }];
    for (const { check, outerPath } of queue) {
      if (found.length >= MAX_INCOMPATIBILITIES) break;
      const [newType] = this.#orderByAge(check);
      const path = outerPath || (isNamed(newType) ? newType.name : "");
      if (this.#isReplaced(check)) {
        found.push(locate(this.#explainName(check, true), path));
        continue;
      }
      const isSeen = seen.has(check);
      seen.add(check);
      // A pair of types is normally reported once. But if their kinds differ, such as a record and a string, each place that uses them is
      // reported.
      if (isSeen && check.reader.kind === check.writer.kind) continue;
      for (const problem of check.problems.slice(0, MAX_INCOMPATIBILITIES - found.length)) {
        found.push(locate(this.#explain(check, problem), "field" in problem ? `${path}.${problem.field.name}` : path));
      }
      for (const need of isSeen ? [] : check.needs) {
        if (need.optionsLeft === 0) queue.push({ check: pickOption(need), outerPath: path + this.#getStep(need) });
      }
    }
    return found;
  }

  /** Returns the two types that a check compares: first the one from the new schema, and then the one from the old schema. */
  #orderByAge<Type extends AvroType = AvroType>({ reader, writer }: Check): [Type, Type] {
    return (this.#isBackward ? [reader, writer] : [writer, reader]) as [Type, Type];
  }

  #getStep({ owner: { reader, writer }, fields }: Need): string {
    if (fields !== undefined) return `.${(this.#isBackward ? fields.reader : fields.writer).name}`;
    if (reader.kind !== writer.kind || reader.kind === "union") return "";
    return reader.kind === "array" ? "[]" : "{}";
  }

  /**
   * Whether two compared types have different names because the new schema uses another type in this place, and not because the type was
   * renamed. It is another type if either of the two names is defined in both the old and the new schema.
   */
  #isReplaced(check: Check): boolean {
    if (check.problems[0]?.kind !== "name") return false;
    const [newType, oldType] = this.#orderByAge<NamedType>(check);
    return this.#newer.named.has(oldType.fullName) || this.#older.named.has(newType.fullName);
  }

  #explain(check: Check, problem: Problem): Finding {
    switch (problem.kind) {
      case "branches":
        return this.#explainBranches(check, problem.unread);
      case "name":
        return this.#explainName(check, false);
      case "size": {
        const [newType, oldType] = this.#orderByAge<FixedType>(check);
        return {
          rule: "FIXED_SIZE_MISMATCH",
          reason: `The fixed ${showType(newType)} has the size ${newType.size} in the new schema and ${oldType.size} in the old schema.`,
          remedy: `Change the size back to ${oldType.size}.`,
        };
      }
      case "meaning": {
        const [newMeaning, oldMeaning] = this.#orderByAge<Branch>(check).map(showMeaning);
        return {
          rule: "LOGICAL_TYPE_MISMATCH",
          reason: `The values are ${newMeaning} in the new schema and ${oldMeaning} in the old schema, so the ${this.#reading} schema would misread them.`,
          remedy: `Change the type back to ${oldMeaning}, and use a new field for ${newMeaning}.`,
        };
      }
      case "symbols":
        return this.#explainSymbols(problem.missing);
      case "default":
        return this.#explainDefault(check, problem.field);
      case "alias":
        return this.#explainAlias(problem.field, problem.matches);
    }
  }

  #explainBranches(check: Check, unread: readonly Branch[]): Finding {
    const { reader, writer } = check;
    const [, oldType] = this.#orderByAge(check);
    const shown = clip(unread.map(showWithKind).join(", "));
    const verb = writer.kind === "union" ? "can write" : "writes";
    const changeBack = `Change the type back to ${showType(oldType)}, as in the old schema.`;
    if (reader.kind !== "union") {
      const reason = `The ${this.#writing} schema ${verb} ${shown}, which the ${this.#reading} schema cannot read as ${showWithKind(reader)}.`;
      return { rule: "TYPE_MISMATCH", reason, remedy: changeBack };
    }
    const taken = new Set(reader.branches.map(getBranchName));
    let remedy = changeBack;
    if (this.#isBackward && !unread.some((branch) => taken.has(getBranchName(branch)))) remedy = `Add ${shown} to the union.`;
    if (!this.#isBackward && unread.length < getBranches(writer).length) remedy = `Remove ${shown} from the union.`;
    const reason = `The ${this.#writing} schema ${verb} ${shown}, which no branch of the union in the ${this.#reading} schema can read.`;
    return { rule: "MISSING_UNION_BRANCH", reason, remedy };
  }

  #explainName(check: Check, isReplaced: boolean): Finding {
    const [newType, oldType] = this.#orderByAge<NamedType>(check);
    const [newName, oldName] = [showType(newType), showType(oldType)];
    const canAlias = this.#isBackward && (oldType.namespace !== "" || newType.namespace === "");
    const rename = `Rename ${newName} back to ${oldName}${canAlias ? `, or add ${oldName} to its "aliases"` : ""}.`;
    return {
      rule: "NAME_MISMATCH",
      reason: `The ${newType.kind} is ${newName} in the new schema and ${oldName} in the old schema.`,
      remedy: isReplaced ? `Use ${oldName} instead of ${newName} here, as in the old schema.` : rename,
    };
  }

  #explainSymbols(missing: readonly string[]): Finding {
    const symbols = quoteAll(missing);
    return {
      rule: "MISSING_ENUM_SYMBOLS",
      reason: `The ${this.#writing} schema can write ${symbols}, which the enum of the ${this.#reading} schema lacks, and that enum has no default.`,
      remedy: this.#isBackward ? `Add ${symbols} to the symbols, or give the enum a "default".` : `Remove ${symbols} from the symbols.`,
    };
  }

  #explainDefault(check: Check, field: Field): Finding {
    const name = quote(field.name);
    const lack = field.default === undefined ? "has no default" : `has a default that does not fit its type (${showValue(field.default)})`;
    return {
      rule: "READER_FIELD_MISSING_DEFAULT_VALUE",
      reason: `The field ${name} of the ${this.#reading} schema ${lack}, and the ${this.#writing} schema does not write it.`,
      remedy: this.#isBackward
        ? suggestDefault(field, check.reader as RecordType, check.writer as RecordType)
        : `Keep the field ${name} with the type ${showType(field.type)}, as in the old schema.`,
    };
  }

  #explainAlias(field: Field, matches: readonly Field[]): Finding {
    const names = matches.map(({ name }) => name);
    const surplus = quoteAll(names.slice(1));
    return {
      rule: "AMBIGUOUS_FIELD_ALIAS",
      reason: `By its aliases, the field ${quote(field.name)} of the ${this.#reading} schema matches several fields of the ${this.#writing} schema: ${quoteAll(names)}.`,
      remedy: `Remove ${surplus} from the ${this.#isBackward ? '"aliases" of the field' : "fields of the record"}.`,
    };
  }
}

/** Prints a type with its kind, because types of different kinds can have the same name. */
function showWithKind(type: AvroType): string {
  return isNamed(type) ? `the ${type.kind} ${showType(type)}` : showType(type);
}

function locate({ rule, reason, remedy }: Finding, path: string): Incompatibility {
  return { rule, path: clip(path) || "(top level)", reason, remedy };
}

/**
 * Picks the union branch to report when none of the reader's candidates can read the writer's type. It prefers the branch with the same
 * full name as the writer's type, because that is the one that the author has changed.
 */
function pickOption({ options }: Need): Check {
  return options.find(({ reader, writer }) => isNamed(reader) && isNamed(writer) && reader.fullName === writer.fullName) ?? options[0]!;
}

function suggestDefault(field: Field, reader: RecordType, writer: RecordType): string {
  const value = trySuggestDefault(field.type);
  const remedy =
    value === undefined
      ? 'Make the type of the field a union that begins with "null", and give the field "default": null'
      : `Give the field a default, such as "default": ${value}`;
  const former = tryFindFormerField(field, reader, writer);
  return former === undefined ? `${remedy}.` : `${remedy}, or add ${quote(former.name)} to its "aliases" if it was renamed.`;
}

/**
 * Guesses the former name of a renamed field. It finds a field of the same type that only the writer's record has. Fields of named types
 * are not considered, because the definitions of those may have changed.
 */
function tryFindFormerField(field: Field, reader: RecordType, writer: RecordType): Field | undefined {
  const claimed = new Set(reader.fields.values().flatMap(({ name, aliases }) => [name, ...aliases]));
  return writer.fields.values().find(({ name, type }) => !claimed.has(name) && isSameUnnamed(field.type, type));
}

function isSameUnnamed(one: AvroType, other: AvroType): boolean {
  if (one.kind !== other.kind || isNamed(one)) return false;
  if ("element" in one && "element" in other) return isSameUnnamed(one.element, other.element);
  if (one.kind !== "union" || other.kind !== "union") return true;
  return one.branches.length === other.branches.length && one.branches.every((branch, at) => isSameUnnamed(branch, other.branches[at]!));
}
