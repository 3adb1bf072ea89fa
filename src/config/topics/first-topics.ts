/**
 * Parses `create.topics`, in the syntax that other Kafka images use for KAFKA_CREATE_TOPICS: `orders:6:1,prices:1:1:compact`. An invalid
 * entry does not stop the broker from starting, because a compose file may have contained it for years without any effect.
 */

export interface FirstTopic {
  readonly name: string;
  /** The value -1 stands for the broker's default. */
  readonly partitionCount: number;
  /** The value -1 stands for the broker's default. */
  readonly replicationFactor: number;
  readonly configs: readonly { readonly name: string; readonly value: string }[];
}

export interface FirstTopics {
  readonly topics: readonly FirstTopic[];
  /** An error message for each invalid entry of the setting `create.topics`. */
  readonly mistakes: readonly string[];
}

const ENTRY = /^([^:\s]+)(?::(\d{0,9}|-1)(?::(\d{0,4}|-1)(?::([a-z,]*))?)?)?((?:\s+--config[= ][^\s=]+=\S*)*)$/;
/** Matches the ways in which compose files write a line break as the value of `create.topics.separator`, such as `$$'\n'`. */
const SHELL_NEWLINE = /^\$+'\\n'$|^\\n$/;

/**
 * Parses the value of `create.topics`. An entry ends at a comma, a line break or any character of `separator`. If `separator` is blank, an
 * entry also ends at a space.
 */
export function parseFirstTopics(text: string, separator: string): FirstTopics {
  const topics = new Map<string, FirstTopic>();
  const mistakes: string[] = [];
  for (const entry of splitEntries(text, separator)) {
    const [, name, partitions, replicas, policy, options = ""] = ENTRY.exec(entry) ?? [];
    if (name === undefined) {
      mistakes.push(`${JSON.stringify(entry)} is not NAME:PARTITIONS:REPLICAS[:CLEANUP-POLICY]`);
      continue;
    }
    const configs = [...options.matchAll(/--config[= ]([^\s=]+)=(\S*)/g)].map(([, key = "", value = ""]) => ({ name: key, value }));
    if (policy) configs.unshift({ name: "cleanup.policy", value: policy });
    const topic = { name, partitionCount: Number(partitions || -1), replicationFactor: Number(replicas || -1), configs };
    const first = topics.getOrInsert(name, topic);
    if (JSON.stringify(first) !== JSON.stringify(topic)) mistakes.push(`topic ${name} is listed twice, with different values`);
  }
  return { topics: [...topics.values()], mistakes };
}

function splitEntries(text: string, separator: string): readonly string[] {
  const others = SHELL_NEWLINE.test(separator) ? [] : [...(separator || " \t")].filter((character) => character !== ",");
  // Split at the separator characters, and then at line breaks and commas. The comma in `prices:1:1:compact,delete` is part of the cleanup
  // policy, and does not end the entry.
  const lines = others.reduce((rest, character) => rest.replaceAll(character, "\n"), text);
  const entries = lines.split(/\n|(?<![:=](?:compact|delete)),|,(?!(?:compact|delete)(?:[,\s]|$))/);
  return entries.map((entry) => entry.trim()).filter((entry) => entry !== "");
}
