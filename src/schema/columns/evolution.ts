/**
 * Schema evolution of Iceberg tables: finds the column for each field of a record's schema, and adds or widens columns.
 *
 * The result depends only on names and types. Types that widen to each other, such as int and long, are one *family*. A field tries the
 * column names `name`, `name__family`, `name__family_` and so on. It takes the first that is unused or has the field's family. For example,
 * if `price` was a long and becomes a string, it gets the column `price__string`. No column changes its family or is removed. So once a
 * field has a column, it keeps it in all later schemas of the table.
 *
 * A decimal without a precision fits both a decimal column and a string column. If both exist, it takes the older one. So a string column
 * that release 0.2.0 created for it stays in use.
 */
import type { Column } from "./buffers/column.ts";
import type { NestedColumn } from "./buffers/nested.ts";
import { findEvolutionError } from "./check-evolution.ts";
import { foldName, toColumnName, tryDescribeOrigin } from "./column-names.ts";
import { findHighestId, holdsType, tryGetDigits } from "./column-types.ts";
import type { Shape } from "./shape.ts";
import type { ColumnType, Field, PrimitiveType, TableSchema } from "./table-schema.ts";

/** The fields of a record's schema that become top-level columns of the Iceberg table. */
export interface TopFields {
  readonly shapes: readonly Shape[];
  /**
   * Whether a column name is reserved. A record field with such a name gets a column with a trailing `_`. So a reserved name followed by
   * `_` must not be reserved too.
   */
  isReserved(name: string): boolean;
}

const NONE_RESERVED = () => false;
const WIDEST: Partial<Record<PrimitiveType, PrimitiveType>> = { int: "long", float: "double" };

/**
 * Returns the Iceberg table's schema, extended so that it has a column for each record field in `parts`. Returns `schema` itself if nothing
 * must change. If the table cannot be extended in that way, it returns the reason as a string.
 */
export function evolveSchema(schema: TableSchema, ...parts: readonly TopFields[]): TableSchema | string {
  const evolution = new Evolution(findHighestId(schema));
  const fields = parts.reduce((sofar, { shapes, isReserved }) => evolution.fitFields(sofar, shapes, isReserved), schema.fields);
  if (!evolution.hasChanged) return schema;
  const wanted = { ...schema, "schema-id": schema["schema-id"] + 1, fields };
  return findEvolutionError(schema, wanted) ?? wanted;
}

/**
 * Connects each field of a record's schema to its column buffer, by setting `Shape.column`. `table` holds the buffers for `schema`.
 * `schema` must already have all the needed columns.
 */
export function bindShapes(schema: TableSchema, table: NestedColumn, { shapes, isReserved }: TopFields): void {
  bindFields(schema.fields, table.children, shapes, isReserved);
}

function bindFields(fields: readonly Field[], columns: readonly Column[], shapes: readonly Shape[], isReserved: TopFields["isReserved"]) {
  for (const [at, { index }] of placeFields(fields, shapes, isReserved).entries())
    bind(shapes[at]!, fields[index!]!.type, columns[index!]!);
}

function bind(shape: Shape, type: ColumnType, column: Column): void {
  shape.column = column;
  if (typeof type === "string") return;
  const { children } = column as NestedColumn;
  if (type.type === "struct") bindFields(type.fields, children, shape.members, NONE_RESERVED);
  else {
    const types = type.type === "list" ? [type.element] : [type.key, type.value];
    for (const [index, member] of shape.members.entries()) bind(member, types[index]!, children[index]!);
  }
}

class Evolution {
  hasChanged = false;
  #highestId: number;

  constructor(highestId: number) {
    this.#highestId = highestId;
  }

  fitFields(fields: readonly Field[], shapes: readonly Shape[], isReserved: TopFields["isReserved"]): readonly Field[] {
    const fitted = [...fields];
    for (const [at, { name, index, namesFamily }] of placeFields(fields, shapes, isReserved).entries()) {
      const shape = shapes[at]!;
      if (index === undefined) {
        const doc = tryDescribeOrigin(shape.name);
        fitted.push({ id: this.#takeId(), name, required: false, type: this.#create(shape, namesFamily), ...(doc && { doc }) });
      } else fitted[index] = { ...fields[index]!, type: this.#fit(fields[index]!.type, shape) };
    }
    return fitted;
  }

  /**
   * Returns a column's type, widened or extended so that it can hold the field `shape`. The two must be compatible, such as int and long.
   */
  #fit(type: ColumnType, shape: Shape): ColumnType {
    if (typeof type === "string") {
      if (type === "string" || holdsType(type, shape.type as PrimitiveType)) return type;
      this.hasChanged = true;
      return shape.type as PrimitiveType;
    }
    if (type.type === "list") return { ...type, element: this.#fit(type.element, shape.members[0]!) };
    if (type.type === "map") return { ...type, value: this.#fit(type.value, shape.members[1]!) };
    return { ...type, fields: this.fitFields(type.fields, shape.members, NONE_RESERVED) };
  }

  /**
   * Creates the type of a new column. `isWidest` says that the column's name has a type suffix, such as `price__long`. An int then becomes
   * a long and a float a double, so that the type matches the name.
   */
  #create({ type, members }: Shape, isWidest: boolean): ColumnType {
    if (type === "struct") return { type, fields: this.fitFields([], members, NONE_RESERVED) };
    if (type === "list")
      return { type, "element-id": this.#takeId(), "element-required": false, element: this.#create(members[0]!, isWidest) };
    if (type !== "map") return isWidest ? (WIDEST[type] ?? type) : type;
    const ids = { "key-id": this.#takeId(), "value-id": this.#takeId() };
    return { type, ...ids, key: members[0]!.type as PrimitiveType, "value-required": false, value: this.#create(members[1]!, isWidest) };
  }

  #takeId(): number {
    this.hasChanged = true;
    return ++this.#highestId;
  }
}

interface Place {
  readonly name: string;
  /** The column's index in the struct's fields, or undefined if the column is absent. */
  readonly index: number | undefined;
  readonly namesFamily: boolean;
}

/** Chooses the column for each of `shapes` among the `fields` of a struct, or the name of a new column. No two get the same column. */
function placeFields(fields: readonly Field[], shapes: readonly Shape[], isReserved: TopFields["isReserved"]): Place[] {
  const indexes = new Map(fields.map((field, index) => [foldName(field.name), index]));
  const avoidReserved = (name: string) => (isReserved(name) ? `${name}_` : name);
  const names = shapes.map((shape) => avoidReserved(toColumnName(shape.name)));
  const taken = new Set(names.map(foldName));
  for (const [folded, twins] of Map.groupBy(shapes.keys(), (at) => foldName(names[at]!))) {
    const column = fields[indexes.get(folded) ?? -1];
    const owner =
      twins.find((at) => column?.doc !== undefined && tryDescribeOrigin(shapes[at]!.name) === column.doc) ??
      twins.find((at) => shapes[at]!.name === column?.name) ??
      twins.find((at) => shapes[at]!.name === names[at]) ??
      twins.reduce((least, at) => (shapes[at]!.name < shapes[least]!.name ? at : least));
    for (const at of twins) {
      if (at === owner) continue;
      let name = avoidReserved(`${names[at]}_${getTwinSuffix(shapes[at]!.name)}`);
      while (taken.has(foldName(name))) name += "_";
      taken.add(foldName(name));
      names[at] = name;
    }
  }
  const findPlace = (at: number, family: string): Place => {
    const fits = (name: string) => !indexes.has(foldName(name)) || getColumnFamily(fields[indexes.get(foldName(name))!]!.type) === family;
    let name = names[at]!;
    const namesFamily = !fits(name);
    if (namesFamily) {
      name = avoidReserved(`${name}__${family}`);
      while (taken.has(foldName(name)) || !fits(name)) name += "_";
    }
    return { name, index: indexes.get(foldName(name)), namesFamily };
  };
  return shapes.map((shape, at) => {
    const [own, asString] = [findPlace(at, getShapeFamily(shape, false)), findPlace(at, getShapeFamily(shape, true))];
    const place = (asString.index ?? Number.POSITIVE_INFINITY) < (own.index ?? Number.POSITIVE_INFINITY) ? asString : own;
    taken.add(foldName(place.name));
    return place;
  });
}

/**
 * Returns the suffix that tells apart fields whose names map to the same column name, such as `a-b` and `a.b`. It is a hash of the field's
 * name, not a counter. A counter could shift when a later schema version adds another such field, and a field would then get another
 * field's column.
 */
function getTwinSuffix(name: string): string {
  return (Bun.hash.crc32(name) & 0xffff).toString(16).padStart(4, "0");
}

function getShapeFamily({ type, members, fitsString }: Shape, prefersString: boolean): string {
  if (prefersString && fitsString) return "string";
  if (type === "list") return `list_${getShapeFamily(members[0]!, prefersString)}`;
  if (type === "map") return `map_${getKeyFamily(members[0]!.type)}_${getShapeFamily(members[1]!, prefersString)}`;
  return type === "struct" ? type : getPrimitiveFamily(type);
}

function getColumnFamily(type: ColumnType): string {
  if (typeof type === "string") return getPrimitiveFamily(type);
  if (type.type === "list") return `list_${getColumnFamily(type.element)}`;
  if (type.type === "struct") return type.type;
  return `map_${typeof type.key === "string" ? getKeyFamily(type.key) : type.key.type}_${getColumnFamily(type.value)}`;
}

function getPrimitiveFamily(type: PrimitiveType): string {
  const digits = tryGetDigits(type);
  return digits === undefined ? (WIDEST[type] ?? type) : `decimal_${digits.scale}`;
}

/** Returns the name of a map key's type, for use in a column name's type suffix. It names the exact type, because map keys never widen. */
function getKeyFamily(type: string): string {
  const digits = tryGetDigits(type);
  return digits === undefined ? type : `decimal_${digits.precision}_${digits.scale}`;
}
