/** Distinguishes the environment variables that are broker settings from those of other programs. */
import { findListenerSetting } from "../accept-limits.ts";
import type { Setting } from "../setting.ts";
import { hasFreePart, SETTINGS } from "../settings.ts";
import { normaliseValue } from "../values.ts";
import { type EnvironmentSetting, sourceOfVariable } from "./environment.ts";
import type { ConfigProviders } from "./providers.ts";
import type { GivenValue } from "./sources.ts";

export const findSetting = (key: string): Setting | undefined => SETTINGS.get(key) ?? findListenerSetting(key);

export interface SortedVariables {
  readonly settings: readonly GivenValue[];
  /**
   * The variables that are not applied: those with an unknown name, and those whose value suggests that they are meant for another program.
   */
  readonly ignored: readonly EnvironmentSetting[];
}

/**
 * Separates the environment variables that are broker settings from those that must be ignored. `allKeys` has the keys that are set in the
 * properties file, the environment and on the command line.
 */
export function sortVariables(
  variables: readonly EnvironmentSetting[],
  allKeys: readonly string[],
  providers: ConfigProviders,
): SortedVariables {
  const ofClients = listStoreVariablesOfClients(variables, allKeys);
  const settings: GivenValue[] = [];
  const ignored: EnvironmentSetting[] = [];
  for (const each of variables) {
    const { key, value, variable } = each;
    const setting = findSetting(key);
    const isForeign = setting !== undefined && variable.startsWith("KAFKA_") && isOfAnotherProgram(setting, value, providers);
    if (hasFreePart(key) || (setting !== undefined && !isForeign && !ofClients.includes(variable))) {
      settings.push({ key, value, source: sourceOfVariable(variable), shownKey: key });
    } else ignored.push(each);
  }
  return { settings, ignored };
}

/**
 * Lists the TLS variables with librdkafka's names, such as KAFKA_SSL_CA_LOCATION, that the broker must ignore. Applications use them for
 * their own files, often in an environment file that the broker reads too. The broker uses them only if it needs a keystore or truststore,
 * and none is configured under Kafka's names.
 */
function listStoreVariablesOfClients(variables: readonly EnvironmentSetting[], allKeys: readonly string[]): readonly string[] {
  const has = (pattern: RegExp): boolean => allKeys.some((key) => pattern.test(key));
  const identity = ["KAFKA_SSL_CERTIFICATE_LOCATION", "KAFKA_SSL_KEY_LOCATION"];
  const hasTwoIdentities =
    variables.some(({ variable }) => variable === identity[0]) && has(/^ssl\.keystore\.(location|filename|certificate\.chain)$/);
  const needsAuthority = has(/client\.auth(\.file)?$/) && !has(/^ssl\.truststore\.(location|filename|certificates)$/);
  return [...(hasTwoIdentities ? identity : []), ...(needsAuthority ? [] : ["KAFKA_SSL_CA_LOCATION"])];
}

/**
 * The settings that Kafka clients have under the same name, but with other valid values. For example, KAFKA_COMPRESSION_TYPE=none is
 * invalid for a broker, so it must be meant for an application.
 */
const SETTINGS_OF_CLIENTS_TOO: ReadonlySet<string> = new Set([
  "compression.type",
  "connections.max.idle.ms",
  "fetch.max.bytes",
  "request.timeout.ms",
]);

/**
 * Returns whether a KAFKA_ variable is probably meant for another program, and so is ignored. Apart from a few special cases, two things
 * must hold: the value is invalid, and the setting either exists for clients too or has no effect in Weir. Any other invalid value is an
 * error, because a setting such as retention must not be ignored.
 */
function isOfAnotherProgram(setting: Setting, value: string, providers: ConfigProviders): boolean {
  // KAFKA_BROKERS=host:9092 is meant for an application, and tells it where Kafka is.
  if (setting.name === "brokers") return true;
  // KAFKA_CLOUD=aws or KAFKA_CLOUD=true is meant for an application, and tells it which Kafka service to use.
  if (setting.name === "cloud") return true;
  // KAFKA_CREATE_TOPICS=true is meant for an application, and tells it to create its own topics.
  if (setting.name === "create.topics") return /^(true|false|yes|no|on|off|0|1)$/i.test(value.trim());
  // KAFKA_ADVERTISED_HOST is normally meant for a script that builds KAFKA_ADVERTISED_LISTENERS from it. Other brokers often cannot reach
  // that address.
  if (setting.name === "advertised.host") return !/^(route|hostname)$/i.test(value.trim());
  if (providers.hasPlaceholder(value)) return false;
  const mayBeWrong = SETTINGS_OF_CLIENTS_TOO.has(setting.name) || setting.name.startsWith("ssl.");
  if (setting.meaning === "used" && !mayBeWrong) return false;
  try {
    normaliseValue(setting, value, "");
    return false;
  } catch {
    return true;
  }
}

/**
 * Matches a single PLAINTEXT listener that is advertised on a loopback address. That may be the local end of a tunnel to the default
 * listener. So such a value of `advertised.listeners` does not make the broker listen on all interfaces.
 */
const LOOPBACK_ADDRESS = /^\s*PLAINTEXT:\/\/(localhost|127\.0\.0\.1):\d+\s*$/i;

/**
 * Derives `listeners` from `advertised.listeners`, on all interfaces, as Kafka's container images do when `listeners` is not set. Most
 * compose files for Confluent's image rely on that. It applies only if the value comes from a KAFKA_ variable.
 */
export function deriveListeners({ settings }: SortedVariables, providers: ConfigProviders): GivenValue | undefined {
  const advertised = settings.findLast(({ key }) => key === "advertised.listeners");
  if (advertised === undefined || !advertised.source.includes(" KAFKA_")) return undefined;
  const { value, source } = providers.resolve(advertised.key, advertised);
  if (value.trim() === "" || LOOPBACK_ADDRESS.test(value)) return undefined;
  return { key: "listeners", shownKey: "listeners", source, value: value.replace(/:\/\/[^,]*:/g, "://0.0.0.0:") };
}
