/**
 * Gets access tokens of Microsoft Entra ID through Azure's library. Only a store without a key or a SAS loads this file. It uses the
 * specific credential classes, because `DefaultAzureCredential` may also start developer tools such as the Azure CLI.
 */
import {
  ClientCertificateCredential,
  ClientSecretCredential,
  ManagedIdentityCredential,
  type TokenCredential,
  WorkloadIdentityCredential,
} from "@azure/identity";
import type { SourceFault } from "../http/credential-source.ts";
import type { Identity } from "./azure-login.ts";

/** The OAuth scope of Azure Storage. It is the same in Azure's national clouds. */
const SCOPE = "https://storage.azure.com/.default";
const NETWORK_CODES = /\b(?:network_error|endpoints_resolution_error)\b/;
const PASSING_CODES = /\b(?:temporarily_unavailable|server_error)\b/;

export interface AzureToken {
  readonly token: string;
  readonly endMs: number;
}

/**
 * Makes one attempt to get a token. Each attempt creates a new credential object, so certificate and token files are read again. Only a
 * managed identity's token may come from a cache.
 */
export async function fetchToken(identity: Identity): Promise<AzureToken> {
  const found = await makeCredential(identity).getToken(SCOPE);
  // A token that is not valid in an HTTP header is rejected here. Otherwise the runtime would throw an error that quotes the secret token.
  if (found === null || !/^[!-~]+$/.test(found.token)) throw new Error("the response has no usable token");
  return { token: found.token, endMs: found.expiresOnTimestamp };
}

/**
 * Classifies the failure of a request for an Azure access token. Status 404 and 410 count as temporary, because Azure's instance metadata
 * service returns them while it is being updated.
 */
export function classifyTokenError(error: unknown, { kind }: Identity): SourceFault {
  if (!(error instanceof Error)) return "missing";
  const { status = 0 } = (error.cause ?? {}) as { status?: number };
  // For identities other than managed ones, the library's error has no HTTP status. So its message is searched too.
  if (status >= 500 || [404, 408, 410, 429].includes(status) || PASSING_CODES.test(error.message)) return "unavailable";
  // Azure's SDK reports a network error when the token service cannot be reached, and also when it returns an error page that is not JSON.
  if (NETWORK_CODES.test(error.message)) return "unreachable";
  return kind !== "managed" && /\bAADSTS\d|\binvalid_(?:client|grant)\b/.test(error.message) ? "denied" : "missing";
}

function makeCredential(identity: Identity): TokenCredential {
  const retryOptions = { maxRetries: 0 };
  if (identity.kind === "managed")
    return new ManagedIdentityCredential({ retryOptions, ...(identity.clientId && { clientId: identity.clientId }) });
  const { tenantId, clientId, authorityHost } = identity;
  // Azure's SDK normally validates the login server (the authority host) by asking Azure's public cloud about it. This "instance discovery"
  // is disabled, because the operator has chosen that server.
  const options = { retryOptions, disableInstanceDiscovery: true, ...(authorityHost && { authorityHost }) };
  switch (identity.kind) {
    case "secret":
      return new ClientSecretCredential(tenantId, clientId, identity.secret, options);
    case "certificate": {
      const certificate = { certificatePath: identity.path, ...(identity.password && { certificatePassword: identity.password }) };
      return new ClientCertificateCredential(tenantId, clientId, certificate, options);
    }
    case "workload":
      return new WorkloadIdentityCredential({ ...options, tenantId, clientId, tokenFilePath: identity.path });
  }
}
