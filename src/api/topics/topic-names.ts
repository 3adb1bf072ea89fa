/** Validates topic names, with the messages of Kafka's org.apache.kafka.common.internals.Topic. */
const MAX_NAME_LENGTH = 249;
const LEGAL_NAME = /^[a-zA-Z0-9._-]+$/;
export const CLUSTER_METADATA_TOPIC = "__cluster_metadata";
const INTERNAL_TOPICS: ReadonlySet<string> = new Set(["__consumer_offsets", "__transaction_state", "__share_group_state"]);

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

/** The partitions of coordinators are spread by number, are never relayed, and have records without schemas. */
const NOT_FOR_INTERNAL = [
  "weir.zone",
  "weir.zone.relay",
  "weir.schema.check",
  "confluent.key.schema.validation",
  "confluent.value.schema.validation",
];

export function findInternalSettingError(name: string, configs: ReadonlyMap<string, string>): string | undefined {
  const found = isInternalTopicName(name) ? NOT_FOR_INTERNAL.find((setting) => configs.has(setting)) : undefined;
  return found && `${found} cannot be set for the internal topic ${name}.`;
}
