/**
 * Validates and reads the settings of a topic. `topics/kafka-topic-settings.ts` and `topics/weir-topic-settings.ts` declare them.
 *
 * A value is stored as the client wrote it, such as " TRUE " or "0.5d". The getters use the parser of the validation, so they understand
 * every value that was accepted. They parse on each call. Produce and Fetch read `partition/topic-rules.ts`, which keeps the results.
 */
import { findValueError, listOf, oneOf, type ParsedSetting, parseSetting, type SettingCheck } from "./checks/setting-checks.ts";
import type { Config } from "./config.ts";
import type { SettingName } from "./settings.ts";
import type { TopicSetting, TopicSynonym } from "./topic-setting.ts";
import { KAFKA_TOPIC_SETTINGS } from "./topics/kafka-topic-settings.ts";
import { RECORD_PARTS } from "./topics/record-parts.ts";
import { isInternalTopicName } from "./topics/topic-names.ts";
import { CONFLUENT_TOPIC_SETTINGS, WEIR_TOPIC_SETTINGS } from "./topics/weir-topic-settings.ts";

export const RESTORE_SETTING = "weir.restore";
const TABLE_PREFIX = "weir.table";

const DECLARED = [...KAFKA_TOPIC_SETTINGS, ...WEIR_TOPIC_SETTINGS, ...CONFLUENT_TOPIC_SETTINGS];
type Declared = (typeof DECLARED)[number];

export const TOPIC_SETTINGS: readonly TopicSetting[] = DECLARED;

export type TopicSettingName = Declared["name"];
type NameWithoutSynonyms = Extract<Declared, { synonyms: readonly [] }>["name"];

type Word<Setting> = Setting extends { values: readonly (infer Value)[] } ? Value : string;
type Unset<Setting> = Setting extends { defaultValue: "" } ? undefined : never;
type ValueOf<Setting extends Declared> = {
  boolean: boolean | Unset<Setting>;
  int: number | Unset<Setting>;
  long: number | Unset<Setting>;
  double: number | Unset<Setting>;
  string: Word<Setting>;
  list: readonly Word<Setting>[];
}[Setting["type"]];

/** For each name, the type that the getters return. A long beyond 2^53 is rounded. */
export type TopicValues = { [Setting in Declared as Setting["name"]]: ValueOf<Setting> };

type Configs = ReadonlyMap<string, string>;

const BY_NAME: ReadonlyMap<string, TopicSetting> = new Map(TOPIC_SETTINGS.map((setting) => [setting.name, setting]));
const DEFAULTS = new Map(BY_NAME.values().map((setting) => [setting, parseValue(setting, setting.defaultValue)]));

export function getTopicSetting(name: string): TopicSetting | undefined {
  return BY_NAME.get(name);
}

/** Returns a topic's stored settings without those that no longer exist, which a new topic would reject. */
export function listKnownSettings(configs: Configs): [name: string, value: string][] {
  return [...configs].filter(([name]) => BY_NAME.has(name));
}

export function getSynonymName(synonym: TopicSynonym): SettingName {
  return typeof synonym === "string" ? synonym : synonym.name;
}

/**
 * Converts the value of a broker setting to the unit of the topic setting whose default it gives. For example, `log.retention.hours=1`
 * gives "3600000" for `retention.ms`. A negative value gives "-1", for no limit, as in KafkaConfig.logRetentionTimeMillis.
 */
export function convertSynonymValue(synonym: TopicSynonym, value: string): string {
  if (typeof synonym === "string") return value;
  const amount = Number(value);
  if (amount < 0) return "-1";
  return synonym.unit === "ms" ? value : String(amount * (synonym.unit === "hours" ? 3_600_000 : 60_000));
}

/**
 * Returns a topic setting's default on this broker. It is the first of the corresponding broker settings (synonyms) that is set, or else
 * Kafka's default.
 */
export function getBrokerDefault(config: Config, setting: TopicSetting): string {
  return findBrokerValue(config, setting) ?? setting.defaultValue;
}

function findBrokerValue(config: Config, setting: TopicSetting): string | undefined {
  for (const synonym of setting.synonyms) {
    const name = getSynonymName(synonym);
    if (config.isSet(name)) return convertSynonymValue(synonym, config.get(name));
  }
  return undefined;
}

/**
 * Returns a topic setting's effective value as text, for reporting or storing it. Code that acts on a setting uses `getTopicValue` instead.
 * `name` must be a topic setting.
 */
export function getEffectiveTopicSetting(config: Config, configs: Configs, name: string): string {
  const explicit = configs.get(name);
  if (explicit !== undefined) return explicit.trim();
  const setting = BY_NAME.get(name);
  if (setting === undefined) throw new Error(`not a topic setting: ${name}`);
  return getBrokerDefault(config, setting);
}

/** The value in force for a topic with these explicit settings. A setting that has a broker default also needs the broker's `config`. */
export function getTopicValue<Name extends NameWithoutSynonyms>(configs: Configs, name: Name): TopicValues[Name];
export function getTopicValue<Name extends TopicSettingName>(configs: Configs, name: Name, config: Config): TopicValues[Name];
export function getTopicValue(configs: Configs, name: TopicSettingName, config?: Config): ParsedSetting | undefined {
  const setting = BY_NAME.get(name)!;
  const text = configs.get(name) ?? (config && findBrokerValue(config, setting));
  if (text === undefined) return DEFAULTS.get(setting);
  // If the stored text cannot be parsed, use the default. For a numeric setting use `Number(text)` instead, because falling back to the
  // default retention could delete records.
  return parseValue(setting, text) ?? (typeof DEFAULTS.get(setting) === "number" ? Number(text) : DEFAULTS.get(setting));
}

/** Parses one value, and applies no default. The result is undefined if the text is absent, or is not of the setting's type. */
export function parseTopicValue<Name extends TopicSettingName>(name: Name, text: string | null | undefined): TopicValues[Name] | undefined;
export function parseTopicValue(name: TopicSettingName, text: string | null | undefined): ParsedSetting | undefined {
  return text === undefined || text === null ? undefined : parseValue(BY_NAME.get(name)!, text);
}

/**
 * Finds a topic setting in the entries of a DescribeConfigs response, and parses its value. Returns undefined if it is absent or invalid.
 */
export function findDescribedValue<Name extends TopicSettingName>(
  described: readonly { readonly name: string; readonly value: string | null }[] | undefined,
  name: Name,
): TopicValues[Name] | undefined {
  return parseTopicValue(name, described?.find((each) => each.name === name)?.value);
}

function parseValue({ type, values, normalise }: TopicSetting, text: string): ParsedSetting | undefined {
  const parsed = parseSetting(type, text);
  if (!parsed.ok) return undefined;
  if (typeof parsed.value === "bigint") return Number(parsed.value);
  if (typeof parsed.value !== "string") return parsed.value;
  const word = normalise?.(parsed.value) ?? parsed.value;
  return values === undefined || values.includes(word) ? word : undefined;
}

function toCheck({ type, values, normalise, complaint, check }: TopicSetting): SettingCheck {
  return (parsed, name) => {
    const value = normalise?.(String(parsed)) ?? parsed;
    const unlisted = values && (type === "list" ? listOf : oneOf)(values)(value, name);
    return unlisted === undefined ? check?.(value, name) : (complaint ?? unlisted);
  };
}

/** Validates the configs that are set explicitly on a topic. Returns Kafka's error message, or undefined if they are valid. */
export function findTopicConfigError(config: Config, configs: Configs): string | undefined {
  for (const name of configs.keys()) {
    if (BY_NAME.has(name)) continue;
    if (!name.toLowerCase().startsWith(TABLE_PREFIX)) return `Unknown topic config name: ${name}`;
    const ofTables = [...BY_NAME.keys()].filter((known) => known.startsWith(TABLE_PREFIX));
    return `Unknown topic config name: ${name}. The settings of a table are ${ofTables.join(", ")}.`;
  }
  for (const [name, text] of configs) {
    const setting = BY_NAME.get(name);
    if (setting === undefined) continue;
    const error = findValueError(setting.type, name, text, toCheck(setting));
    if (error !== undefined) return error;
  }
  // The compaction lags are compared as bigints, because two different longs can round to the same JavaScript number.
  const minLag = BigInt(getEffectiveTopicSetting(config, configs, "min.compaction.lag.ms"));
  const maxLag = BigInt(getEffectiveTopicSetting(config, configs, "max.compaction.lag.ms"));
  if (minLag > maxLag) return `conflict topic config setting min.compaction.lag.ms (${minLag}) > max.compaction.lag.ms (${maxLag})`;
  const validation = RECORD_PARTS.map((part) => `confluent.${part}.schema.validation` as const).find((name) =>
    getTopicValue(configs, name),
  );
  if (validation !== undefined && getTopicValue(configs, "errors.deadletterqueue.group.enable")) {
    return `${validation} and errors.deadletterqueue.group.enable cannot both be true, because dead letters are not validated.`;
  }
  return undefined;
}

export function findInternalSettingError(name: string, configs: Configs): string | undefined {
  if (!isInternalTopicName(name)) return undefined;
  const found = TOPIC_SETTINGS.find((setting) => !setting.isForInternalTopics && configs.has(setting.name));
  return found && `${found.name} cannot be set for the internal topic ${name}.`;
}
