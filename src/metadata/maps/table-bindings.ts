/**
 * Which Iceberg table a topic has. A committer writes the entry before it creates the table, so that a later change of settings cannot
 * begin a second table unnoticed. The entry stays while the table is off, and while the deleted topic can be undeleted. `weir table drop`
 * removes it.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";

/** Stored as JSON. */
export interface TableBinding {
  readonly name: string;
  readonly mode: string;
  /** `Catalog.identity` */
  readonly catalog: string;
  readonly boundAtMs: number;
  /** This partition and all higher ones had deleted no record at that time. So the table owes them from offset 0. */
  readonly wholeFrom: number;
  /** Likewise, log compaction had not been in this partition or a higher one. */
  readonly uncompactedFrom: number;
  /** The registry's count of permanent deletions when the table was created. Absent: none, or it is not known. */
  readonly schemaPurges?: number;
  /** The end of each partition when `weir table resume` last ran. */
  readonly acceptedEnds?: readonly number[] | undefined;
  /** The table began with a deleted topic that this one was undeleted from (`../undelete/kept-tables.ts`). */
  readonly isInherited?: boolean;
  /** A resync has replaced that topic by this one. The table goes on at these offsets at the latest, and waits until the copy has them. */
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

/** By topic id. */
export const TABLE_BINDINGS = new MetadataMap<string, TableBinding>({
  type: OwnResourceType.TABLE_BINDING,
  resource: (topicId) => topicId,
  name: () => "binding",
  codec: { format: (binding) => JSON.stringify(binding), parse: parseBinding },
  keepsParsed: true,
});
