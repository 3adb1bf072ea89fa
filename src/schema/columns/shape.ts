/**
 * A *shape* is a part of a record's schema in the terms of an Iceberg table: the type that its column needs, and the function that reads
 * its value into that column. Each format makes a tree of shapes. `evolution.ts` finds their columns.
 */
import { SchemaError } from "../schema.ts";
import { BadRecord, type Column, type RowState } from "./buffers/column.ts";
import { createColumn, ListColumn, StructColumn } from "./buffers/nested.ts";
import { MAX_FIELDS, MAX_NESTING } from "./column-types.ts";
import type { Cursor } from "./cursor.ts";
import { MAX_COLUMNS, type PrimitiveType } from "./table-schema.ts";

export type ShapeType = PrimitiveType | "struct" | "list" | "map";

/**
 * Reads one value of a record at the cursor, and adds it to `column` at `position` (a row or list element number). If it adds nothing, the
 * value is null. It throws a BadRecord or a SchemaError for invalid input.
 */
export type Read<Target extends Column = Column> = (cursor: Cursor, column: Target, position: number) => void;

export interface Shape {
  readonly type: ShapeType;
  /** The fields of a struct, the element of a list, or the key and the value of a map. */
  readonly members: readonly Shape[];
  readonly read: Read;
  /** Whether this is a struct whose fields are the branches of a union. */
  readonly isUnion: boolean;
  /**
   * Whether this is a decimal that `read` can also write to a string column. If the table already has a string column for the field, that
   * column stays in use.
   */
  readonly fitsString?: boolean | undefined;
  /**
   * The full name of the Avro record or Protobuf message, or the name of the JSON schema. It is set only for the top-level type of a
   * schema.
   */
  readonly typeName?: string | undefined;
  /** The field's name as the record's schema spells it. It is empty outside a struct. */
  name: string;
  /** The column buffer that receives the values. It is set before the first record is read (`bindShapes`). */
  column: Column;
}

export function createShape<Target extends Column>(type: ShapeType, read: Read<Target>, members: readonly Shape[] = []): Shape {
  return { type, members, read: read as Read, isUnion: false, name: "", column: undefined! };
}

export function createUnionShape(read: Read<StructColumn>, branches: readonly Shape[]): Shape {
  return { ...createShape("struct", read, branches), isUnion: true };
}

export function withName(name: string, shape: Shape): Shape {
  shape.name = name;
  return shape;
}

/** Adds the field's name to an error's path. Call it in a `catch` around the fields of a struct. */
export function addToPath(error: unknown, field: Shape | undefined): unknown {
  const bad = error instanceof SchemaError ? new BadRecord(error.message) : error;
  if (bad instanceof BadRecord && field !== undefined) bad.path.unshift(field.name);
  return bad;
}

/**
 * Selects the fields of a struct that get columns. A field's name maps to a selection among its own fields, or to undefined for all of
 * them. Other fields are skipped, without marking the row as incomplete.
 */
export interface FieldChoice extends ReadonlyMap<string, FieldChoice | undefined> {}

/**
 * The state and the limits while one record schema is mapped to columns. Limits are needed because a named type is expanded wherever it is
 * used, so the tree of columns can be far larger than the schema.
 */
export class ShapeScope {
  /** The maximum nesting depth of columns. Values that are nested more deeply are stored as JSON text. */
  readonly maxDepth: number;
  readonly #open: unknown[] = [];
  /** The selection of the fields that get columns in the struct that is being built. Undefined means all fields. */
  #choice: FieldChoice | undefined;
  #fieldCount = 0;
  #reachedDepth = 0;

  constructor(choice?: FieldChoice, maxDepth = MAX_NESTING) {
    this.#choice = choice;
    this.maxDepth = maxDepth;
  }

  get fieldCount(): number {
    return this.#fieldCount;
  }

  get depth(): number {
    return this.#open.length;
  }

  get reachedDepth(): number {
    return this.#reachedDepth;
  }

  /** Whether only selected fields of the struct that is being built get columns. Its reader then ignores all other fields. */
  get skipsOthers(): boolean {
    return this.#choice !== undefined;
  }

  wantsField(name: string): boolean {
    return this.#choice?.has(name) ?? true;
  }

  /**
   * Calls `make` to build the column type and the reader of the field `name` in the current struct. During that call, `wantsField` answers
   * for the fields nested in `name`.
   */
  makeField(name: string, make: () => Shape): Shape {
    const choice = this.#choice;
    this.#choice = choice?.get(name);
    const shape = withName(name, make());
    this.#choice = choice;
    return shape;
  }

  countField(): void {
    if (++this.#fieldCount > MAX_FIELDS) throw new SchemaError(`It needs more than ${MAX_COLUMNS} columns or ${MAX_FIELDS} fields.`);
  }

  /**
   * Calls `make` to build a struct, list or map column one nesting level deeper. Returns undefined instead if `type` is recursive, or if
   * the maximum depth is reached. The caller then stores the value as JSON text.
   */
  tryNest(type: unknown, make: () => Shape): Shape | undefined {
    if (this.#open.length >= this.maxDepth || this.#open.includes(type)) return undefined;
    this.#reachedDepth = Math.max(this.#reachedDepth, this.#open.push(type));
    const shape = make();
    this.#open.pop();
    return shape;
  }
}

/**
 * Remembers the last position (row or list element) at which a null was stored because the column could not hold the value. That null must
 * not be overwritten by a Protobuf default, or by a later occurrence of the same field.
 */
export class NulledMark {
  #serial = -1;
  #position = -1;

  set({ state }: Column, position: number): void {
    this.#serial = state.serial;
    this.#position = position;
  }

  isSet({ state }: Column, position: number): boolean {
    return this.#position === position && this.#serial === state.serial;
  }
}

/**
 * Creates the reader for a primitive column whose value is a struct in the record, such as a timestamp with seconds and nanos. The struct's
 * fields are read into temporary columns, and `put` converts them to one value. If the field occurs twice in a record, the two structs are
 * merged, as in Protobuf.
 */
export function deriveShape<Target extends Column>(
  type: PrimitiveType,
  struct: Shape,
  put: (column: Target, position: number, fields: readonly Column[]) => void,
): Shape {
  const nulled = new NulledMark();
  return createShape(type, (cursor, column: Target, position) => {
    const { state } = column;
    struct.column ??= bindScratch(state, struct);
    if (column.has(position)) column.truncate(position);
    else struct.column.truncate(0);
    const { sizeBytes } = state;
    struct.read(cursor, struct.column, 0);
    state.sizeBytes = sizeBytes;
    if (nulled.isSet(column, position)) return;
    put(column, position, (struct.column as StructColumn).children);
    if (!column.has(position)) nulled.set(column, position);
  });
}

/** Whether the struct has exactly these fields, each given as `name:type`. */
export function hasFields(struct: Shape, ...fields: string[]): boolean {
  return (
    struct.type === "struct" &&
    Bun.deepEquals(
      struct.members.map(({ name, type }) => `${name}:${type}`),
      fields,
    )
  );
}

/**
 * Gives a field's reader (`shape`), and the readers of its nested fields, temporary column buffers that belong to no table. Returns the
 * outermost buffer.
 */
export function bindScratch(state: RowState, shape: Shape): Column {
  const { type, members } = shape;
  const children = members.map((member) => bindScratch(state, member));
  if (type === "struct") shape.column = new StructColumn(state, children);
  else shape.column = type === "list" || type === "map" ? new ListColumn(state, children) : createColumn(state, type);
  return shape.column;
}
