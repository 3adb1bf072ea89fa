/**
 * Finds the credentials for an Azure storage account in the environment. The variables are those of Azure's command line and libraries.
 * This file must not load Azure's library, and no message repeats a variable's value.
 */
import type { Environment } from "../../base/system/process-environment.ts";
import { mistake, type Trouble } from "../../base/trouble.ts";
import { readConnectionString, readOwnAccount } from "./azure-container.ts";

/**
 * The credentials for an Azure storage account: an account key, a shared access signature (SAS) or an identity. `source` says where they
 * come from, for messages.
 */
export type AzureLogin = { readonly source: string } & (
  | { readonly kind: "key"; readonly key: Uint8Array }
  | { readonly kind: "sas"; readonly query: string; readonly endMs: number | undefined }
  | Identity
);

interface Application {
  readonly tenantId: string;
  readonly clientId: string;
  readonly authorityHost: string | undefined;
}

/** A principal of Microsoft Entra ID. */
export type Identity =
  | (Application & { readonly kind: "secret"; readonly secret: string })
  | (Application & { readonly kind: "certificate"; readonly path: string; readonly password: string | undefined })
  | (Application & { readonly kind: "workload"; readonly path: string })
  | { readonly kind: "managed"; readonly clientId: string | undefined };

const CONNECTION = "AZURE_STORAGE_CONNECTION_STRING";

function refuse(message: string, remedy: string): Trouble {
  return mistake("store-no-credentials", message, remedy);
}

/**
 * Chooses the credentials for `account`. A key or a SAS in the environment is ignored if the environment says that it belongs to another
 * account. Throws the error "store-no-credentials" if the variables are invalid.
 */
export function chooseLogin(account: string, environment: Environment): AzureLogin {
  const secret = (readOwnAccount(environment) ?? account) === account ? findAccountSecret(environment) : undefined;
  return secret ?? chooseIdentity(environment);
}

function findAccountSecret(environment: Environment): AzureLogin | undefined {
  const { AZURE_STORAGE_KEY: key, AZURE_STORAGE_SAS_TOKEN: sas } = environment;
  const names = [CONNECTION, "AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN"].filter((name) => environment[name]);
  if (names.length > 1) throw refuse(`${names.join(" and ")} are set together`, "Keep only one of them.");
  if (key) return toKeyLogin(key, "AZURE_STORAGE_KEY");
  if (sas) return toSasLogin(sas, "AZURE_STORAGE_SAS_TOKEN");
  if (names.length === 0) return undefined;
  const connection = readConnectionString(environment);
  const [accountKey, signature] = [connection.get("accountkey"), connection.get("sharedaccesssignature")];
  if (accountKey !== undefined) return toKeyLogin(accountKey, CONNECTION);
  if (signature !== undefined) return toSasLogin(signature, CONNECTION);
  throw refuse(
    `${CONNECTION} has neither AccountKey nor SharedAccessSignature`,
    "Copy the whole connection string, or unset the variable.",
  );
}

export function toKeyLogin(text: string, source: string): AzureLogin {
  if (/^(?:[A-Za-z0-9+/]{4})+(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(text.trim())) {
    return { kind: "key", source, key: Buffer.from(text.trim(), "base64") };
  }
  throw refuse(`the account key in ${source} is not Base64`, "Copy the whole key from the storage account's access keys.");
}

export function toSasLogin(text: string, source: string): AzureLogin {
  const query = text.trim().replace(/^\?/, "");
  const fields = new URLSearchParams(query);
  if (/[^!-~]|[#?]/.test(query) || !fields.get("sig") || !fields.get("sv")) {
    throw refuse(`${source} has no shared access signature`, "Give the part of the SAS URL after the question mark, with sv= and sig=.");
  }
  // `se` is the expiry of the SAS, and `ske` that of the key of a user delegation SAS. The earlier one applies. A SAS with a stored access
  // policy may have neither.
  const ends = ["se", "ske"].map((name) => Date.parse(fields.get(name) ?? "")).filter(Number.isFinite);
  return { kind: "sas", source, query, endMs: ends.length === 0 ? undefined : Math.min(...ends) };
}

/** Chooses an identity in the order of `DefaultAzureCredential`, but never the login of a developer tool such as the Azure CLI. */
export function chooseIdentity(environment: Environment): AzureLogin {
  const read = (name: string): string | undefined => environment[name]?.trim() || undefined;
  const [tenantId, clientId] = [read("AZURE_TENANT_ID"), read("AZURE_CLIENT_ID")];
  const source = ["AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_FEDERATED_TOKEN_FILE"].find(read);
  if (source === undefined) return { kind: "managed", source: "the managed identity", clientId };
  if (tenantId === undefined || clientId === undefined) {
    throw refuse(`${source} is set without AZURE_TENANT_ID and AZURE_CLIENT_ID`, `Set both, or unset ${source}.`);
  }
  const [application, value] = [{ source, tenantId, clientId, authorityHost: read("AZURE_AUTHORITY_HOST") }, read(source) ?? ""];
  if (source === "AZURE_CLIENT_SECRET") return { ...application, kind: "secret", secret: value };
  if (source === "AZURE_FEDERATED_TOKEN_FILE") return { ...application, kind: "workload", path: value };
  return { ...application, kind: "certificate", path: value, password: environment.AZURE_CLIENT_CERTIFICATE_PASSWORD || undefined };
}
