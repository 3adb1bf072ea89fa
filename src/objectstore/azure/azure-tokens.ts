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
import type { Identity } from "./azure-login.ts";

/** The OAuth scope of Azure Storage. It is the same in Azure's national clouds. */
const SCOPE = "https://storage.azure.com/.default";
const PASSING_CODES = /\b(?:network_error|endpoints_resolution_error|temporarily_unavailable|server_error)\b/;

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
  // The runtime's error for an invalid header would reveal the token.
  if (found === null || !/^[!-~]+$/.test(found.token)) throw new Error("the response has no usable token");
  return { token: found.token, endMs: found.expiresOnTimestamp };
}

/**
 * Returns whether an error of `fetchToken` may be transient. A machine's metadata service returns 404 and 410 while it is being updated.
 */
export function isPassing(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { status = 0 } = (error.cause ?? {}) as { status?: number };
  // For identities other than managed ones, the library's error has no HTTP status. So its message is searched too.
  return status >= 500 || [404, 408, 410, 429].includes(status) || PASSING_CODES.test(error.message);
}

function makeCredential(identity: Identity): TokenCredential {
  const retryOptions = { maxRetries: 0 };
  if (identity.kind === "managed")
    return new ManagedIdentityCredential({ retryOptions, ...(identity.clientId && { clientId: identity.clientId }) });
  const { tenantId, clientId, authorityHost } = identity;
  // Instance discovery is disabled, because it would ask Azure's public cloud about an authority host that the operator has named.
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
