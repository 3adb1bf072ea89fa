/** Parses the `abfss://` locations and the `adls.*` properties of external Iceberg catalogs. This file must not load Azure's library. */
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { Trouble } from "../../base/trouble.ts";
import { ACCOUNT_NAME, CONTAINER_NAME, checkEndpoint } from "../azure/azure-container.ts";
import { type AzureLogin, chooseIdentity, toKeyLogin, toSasLogin } from "../azure/azure-login.ts";
import { toAzurePlace } from "./azure-kind.ts";
import type { StorageAccess } from "./store-kind.ts";
import { type Fail, failForeignEndpoint, splitFolder, type UriKind } from "./uri-kind.ts";

/**
 * Matches CONTAINER@ACCOUNT.dfs.SUFFIX (or .blob.) in a table location from an Iceberg catalog. Only the suffixes of Azure's public and
 * national clouds are accepted, because any other host could be an attacker's.
 */
const AUTHORITY = /^([^@]+)@(([^.]+)\.(?:dfs|blob)\.(core\.(?:windows\.net|chinacloudapi\.cn|usgovcloudapi\.net)))$/;
const SOURCE = "the catalog's response";
const SAS = /^adls\.sas-token(?:\.|$)/;

export const AZURE_URIS: UriKind = {
  spellings: /^(?:abfs|wasb)s?:\/\//i,
  start: "abfss://",
  locate(path, access, own, fail) {
    const [authority = "", ...parts] = path.split("/");
    const [, container = "", host = "", account = "", suffix] = AUTHORITY.exec(authority) ?? [];
    if (!CONTAINER_NAME.test(container) || !ACCOUNT_NAME.test(account)) throw fail("abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH");
    const [dfsHost, atAzure] = [`${account}.dfs.${suffix}`, `https://${account}.blob.${suffix}`];
    const isOwnAccount = own.uri.split("/")[2]?.split("@")[1] === dfsHost;
    const ownEndpoint = isOwnAccount ? (own.access[`adls.connection-string.${dfsHost}`] ?? atAzure) : undefined;
    const endpoint = readEndpoint(findProperty(access, "adls.connection-string", host), fail) ?? ownEndpoint ?? atAzure;
    const given = readLogin(access, host, account, fail);
    if (given === undefined && endpoint !== ownEndpoint && endpoint !== atAzure) throw failForeignEndpoint(fail, endpoint);
    // If the catalog has sent no credentials, the broker uses its own. Its account key or SAS is valid only for its own storage account. So
    // for any other account it uses its Entra ID identity.
    const login = given ?? (endpoint === ownEndpoint ? undefined : chooseIdentity(readProcessEnvironment()));
    const { prefix, folder } = splitFolder(parts);
    return { place: toAzurePlace({ account, container, prefix, endpoint }, login), folder, login: JSON.stringify([endpoint, given]) };
  },
  properties:
    /^adls\.(?:sas-token(?:-expires-at-ms)?(?:\..+)?|connection-string\..+|account-(?:name|key)|auth\.shared-key\.account\.(?:name|key))$/,
  findEndMs(access) {
    const ends = Object.entries(access).flatMap(([name, value]) => {
      if (!SAS.test(name)) return /^adls\..*key$/.test(name) ? [Number.POSITIVE_INFINITY] : [];
      const stated = Number(access[name.replace("sas-token", "sas-token-expires-at-ms")]);
      return [stated || Date.parse(new URLSearchParams(value).get("se") ?? "") || Number.POSITIVE_INFINITY];
    });
    return ends.length === 0 ? undefined : Math.min(...ends);
  },
};

/** Returns the catalog property `name` for a storage account. Catalogs append either the host or the account to the property's name. */
function findProperty(access: StorageAccess, name: string, host: string): string | undefined {
  const hosts = [host, host.replace(".dfs.", ".blob."), host.replace(".blob.", ".dfs."), host.split(".")[0]];
  return hosts.map((end) => access[`${name}.${end}`]).find(Boolean);
}

function readEndpoint(text: string | undefined, fail: Fail): string | undefined {
  const refuse = () => fail("an adls.connection-string that is the URL of a primary endpoint, without a password and without parameters");
  return text === undefined ? undefined : checkEndpoint(text.replace(/^(https?:\/\/\w+)\.dfs\./, "$1.blob."), refuse);
}

function readLogin(access: StorageAccess, host: string, account: string, fail: Fail): AzureLogin | undefined {
  const isForAccount = (access["adls.account-name"] ?? access["adls.auth.shared-key.account.name"] ?? account) === account;
  const sas = findProperty(access, "adls.sas-token", host) ?? (isForAccount ? access["adls.sas-token"] : undefined);
  const key = isForAccount ? access["adls.auth.shared-key.account.key"] || access["adls.account-key"] : undefined;
  try {
    if (sas) return toSasLogin(sas, SOURCE);
    return key ? toKeyLogin(key, SOURCE) : undefined;
  } catch (error) {
    throw error instanceof Trouble ? fail("a whole SAS or account key from the catalog") : error;
  }
}
