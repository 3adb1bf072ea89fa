/**
 * Finds the topic, partition and offset that a dead letter came from. It reads the headers that frameworks such as Kafka Connect and Spring
 * add. The source topic can also be guessed from the name of the dead-letter topic.
 */

import { decodePlain } from "../../../client/records/plain-decoders.ts";
import { isTopicName } from "../../../config/topics/topic-names.ts";
import type { TopicRecord } from "../../api/records/record-schemas.ts";
import { toBytes, toText } from "./record-text.ts";

/**
 * The frameworks that write dead letters. The names of their origin headers are `origin` followed by "topic", "partition" or "offset".
 * `others` are the prefixes of their other error headers.
 */
const WRITERS = [
  { name: "Kafka Connect", origin: "__connect.errors.", others: [] },
  { name: "Kafka Streams", origin: "__streams.errors.", others: [] },
  { name: "Spring Kafka", origin: "kafka_original-", others: ["kafka_exception-", "kafka_key-exception-", "retry_topic-"] },
  { name: "Spring Kafka", origin: "kafka_dlt-original-", others: ["kafka_dlt-"] },
  { name: "Spring Cloud Stream", origin: "x-original-", others: ["x-exception-"] },
  { name: "a share group", origin: "__dlq.errors.", others: [] },
] as const;
const ERROR_PREFIXES = WRITERS.flatMap(({ origin, others }) => [origin, ...others]);

const DEAD_LETTER_TOPIC = /^(.+?)[._-](?:dlt|dlq|dead[._-]?letters?(?:[._-]queue)?)$|^(?:dlt|dlq)[._-](.+)$/i;

export interface Origin {
  readonly writer: (typeof WRITERS)[number]["name"];
  readonly topic: string;
  readonly partition: string | undefined;
  readonly offset: string | undefined;
}

/** Matches the name by which a tenant's clients refer to a shared topic, such as `__tenant.shop.orders`. */
const SHARED_TOPIC = /^__tenant\.(.+)$/;

export const isErrorHeader = (name: string): boolean => ERROR_PREFIXES.some((prefix) => name.startsWith(prefix));

/**
 * Reads a dead letter's original topic, partition and offset from its headers. A record that has failed repeatedly has these headers
 * several times, and the first ones name the original. If the dead letter belongs to a tenant, `prefix` is that tenant's topic prefix. It
 * is added to the topic name, because the tenant's applications write names without it.
 */
export function tryReadOrigin(headers: TopicRecord["headers"], prefix = ""): Origin | undefined {
  for (const { key, value } of headers) {
    const writer = WRITERS.find(({ origin }) => key === `${origin}topic`);
    if (writer === undefined || value === null || !isTopicName(toText(value))) continue;
    const readNumber = (name: string) => {
      const bytes = headers.find((header) => header.key === writer.origin + name)?.value;
      // Spring writes the partition and offset headers as binary integers, and the other frameworks write them as decimal text.
      // `decodePlain` reads both.
      const { decoder, text } = bytes ? decodePlain(toBytes(bytes)) : {};
      return decoder !== "hex" && /^\d{1,19}$/.test(text ?? "") ? text : undefined;
    };
    return {
      writer: writer.name,
      topic: (prefix && SHARED_TOPIC.exec(toText(value))?.[1]) || prefix + toText(value),
      partition: readNumber("partition"),
      offset: readNumber("offset"),
    };
  }
  return undefined;
}

export function tryGuessOriginalTopic(topic: string, prefix = ""): string | undefined {
  const [, before, after] = DEAD_LETTER_TOPIC.exec(topic.slice(prefix.length)) ?? [];
  const guess = [before, after].find((name) => name !== undefined && isTopicName(name));
  return guess && prefix + guess;
}
