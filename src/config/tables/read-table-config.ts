/** Reads the broker's settings for Iceberg tables (`table.*`) into a `TableConfig`, and checks that they are consistent. */
import { mistake } from "../../base/trouble.ts";
import type { Config } from "../config.ts";
import type { SettingName } from "../settings.ts";
import { parseObjectStore } from "../storage-urls.ts";
import type { OutsideCatalogConfig, TableConfig } from "../table-config.ts";
import { badValue } from "../values.ts";
import { type OtherPlaces, parseTableStore } from "./table-store.ts";

type Settings = OtherPlaces & Pick<Config, "getNumber" | "getBoolean" | "getStatic"> & { sourceOf(name: string): string };
type Auth = OutsideCatalogConfig["auth"];

/**
 * The share of the broker's memory limit that the child processes which write Iceberg tables may use by default. The rest is for the
 * broker's buffers and the schema decoder.
 */
const WORKERS_MEMORY_SHARE = 1 / 4;

/** Computes the default of `table.workers`, the number of worker processes for Iceberg tables. */
export function deriveWorkerCount(cores: number, memoryLimitBytes: number, workerMemoryBytes: number): number {
  return Math.max(1, Math.floor(Math.min(cores / 2, (memoryLimitBytes * WORKERS_MEMORY_SHARE) / workerMemoryBytes)));
}

/** Reads the settings for Iceberg tables. Throws the error "config-bad-value" if one is invalid. */
export function readTableConfig(config: Settings): TableConfig {
  const fail = (key: SettingName, expected: string) => badValue(key, config.get(key), expected, config.sourceOf(key));
  const namespace = config.get("table.namespace").toLowerCase();
  if (!/^[a-z0-9_]{1,200}$/.test(namespace)) throw fail("table.namespace", "one name of letters, digits and underscores, such as kafka");
  const [text, source] = [config.get("table.store"), config.sourceOf("table.store")];
  const store = config.getStatic("table.store") ? parseTableStore(text, source, config) : parseObjectStore(text, source);
  const catalog = readCatalog(config);
  const credentialsRole = config.get("table.credentials.role") || undefined;
  if (credentialsRole !== undefined) {
    if (catalog !== undefined)
      throw fail("table.credentials.role", "empty with table.catalog.uri, because that catalog serves the readers");
    if (store.keptIn !== "region")
      throw fail("table.credentials.role", `empty while the tables are in ${store.name}, which is not a bucket`);
    if (store.vendingSettings === undefined)
      throw fail("table.credentials.role", `empty while the tables are in ${store.vendor.service}, for which Weir vends no credentials`);
    if (!store.vendingSettings.roles.test(credentialsRole)) throw fail("table.credentials.role", store.vendingSettings.roleForm);
  }
  return {
    store,
    namespace,
    workers: config.getNumber("table.workers"),
    workerMemoryBytes: config.getNumber("table.worker.memory.bytes"),
    holdMs: Math.min(config.getNumber("table.hold.ms"), Number.MAX_SAFE_INTEGER),
    credentialsRole,
    catalog,
  };
}

/** The settings of the external Iceberg catalog that apply only with some values of `table.catalog.auth`, each with those values. */
const AUTH_SETTINGS: readonly (readonly [SettingName, readonly Auth[]])[] = [
  ["table.catalog.credential", ["bearer", "oauth2"]],
  ["table.catalog.oauth2.uri", ["oauth2"]],
  ["table.catalog.oauth2.scope", ["oauth2"]],
  ["table.catalog.signing.name", ["sigv4"]],
];

const refuse = (fault: string, remedy: string) => mistake("config-bad-value", fault, remedy);

function readCatalog(config: Settings): OutsideCatalogConfig | undefined {
  const find = (key: SettingName): string | undefined => config.get(key).trim() || undefined;
  const describe = (key: SettingName): string => `${key} is set (${config.sourceOf(key)})`;
  const auth = config.get("table.catalog.auth").toLowerCase() as Auth;
  const maintains = config.getBoolean("table.catalog.maintains");
  const uri = readUrl(config, "table.catalog.uri")?.replace(/\/+$/, "");
  if (uri === undefined) {
    const keys = ["table.catalog.warehouse" as const, ...AUTH_SETTINGS.map(([key]) => key)].filter(find);
    const [idle] = [
      ...keys,
      ...(auth === "none" ? [] : ["table.catalog.auth" as const]),
      ...(maintains ? ["table.catalog.maintains" as const] : []),
    ];
    if (idle === undefined) return undefined;
    throw refuse(`${describe(idle)}, and table.catalog.uri is not`, `set the URI of the external catalog, or remove ${idle}`);
  }
  if (/\/v1(\/config)?$/.test(uri)) throw badValue("table.catalog.uri", uri, "the part before /v1", config.sourceOf("table.catalog.uri"));
  for (const [key, readers] of AUTH_SETTINGS) {
    if (find(key) === undefined || readers.includes(auth)) continue;
    throw refuse(
      `${describe(key)}, and table.catalog.auth is ${auth}`,
      `set table.catalog.auth to ${readers.join(" or ")}, or remove ${key}`,
    );
  }
  const credential = find("table.catalog.credential");
  const lacks = (form: string) =>
    refuse(`table.catalog.auth is ${auth}, and its credential is missing`, `set table.catalog.credential to ${form}`);
  if (auth === "bearer" && credential === undefined) throw lacks("the token");
  if (auth === "oauth2" && !/^[^:]+:./.test(credential ?? "")) throw lacks("CLIENT_ID:SECRET");
  if (credential !== undefined && /[^ -~]/.test(credential)) {
    throw refuse("table.catalog.credential has a line break or a character outside ASCII", "set it to the credential alone, on one line");
  }
  return {
    uri,
    warehouse: find("table.catalog.warehouse"),
    auth,
    credential,
    oauth2Uri: readUrl(config, "table.catalog.oauth2.uri"),
    oauth2Scope: find("table.catalog.oauth2.scope"),
    signingName: find("table.catalog.signing.name"),
    maintains,
  };
}

/**
 * Reads a URL setting of the external catalog. It must have no password and no parameters, because readers of tables see the catalog's URI.
 */
function readUrl(config: Settings, key: SettingName): string | undefined {
  const text = config.get(key);
  if (text === "") return undefined;
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname) return url.href;
  const expected = "an https: or http: URL without a password and without parameters. Credentials belong in table.catalog.credential";
  throw badValue(key, text, expected, config.sourceOf(key));
}
