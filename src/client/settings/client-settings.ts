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
import type { HttpRegistry } from "../registry/over-http.ts";
import { type Take, withDialects } from "./client-dialects.ts";
import { type ClientSecurity, readClientSecurity } from "./client-security.ts";
import { type RegistryRequest, readRegistrySettings } from "./registry-settings.ts";
import type { TokenWorld } from "./token-source.ts";

export const DEFAULT_BOOTSTRAP = "127.0.0.1:9092";
const DEFAULT_PORT = 9092;

export interface OwnProperties {
  /** The values of the `ownKeys` that are set. */
  readonly values: ReadonlyMap<string, string>;
  /** The unused keys, as messages show them. */
  readonly unusedKeys: readonly string[];
}

export interface ClientSettings extends ClientSecurity {
  readonly bootstrap: readonly Place[];
  readonly clientId: string;
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly retries: number;
  readonly retryBackoffMs: number;
  /** 0 if `retries` is set. */
  readonly takeoverWaitMs: number;
  /** 0 if `retries` is set. */
  readonly loadWaitMs: number;
  /** Absent if the subcommand needs no registry, or asks the brokers. */
  readonly registry?: HttpRegistry;
  /** Only with `ownKeys`. */
  readonly properties?: OwnProperties;
  /** One line for all keys without effect, and for placeholders that were not resolved. */
  readonly warning: string | undefined;
}

export interface ClientSettingsInput {
  /** The value from the command line. If undefined, the file's value applies, or else 127.0.0.1:9092. */
  readonly bootstrapServer: string | undefined;
  /** Each is "KEY=VALUE", and overrides the file. */
  readonly properties: readonly string[];
  readonly file: PropertiesFile | undefined;
  /** For the certificates that the settings name. */
  readonly readFile?: ReadFile;
  /** For providers and for the JAAS file of KAFKA_OPTS. Default: no variables and no files. */
  readonly world?: ProviderWorld;
  /** For tokens and tickets. Default: the system's web and clock, and no Kerberos. */
  readonly tokenWorld?: Partial<TokenWorld>;
  /** With these, the settings must name the brokers. */
  readonly defaults?: Pick<ClientSettings, "clientId" | "connectTimeoutMs" | "requestTimeoutMs">;
  /** For a subcommand that uses a schema registry. */
  readonly registry?: RegistryRequest | undefined;
  /** The keys that the subcommand reads itself. */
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

/** `bootstrap` is this very list if the user has named no broker. */
export const DEFAULT_PLACES = parseBootstrap(DEFAULT_BOOTSTRAP);

/** How long to retry an unavailable leader or coordinator. The takeover of a lost machine takes up to 5 s. */
const TAKEOVER_WAIT_MS = 6_000;
/** Kafka's tools wait as long for a coordinator that loads millions of offsets (`default.api.timeout.ms`). */
const LOAD_WAIT_MS = 60_000;

const NUMBERS = {
  "socket.connection.setup.timeout.ms": 10_000,
  "request.timeout.ms": 30_000,
  retries: 5,
  "retry.backoff.ms": 100,
} as const;

/** The password of a store or a key may really end with a blank. It is tried with and without it. */
function trimValue(key: string, value: string): string {
  return /^ssl\..*\.password$/.test(key) && value.trim() !== "" ? value : value.trim();
}

/** Throws a Trouble with exit code 2 for an invalid setting, and "tls-bad-certificate". */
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
    // A mistyped key is also the better explanation of an error about the missing one.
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
  const protocol = `${settings.login === undefined ? "" : "SASL_"}${settings.tls === undefined ? "PLAINTEXT" : "SSL"}`;
  if (named !== undefined && named !== protocol)
    lines.push(`${named}:// before a broker has no effect, and security.protocol is ${protocol}`);
  return {
    ...settings,
    ...(input.ownKeys && { properties: { values, unusedKeys } }),
    warning: lines.length === 0 ? undefined : lines.join("; "),
  };
}

/** Only librdkafka's tools have `sasl.password`, and they know no escapes. */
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

/** `missing` are the keys that were looked for and are not set. Without `security.protocol`, for example, a command would use no TLS. */
function refuseMistypedSecurity(unused: Iterable<GivenValue>, missing: ReadonlySet<string>): void {
  const candidates = [...missing].filter((key) => /^(security|ssl|sasl)\./.test(key));
  for (const { key, source } of unused) {
    const meant = SETTINGS.has(key) ? undefined : findMistypedKey(key, candidates);
    if (meant !== undefined) throw usage(`${key} (${source}) is not a known client setting`, `did you mean ${meant}?`);
  }
}
