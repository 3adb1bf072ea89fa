/**
 * Records in the metadata log the folders of Iceberg tables that were dropped, or whose creation has not finished. The controller deletes
 * their files after a day (`folder-sweep.ts`).
 *
 * A folder is recorded before its table is removed from the catalog. The folder of a new table is recorded before its first file is
 * written. So even after a crash, every folder is known either to the catalog or to this list. A recorded folder is not emptied while a
 * table in the catalog still uses it.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { MetadataMap } from "../../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";

/** An entry for a table folder whose files are to be deleted. It is stored as JSON in the metadata log. */
export interface DroppedTable {
  /** Why the folder is to be emptied: "dropped" if its table was dropped, or "unfinished" while the table is being created. */
  readonly cause: string;
  /** When this entry was created, as an upper bound of the wall time (`Clock.latestWallMs`). */
  readonly notedAtMs: number;
  /**
   * The `object.store` URI of the cluster that created the table. If another cluster is started from a copy of that bucket, this field
   * tells it not to delete the table's files (`table-home.ts`).
   */
  readonly home?: string | undefined;
}

/** How long the files of a dropped table are kept. Running queries can finish, and an operator can still copy the files. */
export const DROPPED_KEPT_MS = 24 * 3_600_000;

function parseNote(text: string): DroppedTable | undefined {
  const value = tryParseJson(text);
  if (!isObject(value) || typeof value.cause !== "string" || typeof value.notedAtMs !== "number") return undefined;
  return { cause: value.cause, notedAtMs: value.notedAtMs, ...(value.home === undefined ? {} : { home: String(value.home) }) };
}

/** The records of the dropped tables, by location. */
export const DROPPED_TABLES = new MetadataMap<string, DroppedTable>({
  type: OwnResourceType.DROPPED_TABLE,
  resource: (location) => location,
  name: () => "note",
  codec: { format: (note) => JSON.stringify(note), parse: parseNote },
  keepsParsed: true,
});
