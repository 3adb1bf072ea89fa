/** Registers `az://` (Azure Blob Storage) as a kind of object store. */
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import {
  AZURE_FORM,
  type AzureContainer,
  BLOB_ROLE,
  PUBLIC_SUFFIX,
  parseAzureContainer,
  rewriteAzureUrl,
} from "../azure/azure-container.ts";
import type { AzureLogin } from "../azure/azure-login.ts";
import type { StorePrices } from "../store-usage.ts";
import type { StoreKind, StorePlace } from "./store-kind.ts";
import { AZURE } from "./vendors.ts";

/** Azure's prices for the hot tier with zone-redundant storage in East US 2, in dollars for 1,000 requests and for a GB-month. */
const AZURE_PRICES: StorePrices = { writes: 0.00625, reads: 0.0004, storage: 0.023 };

const permit = (action: string, letter: string): string => `blobs/${action} (the role ${BLOB_ROLE}, or "${letter}" in a SAS)`;
const PERMISSIONS = { put: permit("write", "w"), get: permit("read", "r"), list: permit("read", "l"), delete: permit("delete", "d") };

export const AZURE_KIND: StoreKind = {
  scheme: "az://",
  form: AZURE_FORM,
  parse: (rest, fail) => toAzurePlace(parseAzureContainer(rest, fail, readProcessEnvironment())),
  checkShared(rest, fail) {
    parseAzureContainer(
      rest,
      () => fail(`${AZURE_FORM}, with account= even if the environment names it, because other brokers read this URL`),
      {},
    );
  },
  rewrite: rewriteAzureUrl,
};

/** Returns the `StorePlace` for an Azure container. It uses the credentials `given`, or by default those of the environment. */
export function toAzurePlace(named: AzureContainer, given?: AzureLogin): StorePlace {
  const { account, container, prefix, endpoint } = named;
  const folder = prefix === "" ? "" : `/${prefix}`;
  const suffix = /^https:\/\/\w+\.blob\.(core\.[a-z.]+)$/.exec(endpoint)?.[1];
  // Table locations use the `dfs` host name, because all table readers understand it and derive the blob endpoint from it.
  const host = `${account}.dfs.${suffix ?? PUBLIC_SUFFIX}`;
  const findLogin = async () => given ?? (await import("../azure/azure-login.ts")).chooseLogin(account, readProcessEnvironment());
  return {
    name: `az://${container}${folder}`,
    uri: `abfss://${container}@${host}${folder}`,
    server: suffix === undefined ? new URL(endpoint).host : undefined,
    access: {
      "adls.account-name": account,
      ...(suffix !== undefined && suffix !== PUBLIC_SUFFIX && { "adls.account-host": `${account}.blob.${suffix}` }),
      // For a custom endpoint, such as an emulator, table readers need its URL. Iceberg's Java library takes that URL from this property,
      // although the property is named "connection-string".
      ...(suffix === undefined && { [`adls.connection-string.${host}`]: endpoint }),
    },
    logDir: `az://${container}/${prefix}`,
    keptIn: "region",
    vendor: AZURE,
    prices: AZURE_PRICES,
    permissions: PERMISSIONS,
    async inspect(use, parts) {
      const { inspectAccount } = await import("../azure/azure-findings.ts");
      return inspectAccount(named, await findLogin(), use, parts);
    },
    async open(parts) {
      const [{ HttpStore }, { AzureDialect }] = await Promise.all([import("../http/http-store.ts"), import("../azure/azure-dialect.ts")]);
      return new HttpStore(new AzureDialect(named, await findLogin(), parts.isForTables), { ...parts, prefix });
    },
  };
}
