/** The columns of an Iceberg table, spelled as in Iceberg's JSON. In Weir's tables every field is optional, except the keys of maps. */

export type DecimalType = `decimal(${number}, ${number})`;
export type PrimitiveType =
  "boolean" | "int" | "long" | "float" | "double" | "string" | "binary" | "date" | "timestamp" | "timestamptz" | DecimalType;

export interface Field {
  readonly id: number;
  readonly name: string;
  readonly required: boolean;
  readonly type: ColumnType;
  readonly doc?: string;
}

export interface StructType {
  readonly type: "struct";
  readonly fields: readonly Field[];
}

export interface ListType {
  readonly type: "list";
  readonly "element-id": number;
  readonly "element-required": boolean;
  readonly element: ColumnType;
}

export interface MapType {
  readonly type: "map";
  readonly "key-id": number;
  readonly key: ColumnType;
  readonly "value-id": number;
  readonly "value-required": boolean;
  readonly value: ColumnType;
}

export type ColumnType = PrimitiveType | StructType | ListType | MapType;

/**
 * The schema of an Iceberg table. The Iceberg catalog assigns the field ids, so code must find a column by its name and not by a fixed id.
 */
export interface TableSchema extends StructType {
  readonly "schema-id": number;
}

/** The maximum number of columns of primitive type, at any depth. */
export const MAX_COLUMNS = 1_000;
