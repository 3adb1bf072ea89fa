/** Reads the numeric settings of the bench's topic. They are as the user typed them, so they may have a unit, such as "2MB". */
import { toKafkaValue } from "../client/admin/setting-values.ts";
import { parseTopicValue } from "../config/topic-settings.ts";
import type { BenchLoad } from "./bench-options.ts";
import type { RetentionSettings } from "./bench-result.ts";

/**
 * Returns the numeric value of a setting of the benchmark's topic. Returns undefined if the setting is not given, or has a value that the
 * broker will reject. Throws the error "invalid-config" for a wrong unit.
 */
export function findTopicNumber(
  { topicConfigs }: Pick<BenchLoad, "topicConfigs">,
  name: "max.message.bytes" | "retention.ms" | "retention.bytes",
): number | undefined {
  const text = new Map(topicConfigs).get(name);
  return text === undefined ? undefined : parseTopicValue(name, toKafkaValue(name, text));
}

export function findAskedRetention(load: Pick<BenchLoad, "topicConfigs">): RetentionSettings {
  return {
    retentionMs: findTopicNumber(load, "retention.ms") ?? -1,
    retentionBytes: findTopicNumber(load, "retention.bytes") ?? -1,
    isDeleted: new Map(load.topicConfigs).get("cleanup.policy")?.includes("delete") ?? true,
    isCompacted: false,
  };
}
