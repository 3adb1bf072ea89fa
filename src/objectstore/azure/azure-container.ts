/**
 * Parses `az://` URLs, which name a container of Azure Blob Storage. This file must not import Azure's SDK, which is loaded only on demand.
 */
import type { Environment } from "../../base/system/process-environment.ts";
import { findUnknownOption, splitOptions } from "../../base/text/place-options.ts";

export interface AzureContainer {
  readonly account: string;
  readonly container: string;
  readonly prefix: string;
  /** The URL of the Blob service, without a trailing slash. An emulator's URL has the account as its path. */
  readonly endpoint: string;
}

type Fail = (expected: string) => Error;

export const AZURE_FORM = "az://CONTAINER/PREFIX?account=NAME";
export const BLOB_ROLE = "Storage Blob Data Contributor";
export const PUBLIC_SUFFIX = "core.windows.net";
export const CONTAINER_NAME = /^(?=.{3,63}$)[a-z0-9]+(?:-[a-z0-9]+)*$/;
export const ACCOUNT_NAME = /^[a-z0-9]{3,24}$/;

const NO_SECRETS = `${AZURE_FORM}, without a key or a SAS; put them in AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN`;
const NO_SECONDARY = `${AZURE_FORM}, with the primary endpoint; a -secondary one lags behind it`;
const SECRET_OPTION = /^(?:sig|sv|sp|se)$|key|sas|token|secret/i;

/**
 * Parses the text after `az://`, and throws `fail(expected)` if it is invalid. If the URL names no account, the environment must name it.
 */
export function parseAzureContainer(rest: string, fail: Fail, environment: Environment): AzureContainer {
  const place = splitOptions(rest);
  if (/^[^/]*:.*@/.test(rest) || [...place.options.keys()].some((name) => SECRET_OPTION.test(name))) throw fail(NO_SECRETS);
  const option = findUnknownOption(place, ["account", "endpoint"]);
  if (option !== undefined) throw fail(`${AZURE_FORM}&endpoint=URL; ${/^[\w.-]{1,30}$/.test(option) ? option : "this"} is not an option`);
  if (new URLSearchParams(rest.slice(place.path.length)).size > place.options.size) throw fail(`${AZURE_FORM}, with each option once`);
  const [container = "", ...parts] = place.path.replace(/\/+$/, "").split("/");
  if (!CONTAINER_NAME.test(container)) {
    const rule = `${AZURE_FORM}, with a container name of 3 to 63 small letters, digits and single dashes`;
    throw fail(rewriteAzureUrl(`az://${rest}`) ?? rule);
  }
  if (parts.includes("")) throw fail(`${AZURE_FORM}, with a prefix that has no empty part`);
  const connection = readConnectionString(environment);
  const named = place.options.get("endpoint");
  const inEndpoint = named === undefined ? undefined : findAccount(checkEndpoint(named, fail));
  const account = place.options.get("account") ?? inEndpoint ?? readOwnAccount(environment);
  if (account === undefined) throw fail(`${AZURE_FORM}, or the storage account's name in AZURE_STORAGE_ACCOUNT`);
  if (account.endsWith("-secondary")) throw fail(NO_SECONDARY);
  if (!ACCOUNT_NAME.test(account)) throw fail(`${AZURE_FORM}, with an account name of 3 to 24 small letters and digits`);
  if (inEndpoint !== undefined && inEndpoint !== account) throw fail(`${AZURE_FORM}, with an endpoint of the same account`);
  const own = readOwnAccount(environment) === account ? connection : new Map<string, string>();
  const usual = `${own.get("defaultendpointsprotocol") ?? "https"}://${account}.blob.${own.get("endpointsuffix") ?? PUBLIC_SUFFIX}`;
  return { account, container, prefix: parts.join("/"), endpoint: checkEndpoint(named ?? own.get("blobendpoint") ?? usual, fail) };
}

/** Validates the endpoint, and returns it without a trailing slash. */
export function checkEndpoint(text: string, fail: Fail): string {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) throw fail(`${AZURE_FORM}, with an endpoint that begins with http:// or https://`);
  if (url.href !== url.origin + url.pathname) throw fail(NO_SECRETS);
  if (/^[^.]+-secondary\./.test(url.hostname) || /-secondary\/*$/.test(url.pathname)) throw fail(NO_SECONDARY);
  if (/^\w+\.dfs\./.test(url.hostname)) throw fail(`${AZURE_FORM}, with the account's blob endpoint instead of its dfs endpoint`);
  if (url.pathname !== "/" && /^\w+\.blob\./.test(url.hostname)) throw fail(`${AZURE_FORM}, with an endpoint that has no path`);
  return url.href.replace(/\/+$/, "");
}

/** Returns the account in the endpoint's host name, or undefined if the host is not Azure's, such as an emulator or a custom domain. */
function findAccount(endpoint: string): string | undefined {
  return /^https?:\/\/([a-z0-9]+)\.(?:\w+\.)?blob\./.exec(endpoint)?.[1];
}

/** Returns the account that the key or the SAS in the environment belongs to, or undefined if no variable names it. */
export function readOwnAccount(environment: Environment): string | undefined {
  const connection = readConnectionString(environment);
  const connected = connection.get("accountname") ?? findAccount(connection.get("blobendpoint") ?? "");
  return connected ?? (environment.AZURE_STORAGE_ACCOUNT?.trim() || undefined);
}

/** Returns the fields of `AZURE_STORAGE_CONNECTION_STRING`, keyed by their names in lower case. */
export function readConnectionString(environment: Environment): ReadonlyMap<string, string> {
  const fields = (environment.AZURE_STORAGE_CONNECTION_STRING ?? "").matchAll(/(?:^|;)\s*(\w+)=([^;]+)/g);
  return new Map(fields.map(([, name = "", value = ""]) => [name.toLowerCase(), value.trim()]));
}

/** Converts an address from Azure's portal or from Hadoop to the equivalent `az://` URL. Returns undefined for any other text. */
export function rewriteAzureUrl(text: string): string | undefined {
  const pattern =
    /^(?:https?|abfss?|wasbs?|az|azure):\/\/(?:([a-z0-9-]+)@)?([a-z0-9]+)(?:-secondary)?\.(?:blob|dfs)\.([a-z.]+)([\w./=+@-]*)/;
  const [, inHost, account, suffix, path = ""] = pattern.exec(text) ?? [];
  if (account === undefined) return undefined;
  const folder = `${inHost ?? ""}${path}`.replace(/^\/+|\/+$/g, "") || "CONTAINER";
  return `az://${folder}?${suffix === PUBLIC_SUFFIX ? `account=${account}` : `endpoint=https://${account}.blob.${suffix}`}`;
}
