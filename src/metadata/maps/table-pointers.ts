/** The built-in Iceberg catalog: for each table, the metadata file that is current. A commit swaps the entry. */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";

/** Its `Catalog.identity`, as a binding stores it. */
export const BUILT_IN_IDENTITY = "built-in";

/** Stored as JSON. */
export interface TablePointer {
  readonly topicId: string;
  /** The URI of the table's folder, without a slash at its end. */
  readonly location: string;
  /** Relative to `location`. */
  readonly metadataFile: string;
  /** Where the cluster was that created the table, unless `table.store` was a part of it (`table/catalog/table-home.ts`). */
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

/** By the table's name. The table of a deleted topic has another one (`../undelete/kept-tables.ts`). */
export const TABLE_POINTERS = new MetadataMap<string, TablePointer>({
  type: OwnResourceType.TABLE_POINTER,
  resource: (name) => name,
  name: () => "pointer",
  codec: { format: (pointer) => JSON.stringify(pointer), parse: parsePointer },
  keepsParsed: true,
});
