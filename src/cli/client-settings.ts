/** `--bootstrap-server` and `--command-config`: what a verb needs to reach a cluster, from text. Reads nothing but the certificates that the settings name. */
import type { Place } from "../client/client-connection.ts";
import { parseProperties } from "../config/properties.ts";
import type { ReadFile } from "../security/certificates.ts";
import { type ClientSecurity, readClientSecurity } from "./client-security.ts";
import { invalidValue, usage } from "./output.ts";

export const DEFAULT_BOOTSTRAP = "127.0.0.1:9092";
const DEFAULT_PORT = 9092;

export interface ClientSettings extends ClientSecurity {
  readonly bootstrap: readonly Place[];
  readonly clientId: string;
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly retries: number;
  readonly retryBackoffMs: number;
  /** One line for all keys without effect. */
  readonly warning: string | undefined;
}

export interface ClientSettingsInput {
  /** As given on the command line; undefined: the file's, else 127.0.0.1:9092. */
  readonly bootstrapServer: string | undefined;
  /** "KEY=VALUE" each; win over the file. */
  readonly properties: readonly string[];
  readonly file: { readonly path: string; readonly text: string } | undefined;
  /** For the certificates that the settings name. */
  readonly readFile?: ReadFile;
}

/** "HOST[:PORT][,...]", "[::1]:9092". Throws Trouble "usage". */
export function parseBootstrap(text: string, name = "--bootstrap-server"): readonly Place[] {
  return text.split(",").map((each) => {
    const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^:[\]\s/]+))(?::(\d{1,5}))?$/.exec(each.trim());
    const port = Number(match?.[3] ?? DEFAULT_PORT);
    const host = match?.[1] ?? match?.[2];
    if (host === undefined || port < 1 || port > 65_535) throw invalidValue(name, text, "write HOST:PORT[,HOST:PORT]");
    return { host, port };
  });
}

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

/** Throws Trouble "usage" (exit code 2) for an invalid value, and "tls-bad-certificate". */
export function readClientSettings({ bootstrapServer, properties, file, readFile }: ClientSettingsInput): ClientSettings {
  const values = new Map<string, string>();
  for (const { key, value } of file === undefined ? [] : parseProperties(file.text, file.path)) values.set(key, trimValue(key, value));
  for (const property of properties) {
    const equals = property.indexOf("=");
    if (equals <= 0) throw invalidValue("--command-property", property, "write KEY=VALUE");
    const key = property.slice(0, equals).trim();
    values.set(key, trimValue(key, property.slice(equals + 1)));
  }
  const take = (key: string): string | undefined => {
    const value = values.get(key);
    values.delete(key);
    return value;
  };
  const takeNumber = (key: keyof typeof NUMBERS): number => {
    const text = take(key) ?? String(NUMBERS[key]);
    if (/^\d{1,10}$/.test(text)) return Math.min(Number(text), 2 ** 31 - 1);
    throw usage(`invalid client setting ${key}=${text}`, "use an integer of at least 0");
  };
  const named = take("bootstrap.servers");
  const settings = {
    ...readClientSecurity(take, readFile),
    bootstrap:
      bootstrapServer === undefined && named !== undefined
        ? parseBootstrap(named, "bootstrap.servers")
        : parseBootstrap(bootstrapServer ?? DEFAULT_BOOTSTRAP),
    clientId: take("client.id") ?? "weir-cli",
    connectTimeoutMs: takeNumber("socket.connection.setup.timeout.ms"),
    requestTimeoutMs: takeNumber("request.timeout.ms"),
    retries: takeNumber("retries"),
    retryBackoffMs: takeNumber("retry.backoff.ms"),
  };
  const unused = [...values.keys()].sort();
  const warning = unused.length === 0 ? undefined : `client settings without effect: ${unused.join(", ")}`;
  return { ...settings, warning };
}
