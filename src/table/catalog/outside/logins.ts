/**
 * Authentication to an external Iceberg catalog. Credentials are sent only to URLs that the operator has configured, never to a URL that a
 * response names.
 */
import type { Clock } from "../../../base/clock.ts";
import { readProcessEnvironment } from "../../../base/system/process-environment.ts";
import { ignoreTrouble, messageOf, Trouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import type { OutsideCatalogConfig } from "../../../config/table-config.ts";
import type { CredentialWatch } from "../../../objectstore/credential-watch.ts";
import { SourceError } from "../../../objectstore/http/credential-source.ts";
import type { StorePlace } from "../../../objectstore/kinds/store-kind.ts";
import type { AwsSigner } from "../../../objectstore/s3/aws-signer.ts";
import type { S3Access } from "../../../objectstore/s3/s3-access.ts";
import { getGeneralRemedy } from "../../../objectstore/troubles.ts";
import {
  catalogTrouble,
  isUnavailable,
  quote,
  REQUEST_TIMEOUT_MS,
  type RestRequest,
  type SignedRequest,
  sendRest,
  type WebParts,
} from "./rest-web.ts";

export interface LoginParts extends WebParts {
  readonly config: OutsideCatalogConfig;
  /** The object store that the setting `table.store` names. */
  readonly store: StorePlace;
  readonly s3Access?: S3Access | undefined;
  readonly credentialWatch?: CredentialWatch | undefined;
  readonly clock: Clock;
}

export interface Login {
  /** The remedy that is shown when the catalog rejects the login. */
  readonly remedy: string;
  /** Returns the request with the headers that authenticate it. Rejects with a Trouble. */
  sign(request: RestRequest): Promise<SignedRequest>;
  /**
   * Call this with the HTTP status of the catalog's response to a signed request. Returns true if the catalog rejected the credentials, and
   * the request may succeed if it is signed again.
   */
  noteAnswer?(request: SignedRequest, status: number): boolean;
}

/** Whether an HTTP status means that the catalog rejected the credentials. Iceberg's REST API uses 419 for an expired token. */
export const isLoginRefused = (status: number): boolean => status === 401 || status === 419;

export function makeLogin(parts: LoginParts): Login {
  const { auth, credential = "" } = parts.config;
  if (auth === "oauth2") return new OAuthLogin(parts);
  if (auth === "sigv4") return new AwsLogin(parts);
  if (auth === "bearer")
    return { remedy: "Set table.catalog.credential to a valid token.", sign: async (request) => withToken(request, credential) };
  return { remedy: "Set table.catalog.auth to a method that the catalog accepts.", sign: async (request) => ({ ...request, secrets: [] }) };
}

function withToken(request: RestRequest, token: string): SignedRequest {
  return { ...request, headers: { ...request.headers, authorization: `Bearer ${token}` }, secrets: [token] };
}

/** An OAuth access token. `issuedMs` is by the monotonic clock. */
interface Token {
  readonly value: string;
  readonly issuedMs: number;
  readonly lifetimeMs: number;
}

const DEFAULT_LIFETIME_MS = 3_600_000;
const RENEW_AT = 0.5;
/**
 * How long a catalog request waits for the renewal of the OAuth token while the old token is still valid. After that it is sent with the
 * old token.
 */
const BRIEF_WAIT_MS = 2_000;
/**
 * The minimum interval at which an HTTP 403 from the catalog triggers a renewal of the OAuth token. If a permission is missing, every new
 * token gets a 403 too.
 */
export const AFTER_DENIAL_MS = 16_000;
/** The minimum interval between token requests of all tables together, so that the issuer does not lock the client out. */
export const ASK_EVERY_MS = 5_000;
const ISSUER = "the token endpoint of the Iceberg catalog";
const MAX_TOKEN_ANSWER_BYTES = 256 * 1024;

/** Logs in with the OAuth client credentials grant (RFC 6749, section 4.4). */
class OAuthLogin implements Login {
  readonly remedy = "Check table.catalog.credential, table.catalog.oauth2.uri and table.catalog.oauth2.scope.";
  readonly #parts: LoginParts;
  #token: Token | undefined;
  /** The latest token request. Until `nextMs`, callers get its outcome instead of sending another request, even if it has finished. */
  #asked: { readonly token: Promise<Token>; nextMs: number } | undefined;
  /** The last token that got a 403 and is due for renewal. It stays in use until there is another one. */
  #denied: Token | undefined;
  #deniedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: LoginParts) {
    this.#parts = parts;
  }

  async sign(request: RestRequest): Promise<SignedRequest> {
    const held = this.#token;
    const isYounger = (share: number): boolean =>
      held !== undefined && this.#parts.clock.monotonicMs() < held.issuedMs + share * held.lifetimeMs;
    if (held !== undefined && held !== this.#denied && isYounger(RENEW_AT)) return withToken(request, held.value);
    const renewed = this.#renew();
    if (held !== undefined && isYounger(1)) {
      const token = await withDeadline(this.#parts.clock, BRIEF_WAIT_MS, renewed.catch(ignoreTrouble));
      if (token !== undefined || isYounger(1)) return withToken(request, (token ?? held).value);
    }
    return withToken(request, (await renewed).value);
  }

  noteAnswer({ secrets: [used] }: SignedRequest, status: number): boolean {
    if (isLoginRefused(status) && this.#token?.value === used) this.#token = undefined;
    if (status !== 403) return isLoginRefused(status);
    // The status is 403, and a new OAuth token may help. Some catalogs and gateways return 403 for a revoked token. The token may also lack
    // a role that was granted after it was issued.
    if (this.#token?.value !== used) return true;
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - Math.max(this.#deniedMs, this.#token?.issuedMs ?? nowMs) < AFTER_DENIAL_MS) return false;
    [this.#denied, this.#deniedMs] = [this.#token, nowMs];
    return true;
  }

  #renew(): Promise<Token> {
    const { clock } = this.#parts;
    if (this.#asked !== undefined && clock.monotonicMs() < this.#asked.nextMs) return this.#asked.token;
    const asked = {
      nextMs: Number.POSITIVE_INFINITY,
      token: this.#askAndReport().finally(() => {
        asked.nextMs = clock.monotonicMs() + Math.min(ASK_EVERY_MS, (this.#token?.lifetimeMs ?? Number.POSITIVE_INFINITY) / 2);
      }),
    };
    this.#asked = asked;
    return asked.token;
  }

  /**
   * Requests an OAuth token, and reports the outcome to `credentialWatch`. A failure is reported only if there is an earlier token. With no
   * token at all, every catalog request fails and shows the error anyway.
   */
  async #askAndReport(): Promise<Token> {
    const { clock, credentialWatch } = this.#parts;
    try {
      const token = await this.#ask();
      credentialWatch?.noteRenewal(ISSUER, ISSUER);
      return token;
    } catch (error) {
      if (error instanceof Trouble && this.#token !== undefined) {
        const failure = new SourceError(
          error.code === "table-catalog-login-refused" ? "denied" : "unavailable",
          error.message,
          error.remedy,
        );
        const leftMs = this.#token.issuedMs + this.#token.lifetimeMs - clock.monotonicMs();
        credentialWatch?.noteFailure(ISSUER, failure, leftMs, () => void this.#renew().catch(ignoreTrouble));
      }
      throw error;
    }
  }

  async #ask(): Promise<Token> {
    const { config, clock } = this.#parts;
    const [id = "", secret = ""] = (config.credential ?? "").split(/:(.*)/s);
    const form = { grant_type: "client_credentials", client_id: id, client_secret: secret, scope: config.oauth2Scope ?? "catalog" };
    const request = {
      url: config.oauth2Uri ?? `${config.uri}/v1/oauth/tokens`,
      method: "POST",
      headers: { accept: "application/json", "content-type": "application/x-www-form-urlencoded" },
      body: Buffer.from(new URLSearchParams(form).toString()),
      secrets: [secret, new URLSearchParams({ "": secret }).toString().slice(1)],
    };
    const issuedMs = clock.monotonicMs();
    const { status, body, description } = await sendRest(this.#parts, request, "table.catalog.oauth2.uri", MAX_TOKEN_ANSWER_BYTES);
    const value = body?.access_token;
    if (status !== 200 || typeof value !== "string" || !/^[!-~]+$/.test(value)) {
      const message = `the broker has received no token for the catalog: ${description}`;
      throw catalogTrouble(isUnavailable(status) ? "unavailable" : "login-refused", message, this.remedy);
    }
    const seconds = Number(body?.expires_in);
    this.#token = { value, issuedMs, lifetimeMs: seconds > 0 ? 1_000 * seconds : DEFAULT_LIFETIME_MS };
    return this.#token;
  }
}

/** Matches AWS hosts such as glue.eu-west-1.amazonaws.com, also when prefixed with the name of a VPC endpoint or an API. */
const AWS_HOST = /(?:^|\.)([a-z0-9-]+?)(?:-fips)?\.([a-z]{2}(?:-[a-z]+)+-\d+)\.(?:(?:vpce\.)?amazonaws\.com(?:\.cn)?|api\.aws)$/;

export function findSigningScope({ config, store, s3Access }: Pick<LoginParts, "config" | "store" | "s3Access">) {
  const [, service = "execute-api", region] = AWS_HOST.exec(new URL(config.uri).hostname) ?? [];
  const { AWS_REGION, AWS_DEFAULT_REGION } = readProcessEnvironment();
  return {
    service: config.signingName ?? service,
    region: region || AWS_REGION || AWS_DEFAULT_REGION || store.access["client.region"] || s3Access?.region,
  };
}

/** The IAM actions that the broker needs for each service, as in packaging/aws/README.md. */
const AWS_ACTIONS: Readonly<Record<string, string>> = {
  glue: "GetCatalog, GetDatabase, CreateDatabase, GetTable, CreateTable and UpdateTable",
  s3tables:
    "GetTableBucket, GetNamespace, CreateNamespace, CreateTable, GetTableMetadataLocation, UpdateTableMetadataLocation, GetTableData and PutTableData",
};

class AwsLogin implements Login {
  readonly remedy: string;
  readonly #parts: LoginParts;
  #signer: AwsSigner | undefined;

  constructor(parts: LoginParts) {
    this.#parts = parts;
    const { service } = findSigningScope(parts);
    const needs = Object.hasOwn(AWS_ACTIONS, service) ? ` The broker needs these IAM actions of ${service}: ${AWS_ACTIONS[service]}.` : "";
    this.remedy = `Check the credentials of the AWS default chain, table.catalog.signing.name and this machine's clock.${needs}`;
  }

  async sign(request: RestRequest): Promise<SignedRequest> {
    const signer = this.#signer ?? (await this.#load());
    try {
      const headers = await withDeadline(this.#parts.clock, REQUEST_TIMEOUT_MS, signer.sign(request));
      if (headers === undefined) throw new SourceError("timeout", "the AWS default chain does not respond");
      return { ...request, headers, secrets: [headers["x-amz-security-token"] ?? ""], ca: signer.authorities };
    } catch (error) {
      if (error instanceof Trouble) throw error;
      const message = `the broker has no credentials for the catalog: ${quote(messageOf(error), [])}`;
      if (!(error instanceof SourceError)) throw catalogTrouble("login-refused", message, this.remedy);
      const isRefused = error.fault === "missing" || error.fault === "denied";
      throw catalogTrouble(isRefused ? "login-refused" : "unavailable", message, error.remedy ?? getGeneralRemedy(error.code));
    }
  }

  noteAnswer(_request: SignedRequest, status: number): boolean {
    if (status === 401 || status === 403) this.#signer?.noteRefused();
    else this.#signer?.noteAccepted();
    return false;
  }

  async #load(): Promise<AwsSigner> {
    const { clock, s3Access: access = {} } = this.#parts;
    const { service, region } = findSigningScope(this.#parts);
    if (region === undefined) throw catalogTrouble("login-refused", "the region of the catalog is not known", "Set AWS_REGION.");
    const { AwsSigner } = await import("../../../objectstore/s3/aws-signer.ts");
    this.#signer ??= new AwsSigner({ service, region, access, clock, watch: this.#parts.credentialWatch });
    return this.#signer;
  }
}
