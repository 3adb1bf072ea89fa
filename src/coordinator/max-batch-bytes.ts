/**
 * The current `max.message.bytes` of an internal topic. It is looked up for each batch, because it may change, and a cached topic would
 * keep old metadata in memory.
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
