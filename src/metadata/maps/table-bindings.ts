/**
 * Records which Iceberg table belongs to a topic. The broker that commits to the table writes this entry before it creates the table. So a
 * later change of settings cannot start a second table unnoticed. The entry stays while the table is turned off, and while the deleted
 * topic can be undeleted. `weir table drop` removes it.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";

/** The Iceberg table of one topic. The value is stored as JSON. */
export interface TableBinding {
  readonly name: string;
  readonly mode: string;
  /** Identifies the Iceberg catalog that has the table (`Catalog.identity`). */
  readonly catalog: string;
  readonly boundAtMs: number;
  /**
   * When the Iceberg table was set up for the topic, the partitions with this index or a higher one had not deleted any record. So the
   * table must have their records from offset 0.
   */
  readonly wholeFrom: number;
  /** When the Iceberg table was set up for the topic, the partitions with this index or a higher one had never been compacted. */
  readonly uncompactedFrom: number;
  /**
   * How many permanent deletions of schemas the registry had made when the Iceberg table was created. The field is absent if that count was
   * 0 or is unknown.
   */
  readonly schemaPurges?: number;
  /** The end offset of each partition when `weir table resume` last ran. */
  readonly acceptedEnds?: readonly number[] | undefined;
  /** If true, the table was created for a deleted topic, and this topic inherited it by undeletion (`../undelete/kept-tables.ts`). */
  readonly isInherited?: boolean;
  /**
   * This field is set if a cluster link has replaced the diverged topic `topicId` by this new copy of its source. The Iceberg table resumes
   * at `endOffsets` at the latest, and waits until the new topic has reached those offsets.
   */
  readonly resynced?: { readonly topicId: string; readonly endOffsets: readonly number[] };
}

function parseResynced(value: unknown): Pick<TableBinding, "resynced"> {
  const { topicId, endOffsets } = isObject(value) ? value : ({} as Record<string, unknown>);
  const isWhole = typeof topicId === "string" && Array.isArray(endOffsets) && endOffsets.every((offset) => typeof offset === "number");
  return isWhole ? { resynced: { topicId, endOffsets } } : {};
}

function parseBinding(text: string): TableBinding | undefined {
  const value = tryParseJson(text);
  if (!isObject(value)) return undefined;
  const { name, mode, catalog, boundAtMs, wholeFrom, uncompactedFrom, schemaPurges, acceptedEnds, isInherited } = value;
  const hasTexts = typeof name === "string" && typeof mode === "string" && typeof catalog === "string";
  const hasNumbers = typeof boundAtMs === "number" && typeof wholeFrom === "number" && typeof uncompactedFrom === "number";
  if (!hasTexts || !hasNumbers) return undefined;
  return {
    name,
    mode,
    catalog,
    boundAtMs,
    wholeFrom,
    uncompactedFrom,
    ...parseResynced(value.resynced),
    ...(typeof schemaPurges === "number" && { schemaPurges }),
    ...(isInherited === true && { isInherited }),
    ...(Array.isArray(acceptedEnds) && acceptedEnds.every((end) => typeof end === "number") && { acceptedEnds }),
  };
}

/** Maps a topic id to the description of the topic's Iceberg table. */
export const TABLE_BINDINGS = new MetadataMap<string, TableBinding>({
  type: OwnResourceType.TABLE_BINDING,
  resource: (topicId) => topicId,
  name: () => "binding",
  codec: { format: (binding) => JSON.stringify(binding), parse: parseBinding },
  keepsParsed: true,
});
