/**
 * Validates the settings that a client sends for a broker or a group. The error messages are those of DynamicBrokerConfig.validateConfigs
 * and GroupConfig.validate in Kafka 4.4. Topic settings are validated in `topic-settings.ts`.
 */

import { LISTENER_LIMITS, listenerKeyOf } from "../accept-limits.ts";
import type { Config } from "../config.ts";
import { KAFKA_GROUP_SETTINGS } from "../kafka-group-settings.ts";
import type { KafkaSettingName } from "../kafka-settings.ts";
import { NAME_RULES, SERVICE_NAME } from "../security/kerberos-settings.ts";
import type { GroupSetting, Setting } from "../setting.ts";
import { SETTINGS, type SettingName } from "../settings.ts";
import { STORED_LEVEL } from "../sources/stored-names.ts";
import { splitList } from "../values.ts";
import { WEIR_GROUP_SETTINGS } from "../weir-settings.ts";
import { findProposalError, proposeConfig } from "./dynamic-checks.ts";
import { GROUP_BOUNDS, GROUP_TYPES } from "./group-checks.ts";
import { atLeast, between, betweenOr, findValueError, listOf, oneOf, type SettingCheck, type SettingValueType } from "./setting-checks.ts";

const GROUP_SETTINGS: ReadonlyMap<string, GroupSetting<KafkaSettingName>> = new Map(
  [...KAFKA_GROUP_SETTINGS, ...WEIR_GROUP_SETTINGS].map((setting) => [setting.name, setting]),
);
/** The settings whose listener-specific form (`listener.name.NAME.KEY`) may be set dynamically for all brokers at once. */
const CLUSTER_WIDE_LISTENER_SETTINGS: ReadonlySet<string> = new Set([...LISTENER_LIMITS, "num.network.threads"]);
/**
 * Broker settings that can only be set dynamically (DynamicConfig.Broker, KIP-73). Weir does not copy partition replicas, so none has an
 * effect.
 */
const RUN_TIME_ONLY: ReadonlySet<string> = new Set([
  "leader.replication.throttled.rate",
  "follower.replication.throttled.rate",
  "replica.alter.log.dirs.io.max.bytes.per.second",
]);
/** Matches the TLS settings that Kafka can change at run time only with a listener's prefix (SslConfigs.RECONFIGURABLE_CONFIGS). */
const PER_LISTENER_ONLY = /^ssl\.(key\.password|(key|trust)store\..*)$/;
const SECRETS: readonly string[] = [...SETTINGS.values()].filter(({ type }) => type === "password").map(({ name }) => name);
/**
 * Matches the settings that Weir reads only at startup, although Kafka can change them at run time. Kerberos settings are left out, because
 * a change of them is accepted and stored unless a listener uses them.
 */
const BOUND_AT_START = /^(listeners|listener\..*|principal\.builder\.class|sasl\.(?!kerberos\.).*|ssl\..*)$/;
/**
 * The Kerberos settings that cannot be changed dynamically while a listener uses GSSAPI. Kafka would store the change, but its listeners
 * would keep using the old value.
 */
const KERBEROS_IN_USE: readonly string[] = [NAME_RULES, SERVICE_NAME];

/** The dynamic settings that cannot be set for a single broker. */
const SAME_FOR_ALL: readonly SettingName[] = ["zone.relay", "zone.parcels", "findings.silenced"];

export const isGroupSetting = (name: string): boolean => GROUP_SETTINGS.has(name);

export function groupSettings(): Iterable<GroupSetting<KafkaSettingName>> {
  return GROUP_SETTINGS.values();
}

/**
 * Returns whether a broker setting cannot be changed at run time. The result is false for an unknown name, which is accepted and stored as
 * in Kafka.
 */
export function isFixedAtStart(name: string): boolean {
  const setting = SETTINGS.get(name);
  const key = listenerKeyOf(name);
  if (key !== undefined && CLUSTER_WIDE_LISTENER_SETTINGS.has(key)) return false;
  return BOUND_AT_START.test(name) || setting?.updateMode === "read-only";
}

/**
 * Returns whether the setting is a password or a key. That includes its forms for one listener (`listener.name.NAME.`), and for one SASL
 * mechanism of a listener.
 */
function isSecret(name: string): boolean {
  const key = listenerKeyOf(name) ?? name;
  return SECRETS.some((secret) => key === secret || key.endsWith(`.${secret}`));
}

/** Returns whether the setting is one of the replication throttle rates, which are in bytes per second. */
export function isRunTimeOnly(name: string): boolean {
  return RUN_TIME_ONLY.has(name);
}

function checkOf({ type, limits }: Pick<Setting, "type" | "limits">): SettingCheck | undefined {
  const { min, max, except, values } = limits;
  if (values !== undefined && type === "list") return listOf(values);
  if (values !== undefined) return oneOf(values);
  if (min !== undefined && max !== undefined && except?.[0] !== undefined) return betweenOr(min, max, except[0]);
  if (min !== undefined && max !== undefined) return between(min, max);
  return min === undefined ? undefined : atLeast(min);
}

/** For validation, the types class, password and size are treated as strings. */
export const valueType = (type: Setting["type"]): SettingValueType =>
  type === "class" || type === "password" || type === "size" ? "string" : type;

const showSet = (names: readonly string[]): string => `[${[...names].sort().join(", ")}]`;

/**
 * Validates the complete set of dynamic settings that a client wants for one broker (`isForOne`) or for all brokers. Returns the error
 * message, or undefined if they are valid.
 */
export function findBrokerConfigError(config: Config, configs: ReadonlyMap<string, string>, isForOne: boolean): string | undefined {
  const names = [...configs.keys()];
  const fixed = names.filter((name) => SETTINGS.get(name)?.updateMode === "read-only");
  if (fixed.length > 0) return `Cannot update these configs dynamically: ${showSet(fixed)}`;
  if (configs.has(STORED_LEVEL)) return `${STORED_LEVEL} is a reserved name. Set logger.level instead.`;
  const unprefixed = names.filter((name) => PER_LISTENER_ONLY.test(name) && SETTINGS.has(name));
  if (unprefixed.length > 0) {
    return `These security configs can be dynamically updated only per-listener using the listener prefix: ${showSet(unprefixed)}`;
  }
  for (const [name, text] of configs) {
    const setting = SETTINGS.get(name);
    const known = setting ?? (isRunTimeOnly(name) ? ({ type: "long", limits: { min: 0 } } as const) : undefined);
    const error = known === undefined ? undefined : findValueError(valueType(known.type), name, text, checkOf(known));
    if (error !== undefined) return error;
  }
  const perBroker = names.filter((name) => {
    const key = listenerKeyOf(name);
    return key === undefined ? SETTINGS.get(name)?.updateMode === "per-broker" : !CLUSTER_WIDE_LISTENER_SETTINGS.has(key);
  });
  if (!isForOne && perBroker.length > 0) {
    return `Cannot update these configs at default cluster level, broker id must be specified: ${showSet(perBroker)}`;
  }
  const shared = isForOne ? SAME_FOR_ALL.find((name) => configs.has(name)) : undefined;
  if (shared !== undefined) return `All brokers must agree on ${shared}. Set it for the whole cluster, without a broker id.`;
  for (const [name, text] of configs) {
    const error = SETTINGS.get(name)?.entryCheck?.findError(splitList(text), splitList(config.getDynamic(name).forAll ?? ""));
    if (error !== undefined) return `Invalid value for configuration ${name}: ${error}`;
  }
  const secrets = names.filter(isSecret);
  if (secrets.length > 0) {
    const reason = "This server stores no passwords or keys in its metadata. Set them in the configuration file of each broker";
    return `${reason}: ${showSet(secrets)}`;
  }
  const hasKerberos = config.listeners.some(({ security }) => security?.sasl?.kerberos !== undefined);
  const bound = names.filter((name) => isFixedAtStart(name) || (hasKerberos && KERBEROS_IN_USE.includes(name)));
  if (bound.length > 0) return `This server binds these configs when it starts, they cannot be updated dynamically: ${showSet(bound)}`;
  return findIntervalError(config, configs) ?? findProposalError(proposeConfig(config, configs, isForOne));
}

/** Returns an error message if a `group.TYPE.assignment.interval.ms` in `configs` is outside the broker's minimum and maximum for it. */
function findIntervalError(config: Config, configs: ReadonlyMap<string, string>): string | undefined {
  for (const type of GROUP_TYPES) {
    const name = `group.${type}.assignment.interval.ms`;
    const text = configs.get(name);
    if (text === undefined) continue;
    const [least, most] = [`group.${type}.min.assignment.interval.ms`, `group.${type}.max.assignment.interval.ms`] as const;
    if (Number(text) > config.getNumber(most)) return `${name} must be less than or equal to ${most}`;
    if (Number(text) < config.getNumber(least)) return `${name} must be greater than or equal to ${least}`;
  }
  return undefined;
}

const RACK_TAGS = "streams.rack.aware.assignment.tags";
const TASK_OFFSET_INTERVAL = "streams.task.offset.interval.ms";
const ISO_DURATION = /^by_duration:P(?=.)(\d+D)?(T(?=.)(\d+H)?(\d+M)?(\d+(\.\d{1,9})?S)?)?$/i;

/** Validates the complete set of settings that a client wants for a consumer, share or streams group. Returns the error message, if any. */
export function findGroupConfigError(config: Config, configs: ReadonlyMap<string, string>): string | undefined {
  for (const name of configs.keys()) if (!GROUP_SETTINGS.has(name)) return `Unknown group config name: ${name}`;
  const tags = splitList(configs.get(RACK_TAGS) ?? "");
  if (new Set(tags).size < tags.length) return `${RACK_TAGS} must not contain duplicate tag keys.`;
  for (const [name, text] of configs) {
    const setting = GROUP_SETTINGS.get(name);
    if (setting === undefined) continue;
    const check = name === "share.auto.offset.reset" ? checkOffsetReset : checkOf(setting);
    const error = findValueError(valueType(setting.type), name, text, check);
    if (error !== undefined) return error;
  }
  return findGroupBoundError(config, configs);
}

const checkOffsetReset: SettingCheck = (value, name) => {
  const text = String(value).toLowerCase();
  if (text === "earliest" || text === "latest" || ISO_DURATION.test(text)) return undefined;
  return `Invalid value \`${value}\` for configuration ${name}. The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.`;
};

function findGroupBoundError(config: Config, configs: ReadonlyMap<string, string>): string | undefined {
  const numberOf = (name: string): number => Number(getEffectiveGroupSetting(config, configs, name));
  for (const { name, least, most } of GROUP_BOUNDS) {
    if (!configs.has(name)) continue;
    const [min, max, value] = [config.getNumber(least), config.getNumber(most), numberOf(name)];
    if (value < min || value > max) return `${name} must be in the range ${min} to ${max} inclusive.`;
  }
  for (const replicas of ["standby.replicas", "warmup.replicas"] as const) {
    const [name, most] = [`streams.num.${replicas}`, config.getNumber(`group.streams.max.${replicas}`)];
    if (configs.has(name) && numberOf(name) > most) return `${name} must be less than or equal to ${most}`;
  }
  const least = config.getNumber("group.streams.min.task.offset.interval.ms");
  if (configs.has(TASK_OFFSET_INTERVAL) && numberOf(TASK_OFFSET_INTERVAL) < least) {
    return `${TASK_OFFSET_INTERVAL} must be greater than or equal to ${least}`;
  }
  for (const type of GROUP_TYPES) {
    const [session, heartbeat] = [`${type}.session.timeout.ms`, `${type}.heartbeat.interval.ms`];
    if (numberOf(session) <= numberOf(heartbeat)) return `${session} must be greater than ${heartbeat}`;
  }
  const assignor = configs.get("streams.assignor.name");
  const assignors = config.getList("group.streams.assignors");
  if (assignor !== undefined && !assignors.includes(assignor)) {
    return `streams.assignor.name '${assignor}' is not a registered task assignor. Registered assignors are: [${assignors.join(", ")}].`;
  }
  return configs.get("errors.deadletterqueue.topic.name")?.startsWith("__") === true
    ? "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'"
    : undefined;
}

/** Returns the effective value for a group whose own settings are `configs`. `name` must be a group setting. */
export function getEffectiveGroupSetting(config: Config, configs: ReadonlyMap<string, string>, name: string): string {
  const own = configs.get(name);
  if (own !== undefined) return own.trim();
  const setting = GROUP_SETTINGS.get(name);
  if (setting === undefined) throw new Error(`not a group setting: ${name}`);
  if (setting.synonym === null) return setting.default ?? "";
  const value = config.get(setting.synonym);
  return name === "streams.assignor.name" ? (value.split(",")[0]?.trim() ?? "") : value;
}
