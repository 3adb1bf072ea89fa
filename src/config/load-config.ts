/**
 * Joins the properties file, the environment and the overrides into a frozen Config. The strongest source of a key wins before its value is checked.
 * Keys and variables that are no settings are listed in warnings, because Kafka's files hold the keys of plug-ins and of older versions, and other programs
 * write variables with our prefixes. Only a mistyped key is an error. Reads nothing itself: all input is given, so that tests and the simulator can give theirs.
 */
import { Trouble } from "../base/trouble.ts";
import { findListenerSetting } from "./accept-limits.ts";
import { listUnusedAuthorizerSettings, readAuthorizerSettings } from "./authorizer-settings.ts";
import { BrokerConfig } from "./broker-config.ts";
import { type EnvironmentSetting, readEnvironment } from "./environment.ts";
import type { ListenerSecurity } from "./listener-security.ts";
import { findMistypedKey } from "./nearest-key.ts";
import { parseProperties } from "./properties.ts";
import { refuseIgnoredSecurity, SECURITY_SETTINGS } from "./security-settings.ts";
import type { Setting } from "./setting.ts";
import { hasFreePart, SETTINGS } from "./settings.ts";
import { warnOfNoCheckVariable } from "./tls-environment.ts";
import { badValue, isLoopbackHost, normaliseValue } from "./values.ts";

export interface ConfigInput {
  readonly file?: { readonly path: string; readonly text: string };
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** "KEY=VALUE" each, in order. */
  readonly overrides: readonly string[];
  /** `--memory`: WAL and object store in memory, above every other source. */
  readonly inMemory: boolean;
  readonly memoryLimitBytes: number;
  readonly hostName: string;
}

export interface ConfigWarning {
  readonly message: string;
  /** What it is about: settings or variables. */
  readonly names: readonly string[];
}

export interface LoadedConfig {
  readonly config: BrokerConfig;
  readonly warnings: readonly ConfigWarning[];
}

/** A value and where it came from. */
export interface SetValue {
  readonly value: string;
  readonly source: string;
}

/** Throws Trouble "config-unknown-key", "config-bad-value", "config-bad-syntax" or "config-security-ignored", all with exit code 2. */
export function loadConfig(input: ConfigInput): LoadedConfig {
  const environment = sortVariables(readEnvironment(input.environment));
  const derived = deriveListeners(environment.settings);
  const given = new Map<string, SetValue>();
  for (const { key, ...from } of [...derived, ...readFile(input), ...environment.settings, ...readCommandLine(input)]) given.set(key, from);
  const openedAsAdvertised = derived.filter(({ value }) => given.get("listeners")?.value === value).map(({ value }) => value);

  const values = new Map<string, SetValue>();
  const withoutEffect: string[] = [];
  for (const [key, { value: raw, source }] of given) {
    const setting = findSetting(key);
    if (setting === undefined) {
      if (!hasFreePart(key)) refuseMistypedKey(key, source);
      withoutEffect.push(key);
      continue;
    }
    // An empty value of a setting without a default (KAFKA_X= in a compose file) is the same as none.
    if (raw.trim() === "" && setting.default === null && setting.type !== "string") continue;
    values.set(key, { value: normaliseValue(setting, raw, source), source });
    if (setting.meaning !== "used") withoutEffect.push(key);
  }
  const config = new BrokerConfig(values, input.memoryLimitBytes, input.hostName);
  if (config.listeners.some(({ security }) => security !== undefined)) refuseForeignSecurity(environment.foreign);
  const opened = [...config.listeners.map(({ name }) => name), ...(config.httpListener?.tls === undefined ? [] : ["HTTP"])];
  refuseIgnoredSecurity(given, { opened, skipped: config.skippedListeners });
  readAuthorizerSettings(config);
  const namesWhere = (isMeant: (security: ListenerSecurity) => boolean): readonly string[] =>
    config.listeners.filter(({ security }) => security !== undefined && isMeant(security)).map(({ name }) => name);
  const isSecret = (key: string): boolean => findSetting(key)?.type === "password";
  const shown = [...given].filter(([key, { source }]) => source === COMMAND_LINE && isSecret(key)).map(([key]) => key);
  const warnings = [
    {
      message: "everybody on this machine can read these secrets in the list of processes: set them in the file of --config",
      names: shown,
    },
    {
      message: "these listeners accept PLAIN without TLS: passwords can be read on the network",
      names: namesWhere(({ tls, sasl }) => tls === undefined && sasl?.mechanisms.includes("PLAIN") === true),
    },
    {
      message: "these listeners accept OAUTHBEARER without TLS: tokens can be read on the network",
      names: namesWhere(({ tls, sasl }) => tls === undefined && sasl?.oauth !== undefined),
    },
    {
      message: "these listeners read the keys for OAUTHBEARER without TLS: use http: in sasl.oauthbearer.jwks.endpoint.url only for tests",
      names: namesWhere(({ sasl }) => sasl?.oauth?.keysUrl.toLowerCase().startsWith("http:") === true),
    },
    {
      message: "users log in to read /metrics, and this listener has no TLS: passwords can be read on the network (use https://)",
      names: isOpenToEavesdroppers(config) ? ["http.listener"] : [],
    },
    warnOfNoCheckVariable(input.environment),
    { message: "these settings have no effect in Weir", names: withoutEffect.sort() },
    { message: "authorizer.class.name is not set, so these settings have no effect", names: listUnusedAuthorizerSettings(config) },
    { message: "listeners is not set: the advertised ports are open on all interfaces", names: openedAsAdvertised },
    { message: "these environment variables are not settings of Weir and are ignored", names: environment.ignored },
    { message: "these listeners are not opened, because Weir has no KRaft controller", names: config.skippedListeners },
  ];
  return { config, warnings: warnings.filter(({ names }) => names.length > 0) };
}

function isOpenToEavesdroppers(config: BrokerConfig): boolean {
  const { httpListener: http } = config;
  return !isLoopbackHost(http?.host ?? "localhost") && http?.tls === undefined && readAuthorizerSettings(config) !== undefined;
}

const COMMAND_LINE = "--override";

interface GivenValue extends SetValue {
  readonly key: string;
}

function readFile({ file }: ConfigInput): readonly GivenValue[] {
  if (file === undefined) return [];
  return parseProperties(file.text, file.path).map(({ key, value, line }) => ({ key, value, source: `${file.path} line ${line}` }));
}

function readCommandLine({ overrides, inMemory }: ConfigInput): readonly GivenValue[] {
  const given = overrides.map((override) => {
    const equals = override.indexOf("=");
    if (equals <= 0) throw badValue("--override", override, "KEY=VALUE", "command line");
    return { key: override.slice(0, equals).trim(), value: override.slice(equals + 1), source: COMMAND_LINE };
  });
  const places = inMemory ? ["wal", "object.store"] : [];
  return [...given, ...places.map((key) => ({ key, value: "memory:", source: "--memory" }))];
}

const findSetting = (key: string): Setting | undefined => SETTINGS.get(key) ?? findListenerSetting(key);

/** An address of this machine alone, perhaps the near end of a tunnel to the listener that is open by default: nothing is opened to the network for it. */
const LOOPBACK_ADDRESS = /^\s*PLAINTEXT:\/\/(localhost|127\.0\.0\.1):\d+\s*$/i;

/**
 * Kafka's container images open what is advertised, on all interfaces, when `listeners` is not set anywhere. Most compose files for Confluent's image rely
 * on it. Only for variables that such files have.
 */
function deriveListeners(settings: readonly GivenValue[]): readonly GivenValue[] {
  const advertised = settings.findLast(({ key }) => key === "advertised.listeners");
  if (advertised === undefined || !advertised.source.includes(" KAFKA_") || advertised.value.trim() === "") return [];
  if (LOOPBACK_ADDRESS.test(advertised.value)) return [];
  return [{ ...advertised, key: "listeners", value: advertised.value.replace(/:\/\/[^,]*:/g, "://0.0.0.0:") }];
}

interface SortedVariables {
  readonly settings: readonly GivenValue[];
  /** Names of variables. */
  readonly ignored: string[];
  /** Known settings whose values are wrong for a broker. */
  readonly foreign: readonly GivenValue[];
}

/** Variables that set something, and the names of the others; a mistyped name comes with what was meant. */
function sortVariables(variables: readonly EnvironmentSetting[]): SortedVariables {
  const settings: GivenValue[] = [];
  const foreign: GivenValue[] = [];
  const ignored: string[] = [];
  for (const { key, value, variable } of variables) {
    const setting = findSetting(key);
    const source = `environment variable ${variable}`;
    const isForeign = setting !== undefined && variable.startsWith("KAFKA_") && isOfAnotherProgram(setting, value, source);
    if (hasFreePart(key) || (setting !== undefined && !isForeign)) settings.push({ key, value, source });
    else {
      const meant = setting === undefined ? findMistypedKey(key, SETTINGS.keys()) : undefined;
      if (isForeign) foreign.push({ key, value, source });
      ignored.push(meant === undefined ? variable : `${variable} (did you mean ${meant}?)`);
    }
  }
  return { settings, ignored, foreign };
}

/** A wrong value is not taken for another program's where it may be meant to guard a listener. */
function refuseForeignSecurity(foreign: readonly GivenValue[]): void {
  for (const { key, value, source } of foreign) {
    const setting = SETTINGS.get(key);
    if (setting !== undefined && key in SECURITY_SETTINGS) normaliseValue(setting, value, source);
  }
}

/** Settings that clients have under the same name, with other values: KAFKA_COMPRESSION_TYPE=none is an application's. */
const SETTINGS_OF_CLIENTS_TOO: ReadonlySet<string> = new Set([
  "compression.type",
  "connections.max.idle.ms",
  "fetch.max.bytes",
  "request.timeout.ms",
]);

/** A value that is wrong for a broker, in a variable that need not be meant for one. Elsewhere a wrong value is an error: a retention must not be ignored. */
function isOfAnotherProgram(setting: Setting, value: string, source: string): boolean {
  // KAFKA_BROKERS=host:9092 tells an application where Kafka is.
  if (setting.name === "brokers") return true;
  if (setting.meaning === "used" && !SETTINGS_OF_CLIENTS_TOO.has(setting.name) && !setting.name.startsWith("ssl.")) return false;
  try {
    normaliseValue(setting, value, source);
    return false;
  } catch {
    return true;
  }
}

function refuseMistypedKey(key: string, source: string): void {
  const meant = findMistypedKey(key, SETTINGS.keys());
  if (meant === undefined) return;
  throw new Trouble({
    code: "config-unknown-key",
    message: `${key} (${source}) is not a known setting`,
    remedy: `did you mean ${meant}?`,
    retryable: false,
    exitCode: 2,
  });
}
