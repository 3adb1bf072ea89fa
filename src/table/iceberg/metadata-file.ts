/**
 * Reads, writes and changes the metadata of an Iceberg table, for both kinds of catalog. Fields that Weir does not know are kept. The types
 * of columns are not checked here, because a table with other types must still load so that it can be reported (`foreign-changes.ts`).
 */

import { assert } from "../../base/assert.ts";
import { isObject, type JsonObject } from "../../base/text/json.ts";
import { findHighestId } from "../../schema/columns/column-types.ts";
import { parseLongJson, printLongJson } from "./long-json.ts";
import type { NewTable, Snapshot, TableMetadata, TableUpdate } from "./table-metadata.ts";
import { damaged } from "./troubles.ts";

export { parseLongJson, printLongJson };

/**
 * The maximum size of an Iceberg metadata file, or of a REST response that contains one. Weir's own files take about 600 bytes for each
 * snapshot, plus the table's schemas.
 */
export const MAX_METADATA_BYTES = 32 * 1024 ** 2;
export const MAX_METADATA_LOG_ENTRIES = 10;
/** The value of `last-partition-id` in a table without partition fields. Iceberg's partition field ids begin at 1,000. */
const NO_PARTITION_ID = 999;

const SUBJECT = "the table's metadata";

function refuse(key: string, expected: string): never {
  throw damaged(SUBJECT, `"${key}" is not ${expected}`);
}

function getCount(object: JsonObject, key: string, absent?: number): number {
  const value = object[key] ?? absent;
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : refuse(key, "a whole number");
}

function getText(object: JsonObject, key: string): string {
  const value = object[key];
  return typeof value === "string" && value !== "" ? value : refuse(key, "a string");
}

function getId(object: JsonObject, key: string): bigint {
  const value = object[key];
  if (Number.isSafeInteger(value)) return BigInt(value as number);
  return typeof value === "bigint" && BigInt.asIntN(64, value) === value ? value : refuse(key, "an integer of 64 bits");
}

function getObjects(object: JsonObject, key: string, absent?: []): JsonObject[] {
  const value = object[key] ?? absent;
  return Array.isArray(value) && value.every(isObject) ? value : refuse(key, "a list of objects");
}

function getTexts(object: JsonObject, key: string): Record<string, string> {
  const value = object[key] ?? {};
  const isTexts = isObject(value) && Object.values(value).every((each) => typeof each === "string");
  return isTexts ? (value as Record<string, string>) : refuse(key, "a map of strings");
}

/** Validates one snapshot of a metadata file. A table has up to 1,000 snapshots, so each is copied only once and then changed in place. */
function toSnapshot(object: JsonObject): Snapshot {
  const snapshot: Record<string, unknown> = { ...object };
  snapshot["snapshot-id"] = getId(object, "snapshot-id");
  snapshot["sequence-number"] = getCount(object, "sequence-number", 0);
  snapshot["timestamp-ms"] = getCount(object, "timestamp-ms");
  snapshot["manifest-list"] = getText(object, "manifest-list");
  snapshot.summary = getTexts(object, "summary");
  snapshot["parent-snapshot-id"] = object["parent-snapshot-id"] == null ? undefined : getId(object, "parent-snapshot-id");
  snapshot["schema-id"] = object["schema-id"] == null ? undefined : getCount(object, "schema-id");
  return snapshot as unknown as Snapshot;
}

function toRefs(object: JsonObject, current: bigint | undefined): TableMetadata["refs"] {
  const given = object.refs ?? {};
  if (!isObject(given)) refuse("refs", "an object");
  const refs = Object.entries(given).map(([name, ref]) => {
    if (!isObject(ref) || (ref.type !== "branch" && ref.type !== "tag")) refuse("refs", "a map of branches and tags");
    return [name, { ...ref, type: ref.type, "snapshot-id": getId(ref, "snapshot-id") }] as const;
  });
  return { ...(current === undefined ? {} : { main: { type: "branch", "snapshot-id": current } }), ...Object.fromEntries(refs) };
}

function checkLinks(metadata: TableMetadata): void {
  const ids = new Set(metadata.snapshots.map((snapshot) => snapshot["snapshot-id"]));
  if (ids.size < metadata.snapshots.length) refuse("snapshots", "free of repeated ids");
  if (metadata.snapshots.some((snapshot) => snapshot["sequence-number"] > metadata["last-sequence-number"]))
    refuse("last-sequence-number", "the highest sequence number");
  if (!Object.values(metadata.refs).every((ref) => ids.has(ref["snapshot-id"]))) refuse("refs", "limited to the table's snapshots");
  if (metadata.refs.main?.["snapshot-id"] !== metadata["current-snapshot-id"]) refuse("current-snapshot-id", "the head of the main branch");
  if (!metadata.schemas.some((schema) => schema["schema-id"] === metadata["current-schema-id"]))
    refuse("current-schema-id", "the id of a schema");
  if (!metadata["partition-specs"].some((spec) => spec["spec-id"] === metadata["default-spec-id"]))
    refuse("default-spec-id", "the id of a partition spec");
}

/**
 * Validates an Iceberg table's metadata. `value` is a result of `parseLongJson`, such as the `metadata` of a REST response. Throws the
 * Trouble "table-metadata-damaged".
 */
export function checkMetadata(value: unknown): TableMetadata {
  if (!isObject(value)) throw damaged(SUBJECT, "it is not a JSON object");
  const { "current-snapshot-id": given, ...others } = value;
  const current = given == null || given === -1 ? undefined : getId(value, "current-snapshot-id");
  const withFields = (key: string, idKey: string): unknown =>
    getObjects(value, key).map((each) => ({ ...each, [idKey]: getCount(each, idKey), fields: getObjects(each, "fields") }));
  const metadata: TableMetadata = {
    ...others,
    "format-version": getCount(value, "format-version"),
    "table-uuid": getText(value, "table-uuid"),
    location: getText(value, "location"),
    "last-sequence-number": getCount(value, "last-sequence-number", value["format-version"] === 1 ? 0 : undefined),
    "last-updated-ms": getCount(value, "last-updated-ms"),
    "last-column-id": getCount(value, "last-column-id"),
    "current-schema-id": getCount(value, "current-schema-id"),
    schemas: withFields("schemas", "schema-id") as TableMetadata["schemas"],
    "default-spec-id": getCount(value, "default-spec-id"),
    "partition-specs": withFields("partition-specs", "spec-id") as TableMetadata["partition-specs"],
    "last-partition-id": getCount(value, "last-partition-id", NO_PARTITION_ID),
    "default-sort-order-id": getCount(value, "default-sort-order-id", 0),
    "sort-orders": getObjects(value, "sort-orders", []),
    properties: getTexts(value, "properties"),
    ...(current === undefined ? {} : { "current-snapshot-id": current }),
    refs: toRefs(value, current),
    snapshots: getObjects(value, "snapshots", []).map(toSnapshot),
    "snapshot-log": getObjects(value, "snapshot-log", []).map((entry) => ({
      "snapshot-id": getId(entry, "snapshot-id"),
      "timestamp-ms": getCount(entry, "timestamp-ms"),
    })),
    "metadata-log": getObjects(value, "metadata-log", []).map((entry) => ({
      "metadata-file": getText(entry, "metadata-file"),
      "timestamp-ms": getCount(entry, "timestamp-ms"),
    })),
  };
  checkLinks(metadata);
  return metadata;
}

/** Parses and validates the text of an Iceberg metadata file. Throws the Trouble "table-metadata-damaged" if it is invalid. */
export function parseMetadata(text: string): TableMetadata {
  if (text.length > MAX_METADATA_BYTES) throw damaged(SUBJECT, `it has more than ${MAX_METADATA_BYTES} bytes`);
  return checkMetadata(parseLongJson(text));
}

/** Caches the JSON text of each snapshot, schema and snapshot log entry. An Iceberg commit changes only a few of them. */
const printed = new WeakMap<object, string>();
const printEach = (items: readonly object[]): string => items.map((item) => printed.getOrInsertComputed(item, printLongJson)).join(",");

export function printMetadata({ schemas, snapshots, "snapshot-log": log, ...others }: TableMetadata): string {
  const lists = `"schemas":[${printEach(schemas)}],"snapshots":[${printEach(snapshots)}],"snapshot-log":[${printEach(log)}]`;
  return `${printLongJson(others).slice(0, -1)},${lists}}`;
}

/** Creates the first metadata of a new table. `uuid` is in the form with hyphens. The schema's fields keep their ids. */
export function createMetadata(
  table: NewTable,
  { uuid, location, nowMs }: { uuid: string; location: string; nowMs: number },
): TableMetadata {
  return {
    "format-version": 2,
    "table-uuid": uuid,
    location,
    "last-sequence-number": 0,
    "last-updated-ms": nowMs,
    "last-column-id": findHighestId(table.schema),
    "current-schema-id": table.schema["schema-id"],
    schemas: [table.schema],
    "default-spec-id": table.spec["spec-id"],
    "partition-specs": [table.spec],
    "last-partition-id": Math.max(NO_PARTITION_ID, ...table.spec.fields.map((field) => field["field-id"])),
    "default-sort-order-id": 0,
    "sort-orders": [{ "order-id": 0, fields: [] }],
    properties: table.properties,
    refs: {},
    snapshots: [],
    "snapshot-log": [],
    "metadata-log": [],
  };
}

export const findNextSchemaId = (metadata: TableMetadata): number =>
  metadata.schemas.reduce((next, schema) => Math.max(next, schema["schema-id"] + 1), 0);

function removeSnapshots(metadata: TableMetadata, ids: ReadonlySet<bigint>): TableMetadata {
  assert(!Object.values(metadata.refs).some((ref) => ids.has(ref["snapshot-id"])), "no branch or tag names a removed snapshot");
  // All entries of the snapshot log up to the last removed snapshot are dropped. If the log had a hole, a time travel query for a time in
  // that hole would get an earlier snapshot.
  const log = metadata["snapshot-log"];
  return {
    ...metadata,
    snapshots: metadata.snapshots.filter((snapshot) => !ids.has(snapshot["snapshot-id"])),
    "snapshot-log": log.slice(log.findLastIndex((entry) => ids.has(entry["snapshot-id"])) + 1),
  };
}

function applyUpdate(metadata: TableMetadata, update: TableUpdate): TableMetadata {
  switch (update.action) {
    case "add-schema": {
      const schemas = [...metadata.schemas, { ...update.schema, "schema-id": findNextSchemaId(metadata) }];
      return { ...metadata, schemas, "last-column-id": Math.max(metadata["last-column-id"], update["last-column-id"]) };
    }
    case "set-current-schema":
      return { ...metadata, "current-schema-id": update["schema-id"] === -1 ? findNextSchemaId(metadata) - 1 : update["schema-id"] };
    case "add-snapshot": {
      const { snapshot } = update;
      assert(snapshot["sequence-number"] > metadata["last-sequence-number"], "sequence numbers rise");
      return { ...metadata, snapshots: [...metadata.snapshots, snapshot], "last-sequence-number": snapshot["sequence-number"] };
    }
    case "set-snapshot-ref": {
      const id = update["snapshot-id"];
      const snapshot = metadata.snapshots.findLast((each) => each["snapshot-id"] === id);
      assert(snapshot !== undefined, "a branch names a snapshot of its table");
      const atMs = Math.max(snapshot["timestamp-ms"], metadata["snapshot-log"].at(-1)?.["timestamp-ms"] ?? 0);
      return {
        ...metadata,
        "last-updated-ms": Math.max(metadata["last-updated-ms"], atMs),
        "current-snapshot-id": id,
        refs: { ...metadata.refs, main: { ...metadata.refs.main, type: "branch", "snapshot-id": id } },
        "snapshot-log": [...metadata["snapshot-log"], { "snapshot-id": id, "timestamp-ms": atMs }],
      };
    }
    case "remove-snapshots":
      return removeSnapshots(metadata, new Set(update["snapshot-ids"]));
    case "set-properties":
      return { ...metadata, properties: { ...metadata.properties, ...update.updates } };
  }
}

/**
 * Applies the updates of one Iceberg commit to `base`. `baseFile` is the URI of the metadata file that holds `base`. Timestamps never go
 * backwards, even if `nowMs` is earlier than those of `base`.
 */
export function applyUpdates(
  base: TableMetadata,
  updates: readonly TableUpdate[],
  { nowMs, baseFile }: { nowMs: number; baseFile: string },
): TableMetadata {
  const changed = updates.reduce(applyUpdate, base);
  const log = [...base["metadata-log"], { "metadata-file": baseFile, "timestamp-ms": base["last-updated-ms"] }];
  return {
    ...changed,
    "last-updated-ms": Math.max(changed["last-updated-ms"], nowMs),
    "metadata-log": log.slice(-MAX_METADATA_LOG_ENTRIES),
  };
}
