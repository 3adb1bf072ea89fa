/**
 * Finds and checks the dead-letter topic of a share-partition. The broker writes to that topic without a client principal, so ACLs do not
 * apply. Instead, two things are checked before every write: the topic's name must have the configured prefix, and the topic must have
 * `errors.deadletterqueue.group.enable`. A tenant's group names its topic without the tenant's prefix, and can only use a topic of that
 * tenant.
 */

import { Trouble } from "../../base/trouble.ts";
import { getEffectiveGroupSetting } from "../../config/checks/setting-errors.ts";
import type { Config } from "../../config/config.ts";
import { getTopicValue } from "../../config/topic-settings.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import type { SharePartitionKey } from "../../coordinator/share-state-port.ts";
import type { ClusterMetadata, NewTopic, TopicView } from "../../metadata/cluster-metadata.ts";
import { DEAD_LETTERS_LEVEL, getShareLevel } from "../../metadata/features.ts";
import { findTopicRefusal } from "../../metadata/topics/topic-refusals.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { addPrefix } from "../../protocol/name-prefix.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";

export interface LetterTargetsOptions {
  readonly config: Config;
  readonly metadata: Pick<ClusterMetadata, "image" | "readOn" | "createTopics">;
  readonly tenants: TenantLookup;
  /**
   * Validates a dead-letter topic that is to be created automatically, as CreateTopics would, with the default numbers of partitions and
   * replicas. Returns the topic to create, or a string that says what is wrong.
   */
  planTopic(name: string, configs: Readonly<Record<string, string>>): NewTopic | string;
}

export interface LetterTarget {
  readonly topicId: string;
  readonly partition: number;
}

export const NAME_SETTING = "errors.deadletterqueue.topic.name";
const CONSENT_SETTING = "errors.deadletterqueue.group.enable";
export const PREFIX_SETTING = "errors.deadletterqueue.topic.name.prefix";
const CREATE_SETTING = "errors.deadletterqueue.auto.create.topics.enable";
const NEW_TOPIC_CONFIGS = { [CONSENT_SETTING]: "true", "message.timestamp.type": "CreateTime" };

export function takesLetters(topic: TopicView): boolean {
  if (topic.isInternal || findTopicRefusal(topic, "dead-letters") !== undefined) return false;
  return getTopicValue(topic.configs, CONSENT_SETTING);
}

/**
 * Returns the full name of a group's dead-letter topic. That is `setting`, the value of `errors.deadletterqueue.topic.name`, with the name
 * prefix of the group's tenant put in front if it has a tenant.
 */
export function toLetterTopic(namePrefix: string, setting: string): string {
  return addPrefix(namePrefix, setting);
}

export function notNow(message: string): Trouble {
  return new Trouble({ code: "dead-letters-wait", message, retryable: true });
}

export class LetterTargets {
  readonly #options: LetterTargetsOptions;

  constructor(options: LetterTargetsOptions) {
    this.#options = options;
  }

  getSetting(groupId: string, name: string): string {
    const { config, metadata } = this.#options;
    return getEffectiveGroupSetting(config, metadata.image.getConfigs(ConfigResourceType.GROUP, groupId), name);
  }

  /** Returns the name of the group's dead-letter topic, or an empty string if it has none. */
  getTopicName(groupId: string): string {
    const { metadata, tenants } = this.#options;
    if (getShareLevel(metadata.image) < DEAD_LETTERS_LEVEL) return "";
    return toLetterTopic(tenants.findNamePrefix(groupId), this.getSetting(groupId, NAME_SETTING));
  }

  /**
   * Returns the partition of the dead-letter topic to write to, or a string that says which setting is wrong. Rejects with a `Trouble`
   * error, which may be transient.
   */
  async find(key: SharePartitionKey): Promise<LetterTarget | string> {
    const { config, metadata } = this.#options;
    const known = this.#check(key);
    if (typeof known === "object") return known;
    // Refresh the metadata first. Otherwise dead letters could be dropped because of a setting that another broker has just corrected.
    if ((await metadata.readOn()) === false) throw notNow("the metadata log cannot be read");
    const current = this.#check(key);
    if (current !== undefined) return current;
    const name = this.getTopicName(key.groupId);
    if (!config.getBoolean(CREATE_SETTING)) return `topic ${name} does not exist, and ${CREATE_SETTING} is false`;
    const planned = this.#options.planTopic(name, NEW_TOPIC_CONFIGS);
    if (typeof planned === "string") return `topic ${name} cannot be created: ${planned}`;
    const [outcome] = await metadata.createTopics([planned], config.getNumber("request.timeout.ms"));
    if (outcome !== undefined && "message" in outcome) return `topic ${name} cannot be created: ${outcome.message}`;
    const created = this.#check(key);
    if (created === undefined) throw notNow(`topic ${name} is not known here yet`);
    return created;
  }

  /**
   * Checks the group's dead-letter settings against the current metadata. Returns the target partition, or a string that says which setting
   * is wrong. Returns undefined if the topic name is allowed but the topic does not exist.
   */
  #check({ groupId, topicId, partition }: SharePartitionKey): LetterTarget | string | undefined {
    const { config, metadata, tenants } = this.#options;
    const name = this.getTopicName(groupId);
    if (name === "") return `the group has no ${NAME_SETTING}, or share.version is below ${DEAD_LETTERS_LEVEL}`;
    const { image } = metadata;
    const own = tenants.findNamePrefix(groupId);
    if (tenants.findNamePrefix(name) !== own) return `topic ${name} belongs to a tenant, and the group does not`;
    const source = image.getTopicById(topicId)?.name;
    if (source?.startsWith(own) === false && !tenants.isSharedForReading(tryReadTenantName(groupId), source))
      return "the source of these records is outside the group's tenant, and is not shared with it";
    if (name.startsWith(`${own}__`)) return `the name of topic ${name} begins with __`;
    const prefix = own + config.get(PREFIX_SETTING);
    if (!name.startsWith(prefix)) return `the name of topic ${name} does not begin with ${JSON.stringify(prefix)} (${PREFIX_SETTING})`;
    const topic = image.getTopic(name);
    if (topic === undefined) return undefined;
    if (topic.topicId === topicId) return `topic ${name} is the source of these records`;
    const refusal = findTopicRefusal(topic, "dead-letters");
    if (refusal !== undefined) return `${refusal}; choose another ${NAME_SETTING}`;
    if (!takesLetters(topic)) return `topic ${name} does not have ${CONSENT_SETTING}=true`;
    return { topicId: topic.topicId, partition: partition % topic.partitionCount };
  }
}
