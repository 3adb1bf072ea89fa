/**
 * The rules for topic names, and the names of the topics that the brokers write themselves. `scripts/tidy.ts` fails if another file repeats
 * these definitions. This file imports nothing, because the console's pages use it too.
 */

export const MAX_TOPIC_NAME_LENGTH = 249;

const LEGAL_CHARACTER = "[\\w.-]";
const LEGAL_CHARACTERS = new RegExp(`^${LEGAL_CHARACTER}+$`);

/** The length and the characters of a name, as a part of a regular expression. Unlike `isTopicName`, it matches "." and "..". */
export const TOPIC_NAME_SYNTAX = `${LEGAL_CHARACTER}{1,${MAX_TOPIC_NAME_LENGTH}}`;
export const TOPIC_NAME_RULE = `a topic's name has 1 to ${MAX_TOPIC_NAME_LENGTH} of the characters a-z, A-Z, 0-9, '.', '_' and '-'`;
/**
 * Matches a valid topic pattern of a cluster link. That is a topic name in which `*` stands for any number of characters, and `?` for one.
 */
export const TOPIC_PATTERN = new RegExp(`^[\\w.*?-]{1,${MAX_TOPIC_NAME_LENGTH}}$`);

export const GROUPS_TOPIC = "__consumer_offsets";
export const TRANSACTIONS_TOPIC = "__transaction_state";
export const SHARE_STATE_TOPIC = "__share_group_state";
/** The topics in which the coordinators store their state. These, and no others, are marked as `isInternal`. */
export const INTERNAL_TOPICS: ReadonlySet<string> = new Set([GROUPS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC]);

/** The schema registry's topic. It is not marked as internal, because an external registry may write to it. */
export const SCHEMAS_TOPIC = "_schemas";
/** Kafka's name for its metadata log. Weir has no such topic, and no client may create it. */
export const CLUSTER_METADATA_TOPIC = "__cluster_metadata";

export function isInternalTopicName(name: string): boolean {
  return INTERNAL_TOPICS.has(name);
}

/** Whether the text is not empty, and has only the characters of a topic's name. */
export function hasLegalCharacters(text: string): boolean {
  return LEGAL_CHARACTERS.test(text);
}

export function isTopicName(name: string): boolean {
  return findTopicNameError(name) === undefined;
}

/**
 * Returns why a topic name is invalid, or undefined if it is valid. The messages are those of Kafka's
 * org.apache.kafka.common.internals.Topic.
 */
export function findTopicNameError(name: string): string | undefined {
  if (name === "") return "Topic name is invalid: the empty string is not allowed";
  if (name === "." || name === "..") return `Topic name is invalid: '${name}' is not allowed`;
  if (name.length > MAX_TOPIC_NAME_LENGTH) {
    return `Topic name is invalid: the length of '${name}' is longer than the max allowed length ${MAX_TOPIC_NAME_LENGTH}`;
  }
  if (hasLegalCharacters(name)) return undefined;
  return `Topic name is invalid: '${name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'`;
}

const RESYNC_FORK = /^__(.+)\.before-resync(?:-\d+)?$/;

/** Returns `orders` for `__orders.before-resync`, the fork in which `weir link resync` keeps its former records. */
export function tryReadResyncedName(name: string): string | undefined {
  return name.startsWith("__") ? RESYNC_FORK.exec(name)?.[1] : undefined;
}
