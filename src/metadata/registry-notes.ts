/** The schema registry's state in the metadata log. The schemas themselves are in the topic `_schemas`. */

import { getTopicValue } from "../config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../config/topics/topic-names.ts";
import type { TopicView } from "./cluster-metadata.ts";
import { type ConfigSource, MetadataMap, NUMBER } from "./maps/metadata-map.ts";
import { OwnResourceType } from "./own-resources.ts";

/** Returns the name of the topic into which a tenant's cluster link copies the source cluster's `_schemas`. */
export const toTenantSchemasTopic = (tenant: string): string => `${tenant}.${SCHEMAS_TOPIC}`;
/**
 * When a cluster that mirrors another one takes over from it, the schema registry skips this many schema ids. The lost source cluster may
 * have assigned ids that were not mirrored yet, and records may carry those ids.
 */
export const IDS_SKIPPED_AT_FAILOVER = 10_000;
/** When this topic setting is true, `_schemas` belongs to Weir's built-in schema registry. */
export const REGISTRY_SETTING = "weir.schema.registry";

/** Returns whether the topic is the `_schemas` of Weir's built-in registry. It is false for a `_schemas` that another registry writes. */
export function isRegistryTopic({ name, configs }: Pick<TopicView, "name" | "configs">): boolean {
  return name === SCHEMAS_TOPIC && getTopicValue(configs, REGISTRY_SETTING) === true;
}

/**
 * The counters that the schema registry keeps in the metadata log. The first two only increase.
 * - "reserved-id": An upper bound for all schema ids that were ever assigned. It survives the deletion of a schema and the loss of a WAL.
 * - "purges": The number of permanent deletions of schemas. When it changes, brokers discard what they have cached of the registry.
 * - "ids-to-skip": The number of ids to skip when the next schema id is assigned. It is set when this cluster takes over from the source of
 *   a cluster link, and is cleared after use.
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
