/** Validates the new Iceberg table schema that a worker process proposes. The broker runs it on JSON that it does not trust. */
import { foldName, isColumnName, isMetadataColumn, MAX_NAME_LENGTH } from "./column-names.ts";
import { findHighestId, holdsType, isPrimitiveType, MAX_FIELDS, MAX_NESTING } from "./column-types.ts";
import { type ColumnType, type Field, type ListType, MAX_COLUMNS, type MapType, type TableSchema } from "./table-schema.ts";

/** The highest field id that a table may use. Iceberg reserves the higher ones. */
const MAX_FIELD_ID = 2 ** 31 - 201;
/**
 * The maximum total length of the column names in an Iceberg schema. It is limited because each metadata file repeats all schemas of its
 * table.
 */
const MAX_NAME_CHARACTERS = 128 * MAX_COLUMNS;

type Unchecked = Readonly<Record<string, unknown>>;

class Flaw extends Error {}

/**
 * Checks that `after` is a valid evolution of the schema `before`. It must be a valid `TableSchema` and must differ from `before`. The only
 * allowed changes are new optional fields at the end of structs, and wider types.
 * Returns undefined if it passes, or else the problem as one sentence. That sentence quotes only column names that have passed validation.
 */
export function findEvolutionError(before: TableSchema, after: unknown): string | undefined {
  try {
    new Check(findHighestId(before)).checkSchema(before, after);
    return undefined;
  } catch (error) {
    if (error instanceof Flaw) return error.message;
    throw error;
  }
}

class Check {
  readonly #highestOldId: number;
  readonly #newIds = new Set<number>();
  #columns = 0;
  #fields = 0;
  #nameCharacters = 0;
  #hasWidened = false;

  constructor(highestOldId: number) {
    this.#highestOldId = highestOldId;
  }

  checkSchema(before: TableSchema, after: unknown): void {
    const schema = checkObject(after, before, ["schema-id", "fields"], "The schema");
    const id = schema["schema-id"];
    if (!Number.isInteger(id) || (id as number) < 0 || (id as number) >= 2 ** 31) throw new Flaw("The schema has no valid id.");
    this.#checkFields(before.fields, schema.fields, "", 0);
    if (this.#newIds.size === 0 && !this.#hasWidened) throw new Flaw("The schema changes nothing.");
  }

  #checkFields(before: readonly Field[], after: unknown, path: string, depth: number): void {
    const subject = path === "" ? "The schema" : `The column ${path}`;
    if (!Array.isArray(after) || after.length === 0) throw new Flaw(`${subject} has no fields.`);
    if (after.length < before.length) throw new Flaw(`${subject} has lost a field.`);
    const names = new Set<string>();
    for (const [index, item] of after.entries()) {
      const old = before[index];
      const open = old === undefined ? ["id", "name", "type", "doc"] : ["type"];
      const field = checkObject(item, old ?? { required: false }, open, `Field ${index + 1} of ${path || "the schema"}`);
      const name = old?.name ?? field.name;
      if (typeof name !== "string" || (old === undefined && (!isColumnName(name) || (depth === 0 && isMetadataColumn(name))))) {
        throw new Flaw(`${subject} has a field with a name that is not allowed.`);
      }
      const doc = old === undefined ? (field.doc ?? "") : "";
      if (typeof doc !== "string" || doc.length > MAX_NAME_LENGTH) throw new Flaw(`${subject} has a field with an invalid comment.`);
      if (old === undefined && names.has(foldName(name))) throw new Flaw(`${subject} has the field ${name} twice.`);
      names.add(foldName(name));
      this.#nameCharacters += name.length + (old?.doc ?? doc).length;
      if (this.#nameCharacters > MAX_NAME_CHARACTERS) {
        throw new Flaw(`The names of the table's columns would have more than ${MAX_NAME_CHARACTERS} characters.`);
      }
      this.#checkField(old?.type, field.type, field.id, path === "" ? name : `${path}.${name}`, depth);
    }
  }

  /**
   * Checks the proposed type of a struct field, a list element, a map key or a map value. `before` is its old type, or undefined if it is
   * new.
   */
  #checkField(before: ColumnType | undefined, after: unknown, id: unknown, path: string, depth: number): void {
    if (++this.#fields > MAX_FIELDS) throw new Flaw(`The table would have more than ${MAX_FIELDS} fields.`);
    if (before === undefined) this.#checkNewId(id, path);
    const subject = `The column ${path}`;
    if (typeof after === "string" || typeof before === "string") {
      if (++this.#columns > MAX_COLUMNS) throw new Flaw(`The table would have more than ${MAX_COLUMNS} columns.`);
      if (after === before) return;
      if (!isPrimitiveType(after)) throw new Flaw(`${subject} has no valid type.`);
      if (before === undefined) return;
      if (typeof before !== "string" || !holdsType(after, before) || holdsType(before, after)) {
        throw new Flaw(`${subject} cannot change to ${after}.`);
      }
      this.#hasWidened = true;
      return;
    }
    if (before === undefined && depth >= MAX_NESTING) throw new Flaw(`${subject} is nested more than ${MAX_NESTING} levels deep.`);
    const kind = before?.type ?? (after as Unchecked | null | undefined)?.type;
    if (kind === "list") this.#checkList(before as ListType | undefined, after, path, depth + 1);
    else if (kind === "map") this.#checkMap(before as MapType | undefined, after, path, depth + 1);
    else {
      const { fields } = checkObject(after, before ?? { type: "struct" }, ["fields"], subject);
      this.#checkFields(before?.type === "struct" ? before.fields : [], fields, path, depth + 1);
    }
  }

  #checkList(before: ListType | undefined, after: unknown, path: string, depth: number): void {
    const open = before === undefined ? ["element", "element-id"] : ["element"];
    const list = checkObject(after, before ?? { type: "list", "element-required": false }, open, `The column ${path}`);
    this.#checkField(before?.element, list.element, list["element-id"], `${path}.element`, depth);
  }

  /** Checks a map type. The type of an existing map's key must stay the same, because Iceberg's libraries never change it. */
  #checkMap(before: MapType | undefined, after: unknown, path: string, depth: number): void {
    const open = before === undefined ? ["key", "key-id", "value", "value-id"] : ["value"];
    const map = checkObject(after, before ?? { type: "map", "value-required": false }, open, `The column ${path}`);
    if (before === undefined && typeof map.key !== "string") throw new Flaw(`The keys of the column ${path} have no primitive type.`);
    this.#checkField(before?.key, map.key, map["key-id"], `${path}.key`, depth);
    this.#checkField(before?.value, map.value, map["value-id"], `${path}.value`, depth);
  }

  #checkNewId(id: unknown, path: string): void {
    if (typeof id !== "number" || !Number.isInteger(id) || id <= this.#highestOldId || id > MAX_FIELD_ID || this.#newIds.has(id)) {
      throw new Flaw(`The column ${path} has no new id.`);
    }
    this.#newIds.add(id);
  }
}

/** Checks that `value` is an object that equals `model`, except in the keys listed in `open`. Throws a Flaw otherwise. */
function checkObject(value: unknown, model: object, open: readonly string[], subject: string): Unchecked {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw new Flaw(`${subject} is not an object.`);
  const isSame = (key: string) =>
    open.includes(key) || (Object.hasOwn(model, key) && Bun.deepEquals((value as Unchecked)[key], (model as Unchecked)[key]));
  if (!Object.keys(value).every(isSame) || !Object.keys(model).every(isSame)) {
    throw new Flaw(`${subject} has an attribute that is changed, missing or unknown.`);
  }
  return value as Unchecked;
}
