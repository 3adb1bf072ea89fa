/**
 * Gets a Google access token for a credential file, with `google-auth-library`. Only a process with such a file loads the library.
 *
 * The `type` field of the file selects the library's client class. `GoogleAuth` is never used, because it searches for credentials and may
 * start `gcloud`. A new client is created for each token, so the library caches nothing. The library's requests go through `sendForToken`,
 * which has a deadline and does not retry.
 */
import {
  type AuthClient,
  ExternalAccountAuthorizedUserClient,
  ExternalAccountClient,
  type ExternalAccountClientOptions,
  gaxios,
  Impersonated,
  JWT,
  UserRefreshClient,
} from "google-auth-library";
import type { Clock } from "../../base/clock.ts";
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { messageOf } from "../../base/trouble.ts";
import { isPassingStatus, SourceError, type SourceFault } from "../http/credential-source.ts";
import { type GoogleToken, isToken, quoteService, sendForToken } from "./token-requests.ts";

/**
 * The OAuth scope of the broker's Google access tokens. It is the broad one, because only from such a token can the broker derive the
 * restricted ("downscoped") tokens that it gives to readers of Iceberg tables. IAM roles still limit what the token allows.
 */
const SCOPES = ["https://www.googleapis.com/auth/cloud-platform"];
/** Google's token endpoint. The library hard-codes it, and ignores the `token_uri` of a credential file. */
const OAUTH_URL = "https://oauth2.googleapis.com/token";
const SECRET_FIELDS = ["assertion", "client_secret", "refresh_token", "subject_token"];
const USUAL_LIFETIME_MS = 3_600_000;
const NEW_FILE = "Use a service account key, or a file from `gcloud iam workload-identity-pools create-cred-config`.";
const LOG_IN = "Run `gcloud auth application-default login` again.";

const REMEDIES: Readonly<Record<string, string>> = {
  service_account: "Check that the key and its service account exist and are enabled, and that this machine's clock is right.",
  external_account: "Check the pool's provider and attribute condition, the credential source, and roles/iam.workloadIdentityUser.",
  impersonated_service_account: "Grant the source identity roles/iam.serviceAccountTokenCreator on the service account.",
  authorized_user: LOG_IN,
  external_account_authorized_user: LOG_IN,
};

/** Gets an access token with the parsed credential file. Rejects with a SourceError. `path` is only used in error messages. */
export async function askWithFile(file: JsonObject, path: string, clock: Clock): Promise<GoogleToken> {
  const exchange = new Exchange(isObject(file.source_credentials) ? file.source_credentials : file);
  try {
    const client = makeClient(file, path, exchange.transporter);
    let endMs: number | null | undefined;
    client.on("tokens", (tokens) => {
      endMs = tokens.expiry_date;
    });
    const { token } = await client.getAccessToken();
    if (!isToken(token)) throw new Error("the response has no token");
    endMs ??= client.credentials.expiry_date;
    return { token, lifetimeMs: exchange.lifetimeMs ?? (endMs ? endMs - clock.wallMs() : USUAL_LIFETIME_MS) };
  } catch (error) {
    if (error instanceof SourceError) throw error;
    const { failure, fault } = exchange;
    const remedy = fault === "missing" || fault === "denied" ? (REMEDIES[String(file.type)] ?? NEW_FILE) : undefined;
    // The message of a JSON syntax error is replaced, because it would quote the secret credential that could not be parsed.
    const reason = failure ?? (error instanceof SyntaxError ? "its credential source is not JSON" : messageOf(error));
    throw new SourceError(fault, `${path} gave no token: ${quoteService(reason)}`, remedy);
  }
}

function makeClient(file: JsonObject, path: string, transporter: gaxios.Gaxios): AuthClient {
  const need = (name: string): string => {
    const value = file[name];
    if (typeof value === "string" && value !== "") return value;
    throw new SourceError("missing", `${path} lacks the field ${name}`, NEW_FILE);
  };
  // `useAuthRequestParameters` is off, because it would enable the library's debug log, which contains tokens.
  const common = { transporter, useAuthRequestParameters: false };
  switch (need("type")) {
    case "service_account":
      return new JWT({ ...common, email: need("client_email"), key: need("private_key"), scopes: SCOPES });
    case "authorized_user":
      return new UserRefreshClient({
        ...common,
        clientId: need("client_id"),
        clientSecret: need("client_secret"),
        refreshToken: need("refresh_token"),
      });
    case "external_account_authorized_user":
      return new ExternalAccountAuthorizedUserClient({
        ...common,
        type: "external_account_authorized_user",
        audience: need("audience"),
        client_id: need("client_id"),
        client_secret: need("client_secret"),
        refresh_token: need("refresh_token"),
        token_url: need("token_url"),
        token_info_url: "",
      });
    case "external_account": {
      const source = isObject(file.credential_source) ? file.credential_source : {};
      const unfit = ["executable", "certificate"].find((kind) => source[kind] !== undefined);
      if (unfit !== undefined) {
        throw new SourceError(
          "missing",
          `${path} has a credential source of the kind ${unfit}`,
          "Use a credential source that is a file, a URL or AWS.",
        );
      }
      const options = { ...file, ...common, audience: need("audience"), scopes: SCOPES };
      const client = ExternalAccountClient.fromJSON(options as unknown as ExternalAccountClientOptions)!;
      // Google's library does not give our HTTP transport (`transporter`) to its inner client for the Security Token Service (STS). So it
      // is set on that client directly.
      Object.assign(Reflect.get(client, "stsCredential"), { transporter });
      return client;
    }
    case "impersonated_service_account": {
      const url = need("service_account_impersonation_url");
      const [, endpoint, targetPrincipal] = /^(.+)\/v1\/projects\/-\/serviceAccounts\/([^/]+):generateAccessToken$/.exec(url) ?? [];
      if (!endpoint || !targetPrincipal) throw new SourceError("missing", `${path} names no service account to impersonate`, NEW_FILE);
      const sourceClient = makeClient(isObject(file.source_credentials) ? file.source_credentials : {}, path, transporter);
      const delegates = Array.isArray(file.delegates) ? file.delegates.map(String) : [];
      return new Impersonated({ ...common, sourceClient, endpoint, targetPrincipal, delegates, targetScopes: SCOPES });
    }
    default:
      throw new SourceError("missing", `${path} has a type of credentials that is not supported`, NEW_FILE);
  }
}

/** Sends the library's HTTP requests for one access token, and records the outcome of the last request. */
class Exchange {
  readonly transporter: gaxios.Gaxios;
  failure: string | undefined;
  fault: SourceFault = "missing";
  /**
   * The access token's lifetime, from `expires_in` in the token service's last response. It is undefined if that response lacks the field,
   * for example because it has an expiry time instead.
   */
  lifetimeMs: number | undefined;
  readonly #oauthUrl: string;

  constructor({ token_uri: named }: JsonObject) {
    this.#oauthUrl = typeof named === "string" ? named : OAUTH_URL;
    const send = (url: unknown, request: RequestInit = {}) => this.#send(String(url), request);
    this.transporter = new gaxios.Gaxios({ fetchImplementation: send as typeof fetch, retryConfig: { retry: 0 } });
  }

  async #send(asked: string, { method = "GET", headers, body }: RequestInit): Promise<Response> {
    const url = asked === OAUTH_URL ? this.#oauthUrl : asked;
    const host = URL.parse(url)?.host ?? "token_uri";
    const sent = new Headers(headers);
    if (body instanceof URLSearchParams) sent.set("content-type", "application/x-www-form-urlencoded");
    const { status, text } = await sendForToken(url, method, sent.toJSON(), String(body ?? "")).catch((error: unknown) => {
      this.failure = `${host} did not respond: ${messageOf(error)}`;
      this.fault = "unreachable";
      throw error;
    });
    const answer = tryParseJson(text);
    if (status >= 300) this.failure = `${host} returned ${status} ${hideSent(describeRefusal(answer) ?? text, body)}`;
    this.fault = isPassingStatus(status) ? "unavailable" : status >= 300 ? "denied" : "missing";
    this.lifetimeMs = isObject(answer) && Number(answer.expires_in) > 0 ? 1_000 * Number(answer.expires_in) : undefined;
    return new Response(text, { status, headers: { "content-type": isObject(answer) ? "application/json" : "text/plain" } });
  }
}

function hideSent(said: string, body: unknown): string {
  const secrets = body instanceof URLSearchParams ? SECRET_FIELDS.flatMap((name) => body.get(name) || []) : [];
  return secrets.reduce((text, secret) => text.replaceAll(secret, "[hidden]"), said);
}

/** Extracts the error message. OAuth and Google's other APIs use different error formats. */
function describeRefusal(answer: unknown): string | undefined {
  if (!isObject(answer)) return undefined;
  return isObject(answer.error) ? String(answer.error.message) : [answer.error, answer.error_description].filter(Boolean).join(": ");
}
