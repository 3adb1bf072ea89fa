/**
 * Finds the record fields that have several columns in an Iceberg table, because their type has changed (`evolution.ts`). Unlike the code
 * that converts records, this file is also loaded in the broker process.
 */
import type { ColumnType } from "./table-schema.ts";

/** Matches a column name with the type suffix that `evolution.ts` appends when a field changes its type, such as `price__string`. */
const WITH_FAMILY = /^(.+)__(?:boolean|long|double|string|binary|date|timestamp|timestamptz|struct|(?:decimal|list|map)_\w+?)_*$/;

/** Finds the fields that have several columns because their type has changed. Returns the paths of each one's columns, oldest first. */
export function listSplitColumns(type: ColumnType, path = ""): string[][] {
  if (typeof type === "string") return [];
  if (type.type === "list") return listSplitColumns(type.element, path);
  if (type.type === "map") return listSplitColumns(type.value, path);
  const groups = new Map<string, string[]>();
  for (const { name } of type.fields) {
    const earlier = groups.get(WITH_FAMILY.exec(name)?.[1]?.toLowerCase() ?? "");
    if (earlier === undefined) groups.set(name.toLowerCase(), [path + name]);
    else earlier.push(path + name);
  }
  const nested = type.fields.flatMap((field) => listSplitColumns(field.type, `${path}${field.name}.`));
  return [...groups.values().filter(({ length }) => length > 1), ...nested];
}
