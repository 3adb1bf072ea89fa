/** Declares, checks and reads the `weir.table*` settings, which keep a topic as an Iceberg table. */
import { atLeast, between } from "../checks/setting-checks.ts";
import type { TopicSetting } from "../topic-setting.ts";
import { TABLE_MODES, type TableMode, type TopicTable } from "./table-config.ts";

export const TABLE_SETTING = "weir.table";
export const TABLE_NAME_SETTING = "weir.table.name";
const INTERVAL_SETTING = "weir.table.interval.ms";
const HISTORY_SETTING = "weir.table.history.ms";
export const TABLE_RETENTION_SETTING = "weir.table.retention.ms";

type Part = "key" | "value";
export const TABLE_PARTS: readonly Part[] = ["key", "value"];
export const toSchemaSetting = (part: Part): string => `${TABLE_SETTING}.${part}.schema`;
export const toMessageSetting = (part: Part): string => `${TABLE_SETTING}.${part}.message`;

const DEFAULT_INTERVAL_MS = 60_000;
const DEFAULT_HISTORY_MS = 6 * 3_600_000;
/** A table's folder has the name and a UUID, and a file system takes 255 bytes. */
const MAX_NAME_LENGTH = 200;
const NAME = new RegExp(`^[a-z0-9_]{1,${MAX_NAME_LENGTH}}$`);

export interface ConfiguredTopic {
  readonly name: string;
  readonly configs: ReadonlyMap<string, string>;
}

const OWN = { isInternal: true, synonyms: [] } as const;

export const TOPIC_TABLE_SETTINGS: readonly TopicSetting[] = [
  {
    ...OWN,
    name: TABLE_SETTING,
    type: "string",
    defaultValue: "off",
    check: (value) =>
      [...TABLE_MODES, "off"].includes(String(value).toLowerCase())
        ? undefined
        : "String must be one of: append (a row for each record), upsert (a row for each key), debezium, off",
    doc: "Keeps the topic as an Iceberg table. append: a row for each record. upsert: a row for each key. debezium: as upsert, with the rows in Debezium's change events. off: an existing table stays as it is.",
  },
  {
    ...OWN,
    name: TABLE_NAME_SETTING,
    type: "string",
    defaultValue: "",
    check: (value) =>
      value === "" || NAME.test(String(value).toLowerCase())
        ? undefined
        : `A table's name has at most ${MAX_NAME_LENGTH} letters, digits and underscores. The broker's table.namespace sets the namespace`,
    doc: "The name of the table. Empty: the topic's name in lower case, with _ for . and -.",
  },
  {
    ...OWN,
    name: INTERVAL_SETTING,
    type: "long",
    defaultValue: String(DEFAULT_INTERVAL_MS),
    check: between(1_000, 86_400_000),
    doc: "Time between two commits to the table.",
  },
  {
    ...OWN,
    name: HISTORY_SETTING,
    type: "long",
    defaultValue: String(DEFAULT_HISTORY_MS),
    check: atLeast(0),
    doc: "How long a replaced snapshot of the table stays. At most 1,000 stay. With table.catalog.maintains, at most 10,000 stay, and the default leaves the time to the catalog.",
  },
  {
    ...OWN,
    name: TABLE_RETENTION_SETTING,
    type: "long",
    defaultValue: "-1",
    check: (value) => (value === -1n || Number(value) > 0 ? undefined : "Value must be at least 1, or -1 for no limit"),
    doc: "Removes the files of an append table whose newest row is older. -1: no limit.",
  },
  ...TABLE_PARTS.flatMap((part): TopicSetting[] => [
    {
      ...OWN,
      name: toSchemaSetting(part),
      type: "string",
      defaultValue: "",
      doc: `SUBJECT or SUBJECT:VERSION. The table decodes ${part}s without a schema id by it.`,
    },
    {
      ...OWN,
      name: toMessageSetting(part),
      type: "string",
      defaultValue: "",
      doc: `The Protobuf message of those ${part}s. It is needed if the schema has several.`,
    },
  ]),
];

/** Also true for a key with that prefix that is no setting. */
export function isTableSetting(name: string): boolean {
  return name === TABLE_SETTING || name.startsWith(`${TABLE_SETTING}.`);
}

const readWord = (configs: ConfiguredTopic["configs"], name: string): string | undefined => configs.get(name)?.trim().toLowerCase();

/** Undefined: the table is off. */
export function readTableMode(configs: ConfiguredTopic["configs"]): TableMode | undefined {
  const word = readWord(configs, TABLE_SETTING);
  return word === undefined ? undefined : TABLE_MODES.find((mode) => mode === word);
}

/** The name that the settings ask for, also while the table is off. */
export function readTableName({ name, configs }: ConfiguredTopic): string {
  return readWord(configs, TABLE_NAME_SETTING) || name.toLowerCase().replace(/[.-]/g, "_");
}

/** Undefined: the table is off. */
export function readTopicTable(topic: ConfiguredTopic): TopicTable | undefined {
  const mode = readTableMode(topic.configs);
  if (mode === undefined) return undefined;
  const readMs = (name: string, fallback: number): number => Math.min(Number(topic.configs.get(name) ?? fallback), Number.MAX_SAFE_INTEGER);
  return {
    mode,
    name: readTableName(topic),
    intervalMs: readMs(INTERVAL_SETTING, DEFAULT_INTERVAL_MS),
    historyMs: readMs(HISTORY_SETTING, DEFAULT_HISTORY_MS),
    ...(topic.configs.has(HISTORY_SETTING) && { isHistorySet: true }),
    retentionMs: readMs(TABLE_RETENTION_SETTING, -1),
  };
}

/** For keys or values without a schema id. `schema` is SUBJECT or SUBJECT:VERSION. Undefined: none is chosen. */
export function readSchemaChoice(
  configs: ConfiguredTopic["configs"],
  part: Part,
): { schema: string; message: string | undefined } | undefined {
  const schema = configs.get(toSchemaSetting(part))?.trim();
  return schema ? { schema, message: configs.get(toMessageSetting(part))?.trim() || undefined } : undefined;
}

/** What is wrong with values that are right one by one. */
export function findTopicTableError(topic: ConfiguredTopic): string | undefined {
  const table = readTopicTable(topic);
  if (table === undefined) return undefined;
  const lone = TABLE_PARTS.find((part) => readWord(topic.configs, toMessageSetting(part)) && !readSchemaChoice(topic.configs, part));
  if (lone !== undefined) return `${toMessageSetting(lone)} needs a subject. Set ${toSchemaSetting(lone)} too.`;
  if (!NAME.test(table.name)) {
    return `The topic's name is too long for a table. Set ${TABLE_NAME_SETTING} to at most ${MAX_NAME_LENGTH} characters.`;
  }
  if (table.mode === "append" || table.retentionMs === -1) return undefined;
  return `${TABLE_RETENTION_SETTING} works only with ${TABLE_SETTING}=append. With ${table.mode}, a row stays until its key is deleted. Remove the setting.`;
}

/** The remedy for a key that begins like these settings. */
export function describeTableSettings(): string {
  return `The settings of a table are ${TOPIC_TABLE_SETTINGS.map(({ name }) => name).join(", ")}.`;
}
