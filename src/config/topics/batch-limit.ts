/**
 * Determines the largest record batch that a topic accepts. That is the topic's `max.message.bytes`, capped at what this broker can store
 * (`config/limits.ts`).
 */
import type { Config } from "../config.ts";
import { describeLargestBatch, type SizeLimits } from "../limits.ts";
import { getTopicValue, parseTopicValue } from "../topic-settings.ts";

/**
 * Returns the size of the largest record batch that a topic accepts. `configs` has the topic's own settings. If it is omitted, the broker's
 * `message.max.bytes` applies.
 */
export function getMaxBatchBytes(config: Config, configs: ReadonlyMap<string, string> = new Map()): number {
  return Math.min(getTopicValue(configs, "max.message.bytes", config), config.sizeLimits.largestBatchBytes);
}

/** The warning for a setting that allows larger batches than this broker can store. Such a value is valid, as in Kafka. */
export function findBatchSizeWarning(limits: SizeLimits, name: string, text: string | undefined): string | undefined {
  if (name !== "max.message.bytes" && name !== "message.max.bytes") return undefined;
  const bytes = parseTopicValue("max.message.bytes", text);
  if (bytes === undefined || bytes <= limits.largestBatchBytes) return undefined;
  return `${name}=${bytes} is above ${describeLargestBatch(limits)}`;
}
