/**
 * Detects when another engine, such as Spark, has changed an Iceberg table so that Weir must stop writing to it. The checks then throw an
 * error with the code "table-changed-outside". Other engines may merge files, expire snapshots, add optional columns, and add or delete
 * rows.
 */
import { isObject } from "../../base/text/json.ts";
import type { TableMode } from "../../config/table-config.ts";
import { isPrimitiveType } from "../../schema/columns/column-types.ts";
import type { ColumnType, Field, TableSchema } from "../../schema/columns/table-schema.ts";
import { FIRST_SCHEMA, KAFKA_PARTITION, KAFKA_TYPED_KEY } from "../rows/kafka-columns.ts";
import type { History } from "./history.ts";
import { findIdTimeMs } from "./manifests/file-times.ts";
import { isOwnList } from "./manifests/manifest-names.ts";
import { listChildren } from "./schema-fields.ts";
import { findStat } from "./snapshot-summary.ts";
import type { PartitionSpec, TableMetadata } from "./table-metadata.ts";
import { isCount, ROWS_PROPERTY } from "./table-properties.ts";
import { changedOutside, damaged, hasEqualityDeletes } from "./troubles.ts";

const MAX_DEPTH = 100;

export const findColumn = (schema: TableSchema, name: string): Field | undefined => schema.fields.find((field) => field.name === name);

/** Checks that Weir can write a column type. Returns the type with decimals normalized to the form `decimal(9, 2)`. */
function checkType(type: unknown, path: string, ids: Set<unknown>, depth: number): ColumnType {
  const check = (id: unknown, name: unknown, isRequired: unknown, inner: unknown): ColumnType => {
    if (!isCount(id) || ids.has(id) || typeof name !== "string" || depth > MAX_DEPTH)
      throw damaged("the table's schema", "a field has no name or no id of its own, or is nested too deeply");
    ids.add(id);
    const innerPath = path === "" ? name : `${path}.${name}`;
    if (isRequired !== false) throw changedOutside(`the table's column ${innerPath} is required`, "make the column optional");
    return checkType(inner, innerPath, ids, depth + 1);
  };
  const spelled = typeof type === "string" ? type.replace(/^decimal\( ?(\d+) ?, ?(\d+) ?\)$/, "decimal($1, $2)") : undefined;
  if (spelled !== undefined && isPrimitiveType(spelled)) return spelled;
  const details = isObject(type) ? type : {};
  if (details.type === "list") {
    const element = check(details["element-id"], "element", details["element-required"], details.element);
    return { ...details, element } as unknown as ColumnType;
  }
  if (details.type === "map") {
    const key = check(details["key-id"], "key", false, details.key);
    return {
      ...details,
      key,
      value: check(details["value-id"], "value", details["value-required"], details.value),
    } as unknown as ColumnType;
  }
  if (details.type === "struct" && Array.isArray(details.fields) && details.fields.length > 0 && details.fields.every(isObject)) {
    const fields = details.fields.map((field) => ({ ...field, type: check(field.id, field.name, field.required, field.type) }));
    return { ...details, fields } as unknown as ColumnType;
  }
  throw changedOutside(`the table's column ${path} has a type that Weir does not write`, "drop the column");
}

function isAlike(a: ColumnType, b: ColumnType): boolean {
  if (typeof a === "string" || typeof b === "string") return a === b;
  const [left, right] = [listChildren(a), listChildren(b)];
  const isSameField = (field: Field, index: number) => field.name === right[index]!.name && isAlike(field.type, right[index]!.type);
  return a.type === b.type && left.length === right.length && left.every(isSameField);
}

/** Checks the table's current schema, and returns it. */
export function checkSchema(metadata: TableMetadata): TableSchema {
  const current = metadata.schemas.find((each) => each["schema-id"] === metadata["current-schema-id"])!;
  const schema = checkType({ ...current, type: "struct" }, "", new Set(), 0) as TableSchema;
  for (const name of [...FIRST_SCHEMA.fields.map((field) => field.name), KAFKA_TYPED_KEY]) {
    const [field, first] = [findColumn(schema, name), findColumn(FIRST_SCHEMA, name)];
    // The column must have the same id in all schema versions. If it was dropped and added again, it has a new id, and is null in the
    // earlier rows.
    const hasItsId = metadata.schemas.every((earlier) => (findColumn(earlier, name) ?? field)?.id === field?.id);
    if (hasItsId && (first === undefined || (field !== undefined && isAlike(field.type, first.type)))) continue;
    throw changedOutside(`another engine has removed, renamed or changed the table's column ${name}`, "undo that change");
  }
  return schema;
}

/** Checks the table's current partition spec, and returns it. */
export function checkSpec(metadata: TableMetadata, mode: TableMode, schema: TableSchema): PartitionSpec {
  const spec = metadata["partition-specs"].find((each) => each["spec-id"] === metadata["default-spec-id"])!;
  const [field, ...others] = spec.fields;
  const isByPartition =
    field?.transform === "identity" && field["source-id"] === findColumn(schema, KAFKA_PARTITION)!.id && isCount(field["field-id"]);
  if (mode === "append" ? field === undefined : isByPartition && others.length === 0) return spec;
  throw changedOutside("another engine has changed the table's partition spec", "restore the earlier spec");
}

export function checkFormat(metadata: TableMetadata): void {
  const version = metadata["format-version"];
  if (version !== 2) throw changedOutside(`the table has Iceberg's format ${version}, and Weir writes only format 2`);
}

/**
 * Throws if another engine has rolled the table back. The Kafka offsets in the table's properties survive a rollback, so the rows that were
 * rolled back would otherwise be lost unnoticed.
 */
export function checkSnapshots(history: History, mode: TableMode): void {
  const { metadata, progress, ancestors } = history;
  const [oldest, head, { last }] = [ancestors[0], ancestors.at(-1), progress];
  if ((findStat(head, "total-equality-deletes") ?? 0) > 0) throw hasEqualityDeletes();
  if (last === undefined) {
    if (!metadata.snapshots.some((snapshot) => isOwnList(history, snapshot["manifest-list"]))) return;
    throw changedOutside("another engine has removed Weir's properties from the table", "set them as in an earlier metadata file");
  }
  if (progress.floor >= last.sequenceNumber) throw changedOutside("the table's property weir.floor is too high", "set it to 0");
  if (ancestors.some((snapshot) => snapshot["snapshot-id"] === last.id) || oldest?.["parent-snapshot-id"] === last.id) return;

  // The last snapshot that Weir committed is not an ancestor of the table's current snapshot. That is harmless if another engine has
  // committed later snapshots, and then expired the older ones. The checks below tell that case from a rollback.
  const exists = metadata.snapshots.some((snapshot) => snapshot["snapshot-id"] === last.id);
  const isNamed = Object.values(metadata.refs).some((ref) => ref["snapshot-id"] === last.id);
  const parentId = oldest?.["parent-snapshot-id"];
  const followsEarlier = parentId !== undefined && parentId < last.id && findIdTimeMs(parentId) !== undefined;
  const startsOver = exists && (!isNamed || parentId === undefined);
  if (oldest === undefined || oldest["sequence-number"] < last.sequenceNumber || followsEarlier || startsOver) {
    const undo = exists ? `make the snapshot ${last.id} the current one again` : undefined;
    throw changedOutside("another engine has rolled the table back or replaced it, so rows are missing", undo);
  }
  const rows = findStat(oldest, "total-records");
  const hasDeleted = oldest.summary.operation === "delete" || oldest.summary.operation === "overwrite";
  if (mode === "append" && !hasDeleted && rows !== undefined && rows < (last.rows ?? 0)) {
    const problem = `the table has ${last.rows! - rows} rows fewer than Weir has committed, and the snapshots that could explain it have expired`;
    throw changedOutside(problem, `remove the table's property ${ROWS_PROPERTY} if they were deleted on purpose`);
  }
}
