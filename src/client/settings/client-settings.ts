/** Turns `--bootstrap-server` and `--command-config` into the options of a Kafka client. It reads only the files that they name. */

import { hideSecrets } from "../../base/hide-secrets.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { askWeb } from "../../base/system/system-web.ts";
import { invalidValue, usage } from "../../base/trouble.ts";
import { parseSettingValue } from "../../base/units.ts";
import { SETTINGS } from "../../config/settings.ts";
import { NO_FILES } from "../../config/sources/config-files.ts";
import { findMistypedKey } from "../../config/sources/nearest-key.ts";
import { ConfigProviders, isProviderKey, LITERAL_WARNING, type ProviderWorld } from "../../config/sources/providers.ts";
import { type GivenValue, type PropertiesFile, readArgumentSettings, readFileSettings } from "../../config/sources/sources.ts";
import type { ReadFile } from "../../security/certificates.ts";
import type { Place } from "../client-connection.ts";
import { TAKEOVER_WAIT_MS } from "../kafka-client.ts";
import type { HttpRegistry } from "../registry/over-http.ts";
import { type Take, withDialects } from "./client-dialects.ts";
import { type ClientSecurity, getSecurityProtocol, readClientSecurity } from "./client-security.ts";
import { type RegistryRequest, readRegistrySettings } from "./registry-settings.ts";
import type { TokenWorld } from "./token-source.ts";

export const DEFAULT_BOOTSTRAP = "127.0.0.1:9092";
const DEFAULT_PORT = 9092;

export interface OwnProperties {
  /** The values of those client properties that the subcommand interprets itself (`ownKeys`), as far as the user has set them. */
  readonly values: ReadonlyMap<string, string>;
  /** The names of the properties that the user has set but that have no effect, formatted for display. */
  readonly unusedKeys: readonly string[];
}

export interface ClientSettings extends ClientSecurity {
  readonly bootstrap: readonly Place[];
  readonly clientId: string;
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly retries: number;
  readonly retryBackoffMs: number;
  /** How long an unavailable leader or coordinator is retried. It is 0 if the user has set `retries`. */
  readonly takeoverWaitMs: number;
  /** How long a coordinator that is still loading is retried. It is 0 if the user has set `retries`. */
  readonly loadWaitMs: number;
  /** The schema registry to reach over HTTP. It is absent if the subcommand needs none, or reaches it through the brokers. */
  readonly registry?: HttpRegistry;
  /** The settings that the subcommand reads itself. They are present only if the input has `ownKeys`. */
  readonly properties?: OwnProperties;
  /**
   * A one-line warning for the user, or undefined. It names the properties that have no effect, and those with placeholders that were not
   * resolved.
   */
  readonly warning: string | undefined;
}

export interface ClientSettingsInput {
  /** The value of `--bootstrap-server`. If it is undefined, `bootstrap.servers` of the properties applies, or else 127.0.0.1:9092. */
  readonly bootstrapServer: string | undefined;
  /** The values of `--command-property`, each as "KEY=VALUE". They override the properties file. */
  readonly properties: readonly string[];
  readonly file: PropertiesFile | undefined;
  /** Reads the certificate files that the settings name. */
  readonly readFile?: ReadFile;
  /** The environment variables and files for config providers, and for the JAAS file that KAFKA_OPTS names. By default there are none. */
  readonly world?: ProviderWorld;
  /**
   * The HTTP client, clock and Kerberos library for OAuth tokens and Kerberos tickets. The default has the system's HTTP client and clock,
   * and no Kerberos.
   */
  readonly tokenWorld?: Partial<TokenWorld>;
  /**
   * Replacements for the CLI's default client id and timeouts. If they are given, there is no default address either, so
   * `bootstrap.servers` must be set.
   */
  readonly defaults?: Pick<ClientSettings, "clientId" | "connectTimeoutMs" | "requestTimeoutMs">;
  /** Where to find the schema registry's URL. It is set only for a subcommand that uses a registry. */
  readonly registry?: RegistryRequest | undefined;
  /** The names of the client properties that the subcommand interprets itself, such as `linger.ms` for `weir bench`. */
  readonly ownKeys?: readonly string[] | undefined;
}

/** Parses "HOST[:PORT][,...]", such as "[::1]:9092". As in Kafka, a listener's name before "://" has no meaning. Throws Trouble "usage". */
export function parseBootstrap(text: string, name = "--bootstrap-server"): readonly Place[] {
  return text.split(",").map((each) => {
    const match = /^(?:(?!https?:)[\w.%-]+:\/\/)?(?:\[([0-9a-fA-F:.]+)\]|([^:[\]\s/]+))(?::(\d{1,5}))?$/.exec(each.trim());
    const port = Number(match?.[3] ?? DEFAULT_PORT);
    const host = match?.[1] ?? match?.[2];
    if (host === undefined || port < 1 || port > 65_535) throw invalidValue(name, text, "write HOST:PORT[,HOST:PORT]");
    return { host, port };
  });
}

/**
 * The default bootstrap addresses. If the user has named no broker, `ClientSettings.bootstrap` is this same array, so `===` detects that.
 */
export const DEFAULT_PLACES = parseBootstrap(DEFAULT_BOOTSTRAP);

/** How long to retry a coordinator that is loading millions of offsets. Kafka's tools wait as long (`default.api.timeout.ms`). */
const LOAD_WAIT_MS = 60_000;

const NUMBERS = {
  "socket.connection.setup.timeout.ms": 10_000,
  "request.timeout.ms": 30_000,
  retries: 5,
  "retry.backoff.ms": 100,
} as const;

/**
 * Removes the spaces around a setting's value. The password of a key store or a key is not trimmed, because it may really end with a space.
 * It is later tried both with and without the spaces.
 */
function trimValue(key: string, value: string): string {
  return /^ssl\..*\.password$/.test(key) && value.trim() !== "" ? value : value.trim();
}

/**
 * Builds a Kafka client's settings from the properties file and the command line. Throws a Trouble with exit code 2 for an invalid setting,
 * and the Trouble "tls-bad-certificate" for an unusable certificate.
 */
export function readClientSettings(input: ClientSettingsInput): ClientSettings {
  const { world = { environment: {}, files: NO_FILES } } = input;
  const given = [...readClientFile(input.file), ...readArgumentSettings("--command-property", input.properties, "usage")];
  const providers = new ConfigProviders(given, world);
  const unused = new Map(given.filter(({ key }) => !isProviderKey(key)).map((each) => [each.key, each]));
  const missing = new Set<string>();
  const values = new Map<string, string>();
  const take: Take = (key) => {
    const set = unused.get(key);
    if (!given.some((each) => each.key === key)) missing.add(key);
    unused.delete(key);
    const value = set === undefined ? undefined : trimValue(key, providers.resolve(key, set).value);
    if (value !== undefined && input.ownKeys?.includes(key)) values.set(key, value);
    return value;
  };
  let settings: Omit<ClientSettings, "warning">;
  try {
    settings = providers.hidingValues(() => takeSettings(withDialects(take, world), input));
    for (const key of input.ownKeys ?? []) take(key);
  } finally {
    // The check for mistyped names also runs if parsing has thrown, and its error then replaces that one. "Did you mean ...?" explains the
    // problem better than an error about a missing setting.
    refuseMistypedSecurity(unused.values(), missing);
  }
  const unusedKeys = [...unused.values()].map(({ shownKey }) => shownKey).sort();
  const warnings = [
    ["client settings without effect", unusedKeys],
    [LITERAL_WARNING, providers.literalKeys],
  ] as const;
  const lines = warnings.filter(([, keys]) => keys.length > 0).map(([message, keys]) => `${message}: ${keys.join(", ")}`);
  const servers = input.bootstrapServer ?? given.findLast(({ key }) => key === "bootstrap.servers")?.value ?? "";
  const named = /\b((?:SASL_)?(?:PLAINTEXT|SSL)):\/\//i.exec(servers)?.[1]?.toUpperCase();
  const protocol = getSecurityProtocol(settings);
  if (named !== undefined && named !== protocol)
    lines.push(`${named}:// before a broker has no effect, and security.protocol is ${protocol}`);
  return {
    ...settings,
    ...(input.ownKeys && { properties: { values, unusedKeys } }),
    warning: lines.length === 0 ? undefined : lines.join("; "),
  };
}

/**
 * Parses a properties file. Backslashes in `sasl.username` and `sasl.password` are literal, because only librdkafka has these settings, and
 * it knows no escapes.
 */
function readClientFile(file: PropertiesFile | undefined): readonly GivenValue[] {
  const text = file?.text.replace(/^[ \t]*sasl\.(username|password)[ \t]*=.*$/gm, (line) => line.replaceAll("\\", "\\\\")) ?? "";
  return readFileSettings(file && { path: file.path, text });
}

function takeSettings(take: Take, input: ClientSettingsInput): Omit<ClientSettings, "warning"> {
  const { bootstrapServer, readFile, registry: request, defaults, tokenWorld } = input;
  const takeNumber = (key: keyof typeof NUMBERS, given = take(key), fallback: number = NUMBERS[key]): number => {
    const text = given ?? String(fallback);
    const parsed = parseSettingValue(key, text);
    if ("text" in parsed && /^\d+$/.test(parsed.text)) return Math.min(Number(parsed.text), 2 ** 31 - 1);
    throw usage(
      `invalid client setting ${key}=${hideSecrets(text)}`,
      "problem" in parsed ? parsed.problem : "use an integer of at least 0",
    );
  };
  const [named, retries] = [take("bootstrap.servers"), take("retries")];
  if (defaults !== undefined && !named) throw usage("bootstrap.servers is not set", "write bootstrap.servers=HOST:PORT[,HOST:PORT]");
  const servers = bootstrapServer ?? named;
  const bootstrap =
    servers === undefined ? DEFAULT_PLACES : parseBootstrap(servers, bootstrapServer === undefined ? "bootstrap.servers" : undefined);
  const context = { askWeb, clock: new SystemClock(), ...tokenWorld, readFile, bootstrap, environment: input.world?.environment ?? {} };
  const security: ClientSecurity = request?.ownsFile === true ? {} : readClientSecurity(take, context);
  const registry = request && readRegistrySettings(take, request, security.login, readFile);
  return {
    ...security,
    ...(registry === undefined ? {} : { registry }),
    bootstrap,
    clientId: take("client.id") ?? defaults?.clientId ?? "weir-cli",
    connectTimeoutMs: takeNumber("socket.connection.setup.timeout.ms", undefined, defaults?.connectTimeoutMs),
    requestTimeoutMs: takeNumber("request.timeout.ms", undefined, defaults?.requestTimeoutMs),
    retries: takeNumber("retries", retries),
    takeoverWaitMs: retries === undefined ? TAKEOVER_WAIT_MS : 0,
    loadWaitMs: retries === undefined ? LOAD_WAIT_MS : 0,
    retryBackoffMs: takeNumber("retry.backoff.ms"),
  };
}

/**
 * Rejects an unused key that looks like a typo of a security setting. With a mistyped `security.protocol`, for example, a command would
 * silently use no TLS. `missing` has the settings that were looked up and are not set.
 */
function refuseMistypedSecurity(unused: Iterable<GivenValue>, missing: ReadonlySet<string>): void {
  const candidates = [...missing].filter((key) => /^(security|ssl|sasl)\./.test(key));
  for (const { key, source } of unused) {
    const meant = SETTINGS.has(key) ? undefined : findMistypedKey(key, candidates);
    if (meant !== undefined) throw usage(`${key} (${source}) is not a known client setting`, `did you mean ${meant}?`);
  }
}
