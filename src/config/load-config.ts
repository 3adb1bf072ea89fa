/**
 * Builds a broker's immutable configuration from the properties file, the environment and the command-line overrides. If several of them
 * set a key, only the value with the highest precedence is validated. An unknown key or variable causes a warning, or an error if
 * `unknown-keys.ts` considers it a mistake. This file does no I/O of its own. All input is passed in, so that tests and the simulator can
 * supply it.
 */

import type { Environment } from "../base/system/process-environment.ts";
import { mistake, Trouble } from "../base/trouble.ts";
import { BrokerConfig } from "./broker-config.ts";
import { warnOfShortUndelete } from "./checks/deletion-times.ts";
import { refuseSeparateClusters } from "./checks/separate-clusters.ts";
import {
  type ConfigWarning,
  listEncryptionWarnings,
  listReplacedSettings,
  listSecurityWarnings,
  warnOfForwardedPorts,
} from "./config-warnings.ts";
import { settleAdvertisedHost, settleLogDirs } from "./default-places.ts";
import { listLocalDefaults, OPEN_CONSOLE, opensConsole } from "./local-mode.ts";
import { listMemoryDefaults, MEMORY_SOURCE } from "./memory-mode.ts";
import { readAuthorizerSettings, refuseEmptiedAuthorizer } from "./security/authorizer-settings.ts";
import { type CompletedSecurity, completeSecurity } from "./security/complete-security.ts";
import type { ImageUser } from "./security/image-variables.ts";
import { checkJaasEntries, IDLE_JAAS_WARNING } from "./security/jaas-settings.ts";
import { ListenerPlan } from "./security/listener-plan.ts";
import { isSecurityKey, refuseIgnoredSecurity } from "./security/security-settings.ts";
import { warnOfNoCheckVariable } from "./security/tls-environment.ts";
import { hasFreePart, SETTINGS } from "./settings.ts";
import { type ConfigFiles, NO_FILES } from "./sources/config-files.ts";
import { type EnvironmentSetting, readEnvironment, sourceOfVariable } from "./sources/environment.ts";
import { findMistypedKey } from "./sources/nearest-key.ts";
import { ConfigProviders, isProviderKey, LITERAL_WARNING, type ProviderWorld } from "./sources/providers.ts";
import { deriveListeners, findSetting, type SortedVariables, sortVariables } from "./sources/sort-variables.ts";
import { type GivenValue, type PropertiesFile, readArgumentSettings, readFileSettings } from "./sources/sources.ts";
import { refuseMistypedKey, refuseUnknownSecurityKey, type UnknownKey } from "./sources/unknown-keys.ts";
import { badValue, normaliseValue, resolveUnit, type SetValue } from "./values.ts";

export interface ConfigInput {
  readonly file?: PropertiesFile;
  readonly environment: Environment;
  /** Each entry is "KEY=VALUE". They apply in order. */
  readonly overrides: readonly string[];
  /** `--memory`: WAL and object store in memory, overriding every other source. The defaults of `memory-mode.ts` apply. */
  readonly inMemory: boolean;
  /** `weir local --all-interfaces`: the defaults of `local-mode.ts` apply. */
  readonly isPublished?: boolean | undefined;
  readonly memoryLimitBytes: number;
  /** The number of cores that this process may use. The default is 1. */
  readonly cores?: number;
  readonly hostName: string;
  /** Reads the files that settings refer to. By default, no such file exists. */
  readonly files?: ConfigFiles;
  /**
   * Set for a command that serves no clients, such as a failover or a restore. Errors in the listeners' security settings are then ignored,
   * because the command must not fail just because it cannot read a listener's secret.
   */
  readonly opensNoListener?: boolean;
}

export interface LoadedConfig {
  readonly config: BrokerConfig;
  readonly warnings: readonly ConfigWarning[];
  /** The users from the variables of Bitnami's image, with their passwords. */
  readonly users: readonly ImageUser[];
}

const COMMAND_LINE = "--override";

type Given = Map<string, SetValue & { readonly shownKey?: string }>;

/** Loads the configuration. If it is invalid, this throws a `Trouble` error with exit code 2, whose code begins with "config-". */
export function loadConfig(input: ConfigInput): LoadedConfig {
  const world = { environment: input.environment, files: input.files ?? NO_FILES };
  const [ofFile, variables, ofCommandLine] = [readFileSettings(input.file), readEnvironment(input.environment), readCommandLine(input)];
  const all = [...ofFile, ...variables, ...ofCommandLine];
  const providers = new ConfigProviders(all, world);
  const keys = all.filter(({ value }) => value.trim() !== "").map(({ key }) => key);
  const environment = sortVariables(variables, keys, providers);
  const stronger = [...environment.settings, ...ofCommandLine];
  const local = input.isPublished === true ? listLocalDefaults(stronger, (set) => providers.resolve(set.key, set).value) : [];
  const ofUser = [...ofFile, ...local, ...stronger];
  const settings = input.inMemory ? [...listMemoryDefaults(ofUser), ...ofUser] : ofUser;
  const buildWith = (...more: GivenValue[]): LoadedConfig =>
    providers.hidingValues(() => build(input, { settings: [...settings, ...more], environment, providers, world }));
  const loaded = buildWith();
  return input.isPublished === true && opensConsole(loaded.config) ? buildWith(OPEN_CONSOLE) : loaded;
}

/**
 * Builds a configuration from `values`, which another process has already validated, and from `overrides`. The overrides must name known
 * settings, and cannot have placeholders. Throws like `loadConfig`.
 */
export function overrideConfig(
  values: BrokerConfig["values"],
  { overrides, memoryLimitBytes, cores, hostName }: Pick<ConfigInput, "overrides" | "memoryLimitBytes" | "cores" | "hostName">,
): BrokerConfig {
  const changed = readCommandLine({ overrides, inMemory: false }).map(({ key, value, source }) => {
    const setting = findSetting(key);
    if (setting === undefined) throw badValue(key, value, "a setting of Weir", source);
    // With `brokers=N`, each broker's WAL is derived from the machine's. If that is the default, so is the broker's.
    const isDefault = key === "wal" && !values.has(key);
    return [key, { value: normaliseValue(setting, value, source), source: isDefault ? "default" : source }] as const;
  });
  return new BrokerConfig(new Map([...values, ...changed]), memoryLimitBytes, hostName, cores);
}

/**
 * Returns the settings that `--override` and `--memory` give on the command line. Throws an error with the code "config-bad-value" if one
 * is invalid.
 */
export function readCommandLine({ overrides, inMemory }: Pick<ConfigInput, "overrides" | "inMemory">): readonly GivenValue[] {
  const places = inMemory ? ["wal", "object.store"] : [];
  return [
    ...readArgumentSettings(COMMAND_LINE, overrides, "config-bad-value"),
    ...places.map((key) => ({ key, shownKey: key, value: "memory:", source: MEMORY_SOURCE })),
  ];
}

interface Sources {
  /** The settings from all sources in order of precedence, the highest last. */
  readonly settings: readonly GivenValue[];
  readonly environment: SortedVariables;
  readonly providers: ConfigProviders;
  readonly world: ProviderWorld;
}

function build(input: ConfigInput, sources: Sources): LoadedConfig {
  const { settings, environment, providers, world } = sources;
  /** Runs a step that only matters to listeners. If the command opens no listener, a configuration error in that step is ignored. */
  const forListeners = <T>(step: () => T): T | undefined => {
    try {
      return step();
    } catch (error) {
      if (input.opensNoListener === true && error instanceof Trouble) return undefined;
      throw error;
    }
  };
  const given: Given = new Map();
  const add = (list: readonly GivenValue[], isResolved: (key: string) => boolean): void => {
    for (const [key, set] of new Map(list.map((each) => [each.key, each]))) {
      const resolve = (): SetValue => (findSetting(key) !== undefined && isResolved(key) ? providers.resolve(key, set) : set);
      const resolved = isSecurityKey(key) ? forListeners(resolve) : resolve();
      if (resolved !== undefined) given.set(key, resolved);
    }
  };

  // Per-listener settings (`listener.name.*`) are held back here, because they can be parsed only once the listeners are known.
  const isOfListener = ({ key }: GivenValue): boolean => key.startsWith("listener.name.");
  const derived = settings.some(({ key }) => key === "listeners") ? undefined : deriveListeners(environment, providers);
  add([...(derived === undefined ? [] : [derived]), ...settings.filter((each) => !isOfListener(each))], () => true);
  const unknown = listUnknownKeys(given);
  for (const each of unknown) refuseMistypedKey(each);
  const plan = new ListenerPlan(given);
  add(
    settings.filter(isOfListener).map((each) => {
      const key = each.source.startsWith(sourceOfVariable("")) ? plan.correctKey(each.key) : each.key;
      return key === each.key ? each : { ...each, key, shownKey: key };
    }),
    (key) => !plan.isOfController(key),
  );
  const completed: CompletedSecurity | undefined = forListeners(() => completeSecurity(given, plan, world, providers));
  const ignored = environment.ignored.filter(({ variable }) => completed?.usedVariables.has(variable) !== true);

  const { values, withoutEffect } = normaliseAll(given, plan);
  withoutEffect.push(...settleLogDirs(values, world.files));
  const configure = (): BrokerConfig => new BrokerConfig(values, input.memoryLimitBytes, input.hostName, input.cores);
  const first = configure();
  const config = settleAdvertisedHost(values, first) ? configure() : first;
  const idleEntries = forListeners(() => {
    refuseSecurityVariables(ignored, plan);
    if (plan.hasTls || plan.hasSasl) for (const each of unknown) refuseUnknownSecurityKey(each, plan);
    refuseIgnoredSecurity(given, plan);
    readAuthorizerSettings(config);
    refuseEmptiedAuthorizer(config);
    refuseLiteralSecrets(providers.literalKeys);
    refuseSeparateClusters(config, [...ignored, ...settings]);
    return checkJaasEntries(values, plan.listSaslListeners(values));
  });
  const isVisible = ({ key, value, source }: GivenValue): boolean =>
    source === COMMAND_LINE && findSetting(key)?.type === "password" && !providers.hasPlaceholder(value);
  const warnings = [
    {
      message: "everybody on this machine can read these secrets in the list of processes: set them in the file of --config",
      names: [...new Set(settings.filter(isVisible).map(({ key }) => key))],
    },
    { message: LITERAL_WARNING, names: providers.literalKeys },
    { message: "a config provider returned an empty value for these settings", names: providers.emptyKeys },
    ...(forListeners(() => listSecurityWarnings(config)) ?? []),
    ...(completed?.warnings ?? []),
    ...listEncryptionWarnings(config),
    warnOfForwardedPorts(config),
    warnOfShortUndelete(config),
    warnOfNoCheckVariable(input.environment),
    { message: IDLE_JAAS_WARNING, names: idleEntries ?? [] },
    { message: "these settings have no effect in Weir", names: withoutEffect.sort() },
    ...listReplacedSettings(withoutEffect),
    {
      message: "listeners is not set: the advertised ports are open on all interfaces",
      names: derived === undefined ? [] : [derived.value],
    },
    { message: "these environment variables are not settings of Weir and are ignored", names: ignored.map(describeIgnored) },
    { message: "these listeners are not opened, because Weir has no KRaft controller", names: config.skippedListeners },
  ];
  return { config, warnings: warnings.filter(({ names }) => names.length > 0), users: completed?.users ?? [] };
}

function listUnknownKeys(given: Given): readonly UnknownKey[] {
  return [...given]
    .filter(([key]) => findSetting(key) === undefined && !hasFreePart(key))
    .map(([key, { value, source, shownKey }]) => {
      const isShown = shownKey === key || findMistypedKey(key, SETTINGS.keys()) !== undefined;
      return { key, value, subject: isShown ? `${key} (${source})` : `the key of ${shownKey}`, isVariable: false };
    });
}

function normaliseAll(given: Given, plan: ListenerPlan): { values: Map<string, SetValue>; withoutEffect: string[] } {
  const values = new Map<string, SetValue>();
  const withoutEffect: string[] = [];
  for (const [key, { value: raw, source, shownKey = key, isIndirect = false }] of given) {
    const setting = plan.isOfController(key) ? undefined : findSetting(key);
    if (setting === undefined) {
      if (!isProviderKey(key)) withoutEffect.push(shownKey);
      continue;
    }
    // For a setting without a default, an empty value counts as not set. An example is `KAFKA_X=` in a compose file.
    if (raw.trim() === "" && setting.default === null && setting.type !== "string") continue;
    // A private key is rejected in any setting that is not a password, because clients can read those settings.
    if (setting.type !== "password" && raw.includes("PRIVATE KEY-----")) {
      throw badValue(key, raw, "a path or a name, not PEM text; the text of a key belongs in ssl.keystore.key", source);
    }
    values.set(key, { value: normaliseValue(setting, resolveUnit(setting, raw, source), source), source, isIndirect });
    if (setting.meaning !== "used") withoutEffect.push(key);
  }
  return { values, withoutEffect };
}

/**
 * Rejects ignored environment variables that look like mistyped or invalid security settings. Ignoring them could leave a listener
 * unprotected.
 */
function refuseSecurityVariables(ignored: readonly EnvironmentSetting[], plan: ListenerPlan): void {
  const isGuarded = plan.hasTls || plan.hasSasl;
  for (const { key, value, variable } of ignored) {
    const setting = SETTINGS.get(key);
    const unknown = { key, value, subject: sourceOfVariable(variable), isVariable: true };
    if (setting !== undefined) {
      if (isGuarded && isSecurityKey(key)) normaliseValue(setting, value, unknown.subject);
    } else if (!/^KAFKA_TLS_(.+_)?CLIENT_AUTH(_FILE)?$/.test(variable) && !isSecurityKey(key.replace(/\.file$/, ""))) {
      refuseMistypedKey(unknown);
      if (isGuarded && /^(KAFKA_CFG|WEIR)_/.test(variable)) refuseUnknownSecurityKey(unknown, plan);
    }
  }
}

/**
 * Rejects a placeholder that nothing has replaced in a secret. Its text would become the password, and everybody who has seen the template
 * knows it. `keys` are names of settings or of variables.
 */
function refuseLiteralSecrets(keys: readonly string[]): void {
  const key = keys.find((each) => findSetting(each)?.type === "password" || /_PASSWORDS?$/.test(each));
  if (key === undefined) return;
  const remedy = "name its provider in config.providers; if the secret really has this text, let a provider read it from a file";
  throw mistake("config-provider-failed", `${key} has "\${...}", and this text would be the secret`, remedy);
}

/**
 * Returns the name of an ignored environment variable for a warning. If it looks mistyped, the setting that was probably meant is added.
 */
function describeIgnored({ key, variable }: EnvironmentSetting): string {
  const meant = SETTINGS.has(key) ? undefined : findMistypedKey(key, SETTINGS.keys());
  return meant === undefined ? variable : `${variable} (did you mean ${meant}?)`;
}
