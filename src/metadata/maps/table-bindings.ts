/**
 * Stores which Iceberg table belongs to a topic. The broker that writes the table stores this entry before it creates the table. So a later
 * change of the topic's settings cannot start a second table unnoticed. The entry stays while the table is turned off, and after the
 * topic's deletion for as long as the topic can be restored. `weir table drop` removes it.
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
   * When the topic's Iceberg table was set up, all partitions with this number or a higher one still had a log start offset of 0. So the
   * table must have their records from offset 0. For example, 2 stands for the partitions 2, 3, 4 and so on.
   */
  readonly wholeFrom: number;
  /**
   * When the topic's Iceberg table was set up, no partition with this number or a higher one had ever been compacted. For example, 2 stands
   * for the partitions 2, 3, 4 and so on.
   */
  readonly uncompactedFrom: number;
  /**
   * The schema registry's count of permanent schema deletions when the Iceberg table was created. If the count is higher now, a schema that
   * the table used may be gone. The field is absent if the count was 0 or is unknown.
   */
  readonly schemaPurges?: number;
  /**
   * The partitions' end offsets when `weir table resume` last ran. With that command, an operator accepts that the Iceberg table lacks some
   * of the topic's records. Missing records are accepted only below these offsets.
   */
  readonly acceptedEnds?: readonly number[] | undefined;
  /**
   * True if `weir topic undelete` created this topic from a deleted one, and it took over that topic's Iceberg table
   * (`../undelete/kept-tables.ts`).
   */
  readonly isInherited?: boolean;
  /**
   * A mirror topic that has diverged from its source cluster can be replaced by a fresh copy. This field is set after such a replacement,
   * and `topicId` is the id of the old topic. The Iceberg table then gets its records from the fresh copy. The table may already have
   * records up to `endOffsets`, one offset for each partition, and waits for the copy to catch up.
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
