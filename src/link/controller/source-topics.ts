/** Reads the topics of a link's source cluster, with one request for many topics. Each function rejects with a Trouble. */

import { Trouble } from "../../base/trouble.ts";
import { describeConfigs } from "../../client/admin/configs.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import { LATEST, listOffsets } from "../../client/consumer.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { DescribeConfigsResourceResult } from "../../protocol/messages/describe-configs.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { SourceSetting } from "./copied-settings.ts";

export interface SourceTopic {
  readonly name: string;
  /** The topic id is null if the source has no topic ids. */
  readonly topicId: string | null;
  readonly partitions: readonly { readonly partitionIndex: number; readonly leaderId: number }[];
  readonly replicationFactor: number;
  readonly highestEpoch: number;
}

/** The value of DescribeConfigsResponse.ConfigSource for a setting of the topic itself. */
const SET_FOR_TOPIC = 1;

/** Lists the named topics, or all if `names` is null. A topic for which the source returns an error is left out. */
export async function listSourceTopics(source: KafkaClient, names: readonly string[] | null): Promise<Map<string, SourceTopic>> {
  const found = new Map<string, SourceTopic>();
  for (const { name, topicId, errorCode, partitions } of (await source.metadata(names)).topics) {
    if (name === null || errorCode !== ErrorCodes.NONE || partitions.length === 0) continue;
    found.set(name, {
      name,
      topicId: topicId === ZERO_UUID ? null : topicId,
      partitions: partitions.map(({ partitionIndex, leaderId }) => ({ partitionIndex, leaderId })),
      replicationFactor: Math.max(1, partitions[0]!.replicaNodes.length),
      highestEpoch: partitions.reduce((highest, { leaderEpoch }) => Math.max(highest, leaderEpoch), 0),
    });
  }
  return found;
}

export function toSourceSetting({ name, value, configSource }: DescribeConfigsResourceResult): SourceSetting {
  return { name, value, isOwn: configSource === SET_FOR_TOPIC };
}

/** Reads the settings of topics in the source cluster, by topic name. If a topic's settings cannot be read, its entry is the error. */
export async function readSourceSettings(
  source: KafkaClient,
  names: readonly string[],
): Promise<Map<string, readonly SourceSetting[] | Trouble>> {
  const results = await describeConfigs(await source.any(), ConfigResourceType.TOPIC, names);
  const byName = new Map(results.map((result) => [result.resourceName, result]));
  const read = (topic: string): readonly SourceSetting[] | Trouble => {
    const { errorCode = ErrorCodes.UNKNOWN_SERVER_ERROR, configs = [] } = byName.get(topic) ?? {};
    if (errorCode === ErrorCodes.NONE) return configs.map(toSourceSetting);
    const { message } = kafkaTrouble(errorCode, `the source does not show the settings of ${topic}`);
    const remedy = "check that the link's user has DESCRIBE_CONFIGS on the topic";
    return new Trouble({ code: "link-settings-unreadable", message, remedy, retryable: true });
  };
  return new Map(names.map((name) => [name, read(name)]));
}

/** Returns the log end offsets by topic and partition. A partition without a leader is left out. */
export async function readSourceEnds(source: KafkaClient, topics: readonly SourceTopic[]): Promise<Map<string, Map<number, number>>> {
  const ends = new Map(topics.map(({ name }) => [name, new Map<number, number>()]));
  const all = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, leaderId }) => ({ topic: name, partition: partitionIndex, leaderId })),
  );
  for (const [leaderId, led] of Map.groupBy(all, (each) => each.leaderId)) {
    if (leaderId < 0) continue;
    for (const { topic, partition, errorCode, offset } of (await listOffsets(source, leaderId, led, LATEST)).rows) {
      if (errorCode === ErrorCodes.NONE) ends.get(topic)?.set(partition, Number(offset));
    }
  }
  return ends;
}
