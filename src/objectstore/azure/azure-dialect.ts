/**
 * Builds the requests and interprets the responses of Azure Blob Storage's REST API. Each object is a block blob, written by one request.
 *
 * - Azure verifies the CRC-64 of a write but does not keep it. So the CRC is also stored as blob metadata, and each read of a whole blob is
 *   verified against it.
 * - A storage account with a hierarchical namespace (Data Lake Storage) is allowed only for Iceberg tables. It lists folders as empty
 *   blobs, and a WAL would mistake such a blob for the empty object with which a failover fences it. Such an account is recognized from its
 *   responses to reads, so the check at startup needs no extra permission.
 */
import { messageOf } from "../../base/trouble.ts";
import { CRC64 } from "../http/checksums.ts";
import { SourceError, UNTRUSTED_SOURCE_REMEDY } from "../http/credential-source.ts";
import type { Dialect, HttpAnswer, Verdict } from "../http/dialect.ts";
import type { Expiring } from "../http/renewed-credentials.ts";
import { encodeUrlPart, type HttpRequest } from "../http/send-request.ts";
import { MAX_LIST_PAGE } from "../keys.ts";
import type { FolderPage, ObjectInfo } from "../object-store.ts";
import { storeTrouble } from "../troubles.ts";
import { judgeAnswer, parseBlobListing, toFacts } from "./azure-answers.ts";
import { type AzureContainer, BLOB_ROLE } from "./azure-container.ts";
import type { AzureLogin } from "./azure-login.ts";
import { signWithKey } from "./shared-key.ts";

/** The first API version that can start a listing at a given name. */
export const API_VERSION = "2026-02-06";
export const FLAT_REMEDY =
  "Use a storage account without a hierarchical namespace. An account with one (Data Lake Storage) can hold only tables.";

const CHECKSUM_HEADER = "x-ms-meta-weircrc64";

export interface AzureCredentials extends Expiring {
  /**
   * An access token, or the signature of a shared access signature (SAS). Error messages hide this value. It is "" when an account key is
   * used, because no request contains the key.
   */
  readonly secret: string;
}

export class AzureDialect implements Dialect<AzureCredentials> {
  readonly hasSuffixRanges = false;
  readonly checksum = CRC64;
  readonly remedies: Dialect<AzureCredentials>["remedies"];
  readonly #named: AzureContainer;
  readonly #login: AzureLogin;
  readonly #isForTables: boolean;

  /** Throws the Trouble "store-no-credentials" if a token would cross the network without TLS. */
  constructor(named: AzureContainer, login: AzureLogin, isForTables = false) {
    this.#named = named;
    this.#login = login;
    this.#isForTables = isForTables;
    this.remedies = listRemedies(named, login);
    if (
      login.kind === "key" ||
      login.kind === "sas" ||
      /^(?:https:|http:\/\/(?:127\.0\.0\.1|localhost|\[::1\])(?:[:/]|$))/.test(named.endpoint)
    )
      return;
    const context = { store: this.describe(named.prefix), operation: "open", key: "" };
    const detail = "a token of Microsoft Entra ID is only sent over https";
    throw storeTrouble("store-no-credentials", { ...context, detail, remedy: "Use an https:// endpoint, or set AZURE_STORAGE_KEY." });
  }

  describe(prefix: string): string {
    return `az://${this.#named.container}${prefix === "" ? "" : `/${prefix}`} (${this.#named.endpoint})`;
  }

  describeSource(): string {
    const login = this.#login;
    if (login.kind === "key" || login.kind === "sas") return `the ${login.kind === "key" ? "account key" : "SAS"} in ${login.source}`;
    return `Microsoft Entra ID, with ${login.source}${login.clientId === undefined ? "" : `, for the client ${login.clientId}`}`;
  }

  async askCredentials(): Promise<AzureCredentials> {
    const login = this.#login;
    if (login.kind === "key") return { secret: "" };
    if (login.kind === "sas") return { secret: /(?:^|&)sig=([^&]*)/.exec(login.query)?.[1] ?? "" };
    const { fetchToken, classifyTokenError } = await import("./azure-tokens.ts");
    try {
      const { token, endMs } = await fetchToken(login);
      return { secret: token, expiration: new Date(endMs) };
    } catch (error) {
      const said = login.kind === "secret" ? messageOf(error).replaceAll(login.secret, "[hidden]") : messageOf(error);
      const line = said
        .slice(0, 600)
        .replace(/\?[^\s"]+/g, "")
        .replace(/\s+/g, " ");
      const remedy = /certificate/i.test(line) && login.kind !== "certificate" ? UNTRUSTED_SOURCE_REMEDY : undefined;
      throw new SourceError(classifyTokenError(error, login), `no token for ${login.source}: ${line}`, remedy);
    }
  }

  authorize({ method, url, headers: own }: HttpRequest, { secret }: AzureCredentials, wallMs: number): HttpRequest {
    const login = this.#login;
    const headers = { ...own, "x-ms-version": API_VERSION, "x-ms-date": new Date(wallMs).toUTCString() };
    if (login.kind === "sas") {
      // Without the `api-version` parameter, Azure uses the API version of the SAS and ignores `x-ms-version`. The parameter is not signed,
      // so it can be replaced.
      const fields = login.query.split("&").filter((field) => !field.startsWith("api-version="));
      return { method, url: `${url}${url.includes("?") ? "&" : "?"}api-version=${API_VERSION}&${fields.join("&")}`, headers };
    }
    const authorization = login.kind === "key" ? signWithKey(this.#named.account, login.key, { method, url, headers }) : `Bearer ${secret}`;
    return { method, url, headers: { ...headers, authorization } };
  }

  toWrite(key: string, checksum: string, isCreate: boolean): HttpRequest {
    return this.#toRequest("PUT", key, {
      "content-type": "application/octet-stream",
      "x-ms-blob-type": "BlockBlob",
      "x-ms-content-crc64": checksum,
      [CHECKSUM_HEADER]: checksum,
      ...(isCreate && { "if-none-match": "*" }),
    });
  }

  toGet(key: string): HttpRequest {
    return this.#toRequest("GET", key);
  }

  toHead(key: string): HttpRequest {
    return this.#toRequest("HEAD", key);
  }

  toDelete(key: string): HttpRequest {
    return this.#toRequest("DELETE", key);
  }

  toList(prefix: string, startFrom: string | undefined, marker: string | undefined): HttpRequest {
    const parameters = Object.entries({ prefix, startFrom, marker }).map(([name, value]) =>
      value ? `&${name}=${encodeUrlPart(value)}` : "",
    );
    return this.toContainerRead(`restype=container&comp=list&maxresults=${MAX_LIST_PAGE}${parameters.join("")}`);
  }

  toContainerRead(query: string): HttpRequest {
    return { method: "GET", url: `${this.#named.endpoint}/${this.#named.container}?${query}`, headers: {} };
  }

  judge(answer: HttpAnswer): Verdict {
    const verdict = judgeAnswer(answer);
    const endMs = this.#login.kind === "sas" ? this.#login.endMs : undefined;
    const hasEnded = answer.status === 403 && endMs !== undefined && endMs <= Date.parse(answer.headers.get("date") ?? "");
    return hasEnded ? { meaning: "store-credentials-expired", said: `the SAS ended at ${new Date(endMs).toISOString()}` } : verdict;
  }

  isFromStore({ operation, status, headers }: HttpAnswer): boolean {
    this.#demandFlat(operation, headers.has("x-ms-resource-type"));
    const isExpected = operation === "get" ? headers.has("x-ms-blob-type") : status === (operation === "delete" ? 202 : 201);
    return isExpected && headers.has("x-ms-request-id");
  }

  findChecksum({ operation, headers }: HttpAnswer): string | undefined {
    return headers.get(operation === "get" ? CHECKSUM_HEADER : "x-ms-content-crc64") ?? undefined;
  }

  parseHead({ operation, headers }: HttpAnswer): Omit<ObjectInfo, "key"> | undefined {
    this.#demandFlat(operation, headers.has("x-ms-resource-type"));
    return headers.has("x-ms-blob-type") ? toFacts(headers.get("content-length"), headers.get("last-modified")) : undefined;
  }

  parseListing({ operation, text }: HttpAnswer): FolderPage | undefined {
    const listing = parseBlobListing(text);
    this.#demandFlat(operation, listing?.isHierarchical === true);
    return listing;
  }

  #toRequest(method: string, key: string, headers: HttpRequest["headers"] = {}): HttpRequest {
    const { endpoint, container } = this.#named;
    return { method, url: `${endpoint}/${container}/${key.split("/").map(encodeUrlPart).join("/")}`, headers };
  }

  #demandFlat(operation: string, isHierarchical: boolean): void {
    if (!isHierarchical || this.#isForTables) return;
    const detail = "the storage account has a hierarchical namespace, which also lists folders as empty blobs";
    throw storeTrouble("store-unordered-listing", {
      store: this.describe(this.#named.prefix),
      operation,
      key: "",
      detail,
      remedy: FLAT_REMEDY,
    });
  }
}

function listRemedies({ account, container }: AzureContainer, { kind, source }: AzureLogin): Dialect<AzureCredentials>["remedies"] {
  const restart = "Weir reads environment variables only at its start.";
  const [denied, expired] =
    kind === "key"
      ? [`Check that ${source} has a key of the account ${account}.`, `Put a current key of the account in ${source}. ${restart}`]
      : kind === "sas"
        ? [`Put a SAS for the container ${container} with the permissions rcwdl in ${source}.`, `Put a new SAS in ${source}. ${restart}`]
        : [
            `Assign the role ${BLOB_ROLE} on the container ${container} to this identity. A new assignment can take ten minutes.`,
            `Check ${source} in Microsoft Entra ID. Weir asks for a new token without a restart.`,
          ];
  return {
    "store-access-denied": denied,
    "store-credentials-expired": expired,
    "store-credentials-denied": expired,
    "store-no-credentials":
      "Give the machine a managed identity or the pod a workload identity. Or set AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET, or AZURE_STORAGE_KEY, or AZURE_STORAGE_SAS_TOKEN.",
    "store-no-bucket": `Create it with \`az storage container create --account-name ${account} --name ${container}\`, or correct object.store.`,
    "store-unreachable":
      "Correct the account or the endpoint in object.store, and check that its name can be resolved and reached from here.",
    "store-unordered-listing": `Use a server that has version ${API_VERSION} of the Blob API. An older one ignores startFrom.`,
  };
}
