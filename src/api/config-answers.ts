/** Effective configs as CreateTopics and DescribeConfigs return them: value, source and synonyms (Kafka's ConfigHelper). */
import { hasCredentials } from "../base/hide-secrets.ts";
import { getListenerSetting } from "../config/accept-limits.ts";
import { rewriteSetting } from "../config/checks/setting-checks.ts";
import { getEffectiveGroupSetting, groupSettings, isFixedAtStart, isRunTimeOnly, valueType } from "../config/checks/setting-errors.ts";
import { CLIENT_METRICS_SETTINGS, type ClientMetricsSetting } from "../config/client-metrics-settings.ts";
import type { Config } from "../config/config.ts";
import type { GroupSetting, Setting } from "../config/setting.ts";
import { SETTINGS } from "../config/settings.ts";
import type { TopicSetting } from "../config/topic-setting.ts";
import { getEffectiveTopicSetting, getSynonymName, TOPIC_SETTINGS } from "../config/topic-settings.ts";

/** The values of the `configSource` field in a DescribeConfigs response, which says where a config's value comes from. */
export const ConfigSource = {
  DYNAMIC_TOPIC: 1,
  DYNAMIC_BROKER: 2,
  DYNAMIC_DEFAULT_BROKER: 3,
  STATIC_BROKER: 4,
  DEFAULT: 5,
  DYNAMIC_BROKER_LOGGER: 6,
  CLIENT_METRICS: 7,
  GROUP: 8,
} as const;

/** The values of DescribeConfigsResponse.ConfigType. "size" is Weir's own type for bytes with a unit, and is reported as a string. */
export const CONFIG_TYPES = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
  size: 2,
} as const;

/**
 * As in Kafka, both of these configs show the effective node id, no matter which of them was set. They also show it if the cluster has
 * assigned the id.
 */
const NODE_ID_SETTINGS: ReadonlySet<string> = new Set(["node.id", "broker.id"]);

export interface SynonymFields {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
}

export interface ConfigFields {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
  readonly synonyms: readonly SynonymFields[];
  readonly type: number;
  readonly isReadOnly: boolean;
  readonly isSensitive: boolean;
  readonly doc: string | null;
}

function listTopicSettings(configs: ReadonlyMap<string, string>): readonly TopicSetting[] {
  return TOPIC_SETTINGS.filter(({ name, isInternal }) => isInternal !== true || configs.has(name));
}

/** The DescribeConfigs entry of every topic config, sorted by name, for a topic that does not override the config. */
export type TopicDefaults = readonly { readonly setting: TopicSetting; readonly fields: ConfigFields }[];

export function describeTopicDefaults(config: Config): TopicDefaults {
  return TOPIC_SETTINGS.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((setting) => {
    const value = rewriteSetting(setting.type, getEffectiveTopicSetting(config, new Map(), setting.name));
    return { setting, fields: describeOpen(setting, value, describeBrokerSynonyms(config, setting.synonyms.map(getSynonymName))) };
  });
}

/** Describes a topic's configs for DescribeConfigs, sorted by name. An internal config is included only if the topic sets it. */
export function describeTopicConfigs(defaults: TopicDefaults, configs: ReadonlyMap<string, string>): ConfigFields[] {
  const described: ConfigFields[] = [];
  for (const { setting, fields } of defaults) {
    const { name, type, isInternal } = setting;
    const explicit = configs.get(name);
    if (explicit !== undefined) {
      // Kafka returns internal configs exactly as they were set.
      const value = isInternal ? explicit : rewriteSetting(type, explicit);
      described.push(describeOpen(setting, value, [{ name, value, source: ConfigSource.DYNAMIC_TOPIC }, ...fields.synonyms]));
    } else if (isInternal !== true) described.push(fields);
  }
  return described;
}

/**
 * Describes a topic's configs for a CreateTopics response, which Kafka builds differently from DescribeConfigs (KafkaConfigSchema). A
 * topic's own values are returned exactly as they were set. An inherited value can come from several broker configs. Its reported source is
 * the one with the highest precedence that sets any of them.
 */
export function describeCreatedConfigs(
  config: Config,
  configs: ReadonlyMap<string, string>,
): Pick<ConfigFields, "name" | "value" | "source">[] {
  const described = listTopicSettings(configs).map(({ name, synonyms }) => {
    const explicit = configs.get(name);
    if (explicit !== undefined) return { name, value: explicit, source: ConfigSource.DYNAMIC_TOPIC };
    const value = getEffectiveTopicSetting(config, configs, name);
    return { name, value, source: findBrokerSource(config, synonyms.map(getSynonymName)) };
  });
  return described.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function findBrokerSource(config: Config, names: readonly string[]): number {
  if (names.some((name) => config.getDynamic(name).own !== undefined)) return ConfigSource.DYNAMIC_BROKER;
  if (names.some((name) => config.getDynamic(name).forAll !== undefined)) return ConfigSource.DYNAMIC_DEFAULT_BROKER;
  return names.some((name) => (config.getStatic(name) ?? null) !== null) ? ConfigSource.STATIC_BROKER : ConfigSource.DEFAULT;
}

/** Describes a config that is neither sensitive nor read-only. */
function describeOpen(
  { name, type, doc }: TopicSetting | GroupSetting | ClientMetricsSetting,
  value: string,
  synonyms: readonly SynonymFields[],
): ConfigFields {
  const source = synonyms[0]?.source ?? ConfigSource.DEFAULT;
  return { name, value, source, synonyms, type: CONFIG_TYPES[type], isReadOnly: false, isSensitive: false, doc };
}

/**
 * Lists the synonyms of a config, which are the values of the broker configs in `names`. They are ordered by source: per-broker dynamic,
 * cluster-wide dynamic, static and default. Within a source they have the order of `names`.
 * As in Kafka, the list begins at the first value of `names[0]`. If that config has no value, the list is empty.
 */
function describeBrokerSynonyms(config: Config, names: readonly string[]): SynonymFields[] {
  const synonyms: SynonymFields[] = [];
  const add = (source: number, read: (name: string) => string | null | undefined): void => {
    for (const name of names) {
      const value = read(name) ?? null;
      if (value !== null) synonyms.push({ name, value, source });
    }
  };
  add(ConfigSource.DYNAMIC_BROKER, (name) => config.getDynamic(name).own);
  add(ConfigSource.DYNAMIC_DEFAULT_BROKER, (name) => config.getDynamic(name).forAll);
  add(ConfigSource.STATIC_BROKER, (name) => (NODE_ID_SETTINGS.has(name) ? String(config.nodeId) : config.getStatic(name)));
  add(ConfigSource.DEFAULT, (name) => SETTINGS.get(name)?.default);
  const first = synonyms.findIndex((synonym) => synonym.name === names[0]);
  return first < 0 ? [] : synonyms.slice(first);
}

/** Groups of configs that set the same value, in Kafka's order (DynamicBrokerConfig.brokerConfigSynonyms). */
const BROKER_SYNONYMS: readonly (readonly string[])[] = [
  ["log.roll.ms", "log.roll.hours"],
  ["log.roll.jitter.ms", "log.roll.jitter.hours"],
  ["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
  ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
];

function listSynonyms(name: string): readonly string[] {
  const found = BROKER_SYNONYMS.find((names) => names.includes(name));
  return found === undefined ? [name] : [name, ...found.filter((other) => found.indexOf(other) > found.indexOf(name))];
}

/**
 * Describes this broker's configs, sorted by name. Internal configs are included only if they are set. `dynamic` holds the broker's dynamic
 * configs. They are all included, even those whose names this release does not know.
 */
export function describeBrokerConfigs(config: Config, dynamic: ReadonlyMap<string, string>): ConfigFields[] {
  const shown = [...SETTINGS.values()].filter(({ isInternal, name }) => !isInternal || dynamic.has(name) || config.isSet(name));
  const names = shown.map(({ name }) => name);
  const all = new Set([...names, ...dynamic.keys()]);
  return [...all].sort().map((name) => describeBrokerSetting(config, name));
}

/** Describes the cluster-wide dynamic broker configs. */
export function describeClusterConfigs(config: Config, forAll: ReadonlyMap<string, string>): ConfigFields[] {
  return [...forAll.keys()].sort().map((name) => {
    const fields = describeBrokerSetting(config, name);
    const synonyms = fields.synonyms.filter(({ source }) => source === ConfigSource.DYNAMIC_DEFAULT_BROKER);
    return {
      ...fields,
      value: fields.isSensitive ? null : (forAll.get(name) ?? null),
      source: ConfigSource.DYNAMIC_DEFAULT_BROKER,
      synonyms,
    };
  });
}

/**
 * As in Kafka, a per-listener config is described as read-only, even if it can be changed. An unknown config is treated as sensitive,
 * because it could hold a secret.
 */
function describeBrokerSetting(config: Config, name: string): ConfigFields {
  const ofListener = getListenerSetting(name);
  const setting = SETTINGS.get(name) ?? ofListener;
  const isKnown = setting !== undefined || isRunTimeOnly(name);
  const isSensitive = !isKnown || (setting !== undefined && holdsSecret(config, name, setting));
  const names = ofListener === undefined ? listSynonyms(name) : [name, ofListener.name];
  const synonyms = describeBrokerSynonyms(config, names).map((one) => (isSensitive ? { ...one, value: null } : one));
  return {
    name,
    value: isSensitive ? null : findBrokerValue(config, name),
    source: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    synonyms,
    type: setting !== undefined ? CONFIG_TYPES[setting.type] : isKnown ? CONFIG_TYPES.long : 0,
    isReadOnly: !isKnown || ofListener !== undefined || isFixedAtStart(name),
    isSensitive,
    doc: setting?.doc ?? null,
  };
}

/**
 * Returns the effective value of a broker config, or null if it is not set and has no default. A per-listener config never has a default.
 */
function findBrokerValue(config: Config, name: string): string | null {
  if (NODE_ID_SETTINGS.has(name)) return String(config.nodeId);
  const setting = SETTINGS.get(name);
  if (setting === undefined) {
    const { own, forAll } = config.getDynamic(name);
    return own ?? forAll ?? config.getStatic(name) ?? null;
  }
  return config.isSet(setting.name) || setting.default !== null || setting.origin === "weir" ? config.get(setting.name) : null;
}

/** Broker configs that are never hidden as secrets, because every client learns their values from Metadata. */
const PUBLIC_SETTINGS: ReadonlySet<string> = new Set(["listeners", "advertised.listeners", "broker.rack"]);

/**
 * Returns whether the value may be a secret: a password, a URL with credentials, or free text from a config provider. A number or one of a
 * few allowed words cannot be a secret.
 */
function holdsSecret(config: Config, name: string, { type, limits }: Setting): boolean {
  if (type === "password" || hasCredentials(config.getStatic(name) ?? "")) return true;
  const isFreeText = (type === "string" || type === "list" || type === "class") && limits.values === undefined;
  return isFreeText && config.isIndirect(name) && !PUBLIC_SETTINGS.has(name);
}

/**
 * Describes a group's configs, sorted by name. An internal config is included only if it is set, or if the broker config that gives its
 * default is set.
 */
export function describeGroupConfigs(config: Config, configs: ReadonlyMap<string, string>): ConfigFields[] {
  const shown = [...groupSettings()].filter(
    ({ name, isInternal, synonym }) => !isInternal || configs.has(name) || (synonym !== null && config.isSet(synonym)),
  );
  return shown.map((setting) => {
    const { name, synonym } = setting;
    const said = configs.get(name);
    // Kafka returns internal configs exactly as they were set.
    const own = said === undefined || setting.isInternal ? said : rewriteSetting(valueType(setting.type), said);
    const synonyms: SynonymFields[] = own === undefined ? [] : [{ name, value: own, source: ConfigSource.GROUP }];
    if (synonym !== null) synonyms.push(...describeBrokerSynonyms(config, [synonym]));
    else synonyms.push({ name, value: setting.default, source: ConfigSource.DEFAULT });
    return describeOpen(setting, own ?? getEffectiveGroupSetting(config, configs, name), synonyms);
  });
}

/** Describes the configs of a client metrics subscription. Defaults are not listed as synonyms here. */
export function describeClientMetricsConfigs(configs: ReadonlyMap<string, string>): ConfigFields[] {
  return CLIENT_METRICS_SETTINGS.map((setting) => {
    const { name, type } = setting;
    const said = configs.get(name);
    // Kafka removes duplicates from a list.
    const value = said === undefined ? setting.default : [...new Set(rewriteSetting(type, said).split(","))].join(",");
    return describeOpen(setting, value, said === undefined ? [] : [{ name, value, source: ConfigSource.CLIENT_METRICS }]);
  });
}
