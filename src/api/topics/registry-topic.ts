/**
 * Protects the topic `_schemas` from clients while Weir's built-in schema registry uses it. The topic config `weir.schema.registry` hands
 * the topic to the registry, or takes it away. That config has no effect on any other topic, and a `_schemas` without it is an ordinary
 * topic.
 *
 * DeleteRecords needs no rule here, because it rejects every topic whose only cleanup policy is compaction. The controller checks deletions
 * and new partitions again, because the config may be set through another broker meanwhile.
 */

import { parseTopicValue } from "../../config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata, ConfigChange, TopicView } from "../../metadata/cluster-metadata.ts";
import { type CopyOperation, findCopyRefusal } from "../../metadata/links/copy-refusals.ts";
import { LINKS } from "../../metadata/links/link-maps.ts";
import { isRegistryTopic, REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import { findTopicRefusal, type TopicOperation } from "../../metadata/topics/topic-refusals.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { isChosen } from "../../protocol/links/topic-patterns.ts";
import type { ApiError } from "../answers.ts";

type Configs = ReadonlyMap<string, string>;

const POLICY = "cleanup.policy";

const invalid = (message: string): ApiError => ({ code: ErrorCodes.INVALID_CONFIG, message });

const NOT_ALLOWED: ApiError = {
  code: ErrorCodes.CLUSTER_AUTHORIZATION_FAILED,
  message: `A change of ${REGISTRY_SETTING} on ${SCHEMAS_TOPIC} needs ALTER_CONFIGS on the cluster and on the topic.`,
};

export function findPolicyError(topic: Pick<TopicView, "name" | "configs">, operation: TopicOperation): ApiError | undefined {
  const message = findTopicRefusal(topic, operation);
  return message === undefined ? undefined : { code: ErrorCodes.POLICY_VIOLATION, message };
}

/**
 * Returns an error if the operation is not allowed on the topic, because the schema registry uses it or a cluster link copies it. A copied
 * topic can be deleted once its link's topic filter no longer selects it, because the link will then not create it again.
 */
export function findChangeError(
  { image }: Pick<ClusterMetadata, "image">,
  topic: TopicView,
  operation: CopyOperation,
): ApiError | undefined {
  const copy = findCopy(image, topic.topicId);
  const link = copy && LINKS.get(image, copy.link);
  const isGivenUp = operation === "delete" && link !== undefined && !isChosen(link, topic.name);
  const message = isGivenUp ? undefined : findCopyRefusal(image, topic, operation);
  return message === undefined ? findPolicyError(topic, operation) : { code: ErrorCodes.POLICY_VIOLATION, message };
}

/**
 * Validates the creation or config change of a topic, as far as it affects the built-in schema registry's `_schemas`. `wanted` is the topic
 * after the change. `current` has its present configs, and is empty for a new topic.
 */
export function findRegistryTopicError(
  wanted: Pick<TopicView, "name" | "partitionCount" | "configs">,
  current: Configs,
  mayAdopt: () => boolean,
): ApiError | undefined {
  const { name, partitionCount, configs } = wanted;
  const [was, willBe] = [isRegistryTopic({ name, configs: current }), isRegistryTopic(wanted)];
  if (was && !configs.has(REGISTRY_SETTING)) return findPolicyError({ name, configs: current }, "unset-owner");
  if (was !== willBe && !mayAdopt()) return NOT_ALLOWED;
  if (!willBe) return undefined;
  const policies = parseTopicValue(POLICY, configs.get(POLICY)) ?? [];
  const isCompacted = policies.includes("compact") && !policies.includes("delete");
  if (was) return isCompacted ? undefined : findPolicyError(wanted, "change-policy");
  if (partitionCount !== 1) {
    const remedy = "Import its schemas into a topic with one partition instead.";
    return invalid(`${REGISTRY_SETTING}=true needs a ${SCHEMAS_TOPIC} with one partition, not ${partitionCount}. ${remedy}`);
  }
  return isCompacted ? undefined : invalid(`${REGISTRY_SETTING}=true needs ${POLICY}=compact on the topic itself. Set that too.`);
}

/**
 * Extends a config change of `_schemas` so that it also expects `weir.schema.registry` and `cleanup.policy` to have their current values.
 * The change was validated against those values, so it must get a conflict if a concurrent request alters them.
 */
export function pinRegistrySettings({ name, configs }: TopicView, sets: ConfigChange["sets"]): ConfigChange["sets"] {
  if (name !== SCHEMAS_TOPIC || sets.length === 0) return sets;
  const unchanged = [REGISTRY_SETTING, POLICY].filter((setting) => sets.every((set) => set.name !== setting));
  return [...sets, ...unchanged.map((setting) => ({ name: setting, expected: configs.get(setting), value: configs.get(setting) }))];
}

/**
 * Catches up with the metadata log if one of the topics is `_schemas`. Another broker may have changed its `weir.schema.registry` a moment
 * ago.
 */
export async function readOnIfSchemas(
  metadata: Pick<ClusterMetadata, "image" | "readOn">,
  topics: readonly { readonly name: string | null; readonly topicId?: string }[],
): Promise<void> {
  const schemas = metadata.image.getTopic(SCHEMAS_TOPIC);
  if (schemas !== undefined && topics.some(({ name, topicId }) => name === SCHEMAS_TOPIC || topicId === schemas.topicId)) {
    await metadata.readOn();
  }
}
