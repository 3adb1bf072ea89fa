/** Validates topic names, with the messages of Kafka's org.apache.kafka.common.internals.Topic. */
import { TOPIC_SETTINGS } from "../../config/topic-settings.ts";
import { INTERNAL_TOPICS } from "../../metadata/topics/internal-topics.ts";

const MAX_NAME_LENGTH = 249;
const LEGAL_NAME = /^[a-zA-Z0-9._-]+$/;
export const CLUSTER_METADATA_TOPIC = "__cluster_metadata";

/** What is wrong with the name, or undefined. */
export function findTopicNameError(name: string): string | undefined {
  if (name === "") return "Topic name is invalid: the empty string is not allowed";
  if (name === "." || name === "..") return `Topic name is invalid: '${name}' is not allowed`;
  if (name.length > MAX_NAME_LENGTH) {
    return `Topic name is invalid: the length of '${name}' is longer than the max allowed length ${MAX_NAME_LENGTH}`;
  }
  if (LEGAL_NAME.test(name)) return undefined;
  return `Topic name is invalid: '${name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'`;
}

export function isInternalTopicName(name: string): boolean {
  return INTERNAL_TOPICS.has(name);
}

/** Names given more than once. */
export function findRepeated(names: Iterable<string>): Set<string> {
  const seen = new Set<string>();
  const repeated = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) repeated.add(name);
    seen.add(name);
  }
  return repeated;
}

export function findInternalSettingError(name: string, configs: ReadonlyMap<string, string>): string | undefined {
  if (!isInternalTopicName(name)) return undefined;
  const found = TOPIC_SETTINGS.find((setting) => !setting.isForInternalTopics && configs.has(setting.name));
  return found && `${found.name} cannot be set for the internal topic ${name}.`;
}
