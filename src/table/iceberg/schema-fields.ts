/** Walks over the fields of an Iceberg schema. Iceberg gives an id also to the element of a list, and to the key and the value of a map. */
import type { ColumnType, Field, TableSchema } from "../../schema/columns/table-schema.ts";

export function listChildren(type: ColumnType): readonly Field[] {
  if (typeof type === "string") return [];
  if (type.type === "struct") return type.fields;
  if (type.type === "list") return [{ id: type["element-id"], name: "element", required: type["element-required"], type: type.element }];
  return [
    { id: type["key-id"], name: "key", required: true, type: type.key },
    { id: type["value-id"], name: "value", required: type["value-required"], type: type.value },
  ];
}

/** Lists the fields at all depths. */
export function listFields(type: ColumnType): Field[] {
  return listChildren(type).flatMap((field) => [field, ...listFields(field.type)]);
}

/**
 * Assigns new ids, from `lastId + 1` on, to the fields that `after` has and `before` lacks. The id of a dropped column must not be reused,
 * because old data files still have it.
 */
export function renumberNewFields(before: TableSchema, after: TableSchema, lastId: number): TableSchema {
  const known = new Set(listFields(before).map((field) => field.id));
  const fresh = listFields(after).flatMap(({ id }) => (known.has(id) ? [] : [id]));
  const ids = new Map(fresh.sort((a, b) => a - b).map((id, index) => [id, lastId + 1 + index]));
  const toId = (id: number) => ids.get(id) ?? id;
  const renumber = (type: ColumnType): ColumnType => {
    if (typeof type === "string") return type;
    if (type.type === "list") return { ...type, "element-id": toId(type["element-id"]), element: renumber(type.element) };
    if (type.type === "struct")
      return { ...type, fields: type.fields.map((each) => ({ ...each, id: toId(each.id), type: renumber(each.type) })) };
    return {
      ...type,
      "key-id": toId(type["key-id"]),
      key: renumber(type.key),
      "value-id": toId(type["value-id"]),
      value: renumber(type.value),
    };
  };
  return renumber(after) as TableSchema;
}
