/** What the metadata log knows of the schema registry. The schemas themselves are in the topic `_schemas`. */
import type { TopicView } from "./cluster-metadata.ts";
import { type ConfigSource, MetadataMap, NUMBER } from "./maps/metadata-map.ts";
import { OwnResourceType } from "./own-resources.ts";

export const SCHEMAS_TOPIC = "_schemas";
/** The copy of its source's `_schemas` that a link with a tenant makes. */
export const toTenantSchemasTopic = (tenant: string): string => `${tenant}.${SCHEMAS_TOPIC}`;
/** A lost source may have assigned ids that were not copied, and records carry them. */
export const IDS_SKIPPED_AT_FAILOVER = 10_000;
/** The topic setting by which `_schemas` belongs to Weir's registry. */
export const REGISTRY_SETTING = "weir.schema.registry";

/** False for a `_schemas` that another registry writes. */
export function isRegistryTopic({ name, configs }: Pick<TopicView, "name" | "configs">): boolean {
  return name === SCHEMAS_TOPIC && configs.get(REGISTRY_SETTING)?.trim().toLowerCase() === "true";
}

/**
 * The first two only rise.
 * - reserved-id: no higher schema id was assigned. It outlives the deletion of a schema and the loss of a WAL.
 * - purges: counts permanent deletions. What a broker has cached of the registry is void when it changes.
 * - ids-to-skip: set by the failover of a link. The next id lies so many above the highest one, and clears the note.
 */
export type RegistryNote = "reserved-id" | "purges" | "ids-to-skip";

export const REGISTRY_NOTES = new MetadataMap<RegistryNote, number>({
  type: OwnResourceType.SCHEMA_REGISTRY,
  resource: () => SCHEMAS_TOPIC,
  name: String,
  codec: NUMBER,
});

export function getRegistryNote(image: ConfigSource, name: RegistryNote): number {
  return REGISTRY_NOTES.get(image, name) ?? 0;
}
