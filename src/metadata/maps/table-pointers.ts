/**
 * Stores the built-in Iceberg catalog. For each table, the catalog has a pointer to the table's current metadata file. A commit to the
 * Iceberg table replaces that pointer.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";

/**
 * Each topic's metadata names the Iceberg catalog that has its table (`TableBinding.catalog`). This is the name for Weir's built-in
 * catalog.
 */
export const BUILT_IN_IDENTITY = "built-in";

/** The built-in catalog's entry for one Iceberg table. The value is stored as JSON. */
export interface TablePointer {
  readonly topicId: string;
  /** The URI of the table's folder, without a slash at its end. */
  readonly location: string;
  /** The path of the table's current Iceberg metadata file, relative to `location`. */
  readonly metadataFile: string;
  /**
   * The value of `object.store` in the cluster that created this Iceberg table. A cluster that runs on a copy of the bucket has another
   * value, so it knows that it must not change the table. The field is absent if the tables' location (`table.store`) was inside
   * `object.store`.
   */
  readonly home?: string | undefined;
}

function parsePointer(text: string): TablePointer | undefined {
  const value = tryParseJson(text);
  if (!isObject(value)) return undefined;
  const { topicId, location, metadataFile, home } = value;
  const isWhole = typeof topicId === "string" && typeof location === "string" && typeof metadataFile === "string";
  if (!isWhole) return undefined;
  return { topicId, location, metadataFile, ...(home === undefined ? {} : { home: String(home) }) };
}

/** Maps a table's name to its catalog entry. The table of a deleted topic is kept as `NAME@TOPIC_ID` (`../undelete/kept-tables.ts`). */
export const TABLE_POINTERS = new MetadataMap<string, TablePointer>({
  type: OwnResourceType.TABLE_POINTER,
  resource: (name) => name,
  name: () => "pointer",
  codec: { format: (pointer) => JSON.stringify(pointer), parse: parsePointer },
  keepsParsed: true,
});
