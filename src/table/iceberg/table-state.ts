/** A loaded version of an Iceberg table, with what is needed to commit the next one. */
import { assert } from "../../base/assert.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { LoadedTable } from "../catalog/catalog.ts";
import { FIRST_SCHEMA, KAFKA_TIMESTAMP } from "../rows/kafka-columns.ts";
import { checkFormat, checkSchema, checkSnapshots, checkSpec, findColumn } from "./foreign-changes.ts";
import { type History, listAncestors } from "./history.ts";
import { getEntryShape, type Manifest } from "./manifests/manifest-format.ts";
import type { ManifestReader } from "./manifests/manifest-reader.ts";
import type { TableLayout } from "./manifests/table-layout.ts";
import { findStat } from "./snapshot-summary.ts";
import type { Snapshot } from "./table-metadata.ts";
import { AHEAD_PROPERTY, GC_PROPERTY, NO_PROGRESS, parseOrigin, parseProgress } from "./table-properties.ts";
import type { TableVersion } from "./tables.ts";
import { changedOutside } from "./troubles.ts";

/** The state of a table that Weir has created. */
export interface TableState extends History, TableLayout {
  readonly loaded: LoadedTable;
  /** The table's current snapshot, which is the head of its main branch. */
  readonly head: Snapshot | undefined;
}

const loadedTables = new WeakMap<TableVersion, LoadedTable>();
const states = new WeakMap<TableVersion, TableState>();

/**
 * Validates a table that the catalog has returned, and converts it to a `TableVersion`. Throws a Trouble if Weir can no longer write it.
 */
export function toVersion(loaded: LoadedTable): TableVersion {
  const { name, metadata, access } = loaded;
  const origin = parseOrigin(metadata.properties);
  const progress = origin === undefined ? NO_PROGRESS : parseProgress(metadata.properties);
  const folder = { location: metadata.location.replace(/\/$/, ""), uuid: metadata["table-uuid"] };
  const history: History = { ...folder, metadata, progress, ancestors: listAncestors(metadata) };
  const head = history.ancestors.at(-1);

  let state: TableState | undefined;
  if (origin !== undefined) {
    checkFormat(metadata);
    const schema = checkSchema(metadata);
    const spec = checkSpec(metadata, origin.mode, schema);
    checkSnapshots(history, origin.mode);
    const layout = { schema, spec, isPartitioned: origin.mode !== "append", timestampId: findColumn(schema, KAFKA_TIMESTAMP)!.id };
    state = { ...history, ...layout, entryShape: getEntryShape(spec.fields[0]?.["field-id"]), loaded, head };
  }

  const total = (key: string) => findStat(head, `total-${key}`) ?? 0;
  const schema: TableSchema = state?.schema ?? { ...FIRST_SCHEMA, fields: [] };
  const { floor, offsets, gaps, committedAtMs, completeAtMs, marks, errorRows } = progress;
  const files = total("data-files") + total("delete-files");
  const totals = { rows: total("records"), deletedRows: total("position-deletes"), files, bytes: total("files-size"), errorRows };
  const sequenceNumber = metadata["last-sequence-number"];
  const version = {
    ...folder,
    name,
    access,
    origin,
    aheadOfLog: metadata.properties[AHEAD_PROPERTY],
    keepsAllFiles: metadata.properties[GC_PROPERTY]?.toLowerCase() === "false",
    schema,
    sequenceNumber,
    floor,
    offsets,
    gaps,
    committedAtMs,
    completeAtMs,
    marks,
    keys: progress.keys,
    unfitValues: progress.unfitValues,
    totals,
  };
  loadedTables.set(version, loaded);
  if (state !== undefined) states.set(version, state);
  return version;
}

export function getLoadedTable(version: TableVersion): LoadedTable {
  const loaded = loadedTables.get(version);
  assert(loaded !== undefined, "a version is passed back as it was returned");
  return loaded;
}

export function getState(version: TableVersion): TableState {
  const state = states.get(version);
  if (state === undefined) throw changedOutside(`Weir has not created the table ${getLoadedTable(version).name}`);
  return state;
}

/** Returns the manifests of the main snapshot that have live files. */
export async function readManifests({ head, spec }: TableState, reader: ManifestReader): Promise<readonly Manifest[]> {
  const manifests = head === undefined ? [] : await reader.readLiveManifests(head["manifest-list"]);
  if (manifests.every((manifest) => manifest.partition_spec_id === spec["spec-id"])) return manifests;
  throw changedOutside("another engine has added files with another partition spec", "let it rewrite them with the current spec");
}
