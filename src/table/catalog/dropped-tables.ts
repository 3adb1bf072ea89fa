/**
 * Records the folders of dropped Iceberg tables, which the controller empties after a day (`folder-sweep.ts`). A folder is recorded before
 * its pointer is removed, and before its first file is written. So a crash leaves no folder that has neither. While a pointer names the
 * folder, its record has no effect.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { MetadataMap } from "../../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";

/** Stored as JSON. */
export interface DroppedTable {
  /** The cause is "dropped", or "unfinished" while the table is being created. */
  readonly cause: string;
  /** When the folder was recorded, by `latestWallMs`. */
  readonly notedAtMs: number;
  /** As in `TablePointer`. */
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
