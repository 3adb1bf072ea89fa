/** Prints the type of an Iceberg column on one line, for people. */
import type { ColumnType } from "./table-schema.ts";

/** Prints a type such as `list<struct<key: string, value: binary>>`. */
export function printType(type: ColumnType): string {
  if (typeof type === "string") return type;
  if (type.type === "list") return `list<${printType(type.element)}>`;
  if (type.type === "map") return `map<${printType(type.key)}, ${printType(type.value)}>`;
  return `struct<${type.fields.map((field) => `${field.name}: ${printType(field.type)}`).join(", ")}>`;
}
