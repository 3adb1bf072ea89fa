/** The settings of a topic that reject, delete or decode a new record. Whoever may write to the topic may know them. */
import type { Config } from "../config.ts";
import { getTopicValue, type TopicSettingName, type TopicValues } from "../topic-settings.ts";
import { getMaxBatchBytes } from "./batch-limit.ts";

export const WRITE_SETTINGS = [
  "cleanup.policy",
  "retention.ms",
  "retention.bytes",
  "max.message.bytes",
  "message.timestamp.type",
  "message.timestamp.before.max.ms",
  "message.timestamp.after.max.ms",
  "confluent.key.schema.validation",
  "confluent.value.schema.validation",
  "weir.schema.check",
  "weir.table",
  "weir.table.value.schema",
] as const satisfies readonly TopicSettingName[];

/** A setting is missing if the server does not tell it. */
export type WriteSettings = { readonly [Name in (typeof WRITE_SETTINGS)[number]]?: TopicValues[Name] | undefined };

export function getWriteSettings(config: Config, configs: ReadonlyMap<string, string>): WriteSettings {
  const values = Object.fromEntries(WRITE_SETTINGS.map((name) => [name, getTopicValue(configs, name, config)]));
  return { ...values, "max.message.bytes": getMaxBatchBytes(config, configs) };
}
