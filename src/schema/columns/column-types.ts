/** The column types of Iceberg tables, and which of them widen to which. */
import { type ColumnType, type DecimalType, MAX_COLUMNS, type PrimitiveType } from "./table-schema.ts";

export const MAX_PRECISION = 38;
/** The maximum nesting depth of structs, lists and maps, not counting the table itself. */
export const MAX_NESTING = 16;
/**
 * The maximum number of fields in an Iceberg table, at any depth. Structs, lists and maps count too, and so do list elements, map keys and
 * map values.
 */
export const MAX_FIELDS = 4 * MAX_COLUMNS;

const PLAIN_TYPES: readonly string[] = [
  "boolean",
  "int",
  "long",
  "float",
  "double",
  "string",
  "binary",
  "date",
  "timestamp",
  "timestamptz",
];

export interface Digits {
  readonly precision: number;
  readonly scale: number;
}

export function toDecimalType({ precision, scale }: Digits): DecimalType {
  return `decimal(${precision}, ${scale})`;
}

/** Parses an Iceberg decimal type such as `decimal(10, 2)`. The space is optional, because only some Iceberg catalogs write it. */
export function tryGetDigits(type: string): Digits | undefined {
  const match = /^decimal\(([1-9]\d?), ?(0|[1-9]\d?)\)$/.exec(type);
  if (match === null) return undefined;
  const [precision, scale] = [Number(match[1]), Number(match[2])];
  return precision <= MAX_PRECISION && scale <= precision ? { precision, scale } : undefined;
}

export function isPrimitiveType(type: unknown): type is PrimitiveType {
  return typeof type === "string" && (PLAIN_TYPES.includes(type) || tryGetDigits(type) !== undefined);
}

/** Whether `wide` is `narrow`, or Iceberg lets a column change from `narrow` to `wide`. */
export function holdsType(wide: PrimitiveType, narrow: PrimitiveType): boolean {
  if (wide === narrow || (wide === "long" && narrow === "int") || (wide === "double" && narrow === "float")) return true;
  const [outer, inner] = [tryGetDigits(wide), tryGetDigits(narrow)];
  return outer !== undefined && outer.scale === inner?.scale && outer.precision >= inner.precision;
}

/** Returns the highest Iceberg field id inside the type, or 0 for a primitive type. */
export function findHighestId(type: ColumnType): number {
  if (typeof type === "string") return 0;
  if (type.type === "list") return Math.max(type["element-id"], findHighestId(type.element));
  if (type.type === "map") return Math.max(type["key-id"], type["value-id"], findHighestId(type.key), findHighestId(type.value));
  return type.fields.reduce((highest, field) => Math.max(highest, field.id, findHighestId(field.type)), 0);
}
