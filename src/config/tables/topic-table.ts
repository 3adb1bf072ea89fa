/** Reads the `weir.table*` settings, which keep a topic as an Iceberg table, and checks them in combination. */

import { MAX_TABLE_NAME_LENGTH, TABLE_NAME, type TableMode, type TopicTable } from "../table-config.ts";
import { getTopicValue } from "../topic-settings.ts";
import { RECORD_PARTS } from "../topics/record-parts.ts";

export const TABLE_SETTING = "weir.table";
export const TABLE_NAME_SETTING = "weir.table.name";
const INTERVAL_SETTING = "weir.table.interval.ms";
const HISTORY_SETTING = "weir.table.history.ms";
export const TABLE_RETENTION_SETTING = "weir.table.retention.ms";

type Part = (typeof RECORD_PARTS)[number];
export const toSchemaSetting = (part: Part) => `${TABLE_SETTING}.${part}.schema` as const;
export const toMessageSetting = (part: Part) => `${TABLE_SETTING}.${part}.message` as const;

export interface ConfiguredTopic {
  readonly name: string;
  readonly configs: ReadonlyMap<string, string>;
}

/** Returns whether a topic config is `weir.table` or begins with `weir.table.`, even if no such setting exists. */
export function isTableSetting(name: string): boolean {
  return name === TABLE_SETTING || name.startsWith(`${TABLE_SETTING}.`);
}

/** Returns the topic's `weir.table`, or undefined if it is "off", so that the topic is not kept as an Iceberg table. */
export function readTableMode(configs: ConfiguredTopic["configs"]): TableMode | undefined {
  const mode = getTopicValue(configs, TABLE_SETTING);
  return mode === "off" ? undefined : mode;
}

/**
 * Returns the name of the topic's Iceberg table: `weir.table.name`, or one derived from the topic's name. It does so even with
 * `weir.table=off`.
 */
export function readTableName({ name, configs }: ConfiguredTopic): string {
  return getTopicValue(configs, TABLE_NAME_SETTING) || name.toLowerCase().replace(/[.-]/g, "_");
}

/** Reads the settings of the topic's Iceberg table. Returns undefined if the topic has `weir.table=off`. */
export function readTopicTable(topic: ConfiguredTopic): TopicTable | undefined {
  const mode = readTableMode(topic.configs);
  if (mode === undefined) return undefined;
  return {
    mode,
    name: readTableName(topic),
    intervalMs: getTopicValue(topic.configs, INTERVAL_SETTING),
    historyMs: Math.min(getTopicValue(topic.configs, HISTORY_SETTING), Number.MAX_SAFE_INTEGER),
    ...(topic.configs.has(HISTORY_SETTING) && { isHistorySet: true }),
    retentionMs: Math.min(getTopicValue(topic.configs, TABLE_RETENTION_SETTING), Number.MAX_SAFE_INTEGER),
  };
}

/** Reads the schema for keys or values without a schema id. `schema` is SUBJECT or SUBJECT:VERSION. Returns undefined if none is chosen. */
export function readSchemaChoice(
  configs: ConfiguredTopic["configs"],
  part: Part,
): { schema: string; message: string | undefined } | undefined {
  const schema = getTopicValue(configs, toSchemaSetting(part));
  return schema ? { schema, message: getTopicValue(configs, toMessageSetting(part)) || undefined } : undefined;
}

/** Returns an error message if a topic's `weir.table*` settings conflict with each other. Each value must already be valid by itself. */
export function findTopicTableError(topic: ConfiguredTopic): string | undefined {
  const table = readTopicTable(topic);
  if (table === undefined) return undefined;
  const lone = RECORD_PARTS.find((part) => getTopicValue(topic.configs, toMessageSetting(part)) && !readSchemaChoice(topic.configs, part));
  if (lone !== undefined) return `${toMessageSetting(lone)} needs a subject. Set ${toSchemaSetting(lone)} too.`;
  if (!TABLE_NAME.test(table.name)) {
    return `The topic's name is too long for a table. Set ${TABLE_NAME_SETTING} to at most ${MAX_TABLE_NAME_LENGTH} characters.`;
  }
  if (table.mode === "append" || table.retentionMs === -1) return undefined;
  return `${TABLE_RETENTION_SETTING} works only with ${TABLE_SETTING}=append. With ${table.mode}, a row stays until its key is deleted. Remove the setting.`;
}
