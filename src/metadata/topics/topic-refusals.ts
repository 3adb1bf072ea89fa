/**
 * Rejects client operations on two kinds of special topics: the `_schemas` topic of Weir's built-in schema registry, and a topic that is
 * being restored from a backup.
 */

import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { TopicView } from "../cluster-metadata.ts";
import { isRegistryTopic, REGISTRY_SETTING } from "../registry-notes.ts";
import { describeRestoring, isRestoring } from "./restoring-topics.ts";

const HOLDS_SCHEMAS = `${SCHEMAS_TOPIC} holds the schemas of Weir's registry`;
const RELEASE = `set ${REGISTRY_SETTING}=false on the topic first. The registry is then read-only.`;
const because = (reason: string): string => `The topic ${HOLDS_SCHEMAS}, ${reason}`;

const REGISTRY_REFUSALS = {
  write: because(`and clients cannot write to it. Use the registry's API or \`weir schema\`. To let another registry write it, ${RELEASE}`),
  delete: because(`and cannot be deleted. To delete all schemas, ${RELEASE}`),
  grow: because(`and must have one partition. To add partitions anyway, ${RELEASE}`),
  "change-policy": because(`and its cleanup.policy must stay compact. To change the policy anyway, ${RELEASE}`),
  "unset-owner": because(
    `and this change would remove ${REGISTRY_SETTING}. Include ${REGISTRY_SETTING}=true and cleanup.policy=compact in a request that ` +
      `replaces all settings. To release the topic, set ${REGISTRY_SETTING}=false.`,
  ),
  "dead-letters": `topic ${HOLDS_SCHEMAS}`,
} as const;

export type TopicOperation = keyof typeof REGISTRY_REFUSALS;

/**
 * Returns an error message if clients may not do this operation on the topic, and undefined otherwise. Produce calls it for every batch.
 */
export function findTopicRefusal(topic: Pick<TopicView, "name" | "configs">, operation: TopicOperation): string | undefined {
  if (isRestoring(topic)) return operation === "delete" ? undefined : describeRestoring(topic.name);
  return isRegistryTopic(topic) ? REGISTRY_REFUSALS[operation] : undefined;
}
