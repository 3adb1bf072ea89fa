/**
 * Looks up the current `max.message.bytes` of an internal topic. Coordinators do that for each batch, because the setting may change, and
 * because holding on to the topic object would keep an old metadata image in memory.
 */
import type { Config } from "../config/config.ts";
import { getMaxBatchBytes } from "../config/topics/batch-limit.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { TopicRulesCache } from "../partition/topic-rules.ts";

export interface MaxBatchBytesSources {
  readonly config: Config;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly topicRules: TopicRulesCache;
}

export function readMaxBatchBytes({ config, metadata, topicRules }: MaxBatchBytesSources, topicName: string): number {
  const topic = metadata.image.getTopic(topicName);
  return topic === undefined ? getMaxBatchBytes(config) : topicRules.get(topic).maxMessageBytes;
}
