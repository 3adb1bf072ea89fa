/**
 * Begins and finishes a login at an OpenID provider: the authorization code flow with PKCE, state and nonce. It also finds the provider's
 * logout page. Only this file loads `openid-client`. Nothing is cached between calls, so any broker can finish a login, and a new signing
 * key takes effect at once.
 */
import { decodeJwt } from "jose";
import * as openid from "openid-client";
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { type SendHttp, WEB_TIMEOUT_MS } from "../../base/web.ts";
import { isSafeUrl, type OidcSettings } from "../../config/security/oidc-settings.ts";
import { loadTrusted } from "../../security/certificates.ts";
import { type Claims, isEmailVerified } from "./claims.ts";

const COGNITO_ISSUER = /^https:\/\/(issuer-)?cognito-idp\.[^/]+\.amazonaws\.com(\.cn)?\//;
const MAX_ANSWER_BYTES = 1024 ** 2;

/** The random values of one login. */
export interface Attempt {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

export interface Account {
  /** The claims that name the user. */
  readonly claims: Claims;
  /** The sets of claims that may contain groups. */
  readonly sources: readonly Claims[];
  readonly idToken: string;
}

/**
 * The client for one OpenID Connect provider. Its methods reject with a Trouble whose code is "sso-unavailable" or "sso-failed". The error
 * messages never contain the client secret.
 */
export class OpenIdProvider {
  readonly #settings: OidcSettings;
  readonly #send: SendHttp;
  #discovery: Promise<openid.ServerMetadata> | undefined;

  constructor(settings: OidcSettings, send: SendHttp) {
    this.#settings = settings;
    this.#send = send;
  }

  /** Starts a login. Returns the URL of the provider's login page, to which the browser must be redirected. */
  begin({ state, nonce, verifier }: Attempt): Promise<string> {
    return this.#withClient(async (client) => {
      const { redirectUrl, scopes } = this.#settings;
      const pkce = { code_challenge: await openid.calculatePKCECodeChallenge(verifier), code_challenge_method: "S256" };
      return openid.buildAuthorizationUrl(client, { redirect_uri: redirectUrl, scope: scopes.join(" "), state, nonce, ...pkce }).href;
    });
  }

  /**
   * Completes a login by exchanging the authorization code for tokens, and returns the account's claims. `query` is the query string with
   * which the provider has redirected the browser back.
   */
  finish({ state, nonce, verifier }: Attempt, query: string): Promise<Account> {
    return this.#withClient(async (client) => {
      const { redirectUrl, userClaim } = this.#settings;
      const url = Object.assign(new URL(redirectUrl), { search: query });
      const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier, idTokenExpected: true };
      const tokens = await openid.authorizationCodeGrant(client, url, checks);
      const claims = tokens.claims()!;
      const idToken = tokens.id_token!;
      const sources = [claims, readAccessToken(tokens.access_token, claims)];
      const isComplete = claims[userClaim] !== undefined && (userClaim !== "email" || isEmailVerified(claims) !== undefined);
      if (isComplete || client.serverMetadata().userinfo_endpoint === undefined) return { claims, sources, idToken };
      const info = await openid.fetchUserInfo(client, tokens.access_token, claims.sub);
      return { claims: info, sources: [...sources, info], idToken };
    });
  }

  /**
   * Returns the URL at which a browser ends its session at the provider (OpenID Connect RP-Initiated Logout), or undefined if the provider
   * offers none. No address to return to is sent, because a provider rejects the whole logout unless that address is registered for it.
   */
  findLogoutPage(idToken: string | undefined): Promise<string | undefined> {
    return this.#withClient(async (client) => {
      const { issuer, end_session_endpoint: endpoint } = client.serverMetadata();
      if (endpoint === undefined) return undefined;
      const page = URL.parse(endpoint);
      if (page === null || !isSafeUrl(page)) throw this.#unavailable("its logout page is not an https: URL");
      if (!COGNITO_ISSUER.test(issuer)) return openid.buildEndSessionUrl(client, idToken ? { id_token_hint: idToken } : {}).href;
      // Amazon Cognito demands either a registered `logout_uri`, or the parameters of a login. The latter need no further registration, and
      // Cognito then shows its login page.
      const { redirectUrl, scopes } = this.#settings;
      return openid.buildEndSessionUrl(client, { redirect_uri: redirectUrl, response_type: "code", scope: scopes.join(" ") }).href;
    });
  }

  /** Checks for `weir doctor` that the OpenID provider responds, publishes signing keys, and accepts the client secret. */
  check(): Promise<void> {
    return this.#withClient(async (client) => {
      const answer = await this.#fetch(client.serverMetadata().jwks_uri ?? "", { method: "GET", headers: {}, body: undefined });
      const { keys } = (await answer.json().catch(() => ({}))) as { keys?: unknown };
      if (!Array.isArray(keys) || keys.length === 0) throw this.#unavailable("it publishes no signing keys");
      // The client secret is tested with a made-up authorization code. A provider checks the client before the code, so its error shows
      // whether the secret is right.
      const grant = { code: "weir-doctor", redirect_uri: this.#settings.redirectUrl, code_verifier: "0".repeat(43) };
      await openid.genericGrantRequest(client, "authorization_code", grant).catch((error: unknown) => {
        if (!(error instanceof openid.ResponseBodyError) || isClientRefused(error)) throw error;
      });
    });
  }

  async #withClient<Result>(work: (client: openid.Configuration) => Promise<Result>): Promise<Result> {
    // Concurrent calls share one discovery request to the provider, because anybody can begin a login without being authenticated.
    this.#discovery ??= this.#discover().finally(() => {
      this.#discovery = undefined;
    });
    const server = await this.#discovery;
    const { clientId, clientSecret, clockSkewSeconds } = this.#settings;
    const takesBasic = server.token_endpoint_auth_methods_supported?.includes("client_secret_basic") ?? true;
    const login = takesBasic ? sendBasic(clientId, clientSecret) : openid.ClientSecretPost(clientSecret);
    try {
      const client = new openid.Configuration(server, clientId, { [openid.clockTolerance]: clockSkewSeconds }, login);
      client[openid.customFetch] = this.#fetch;
      // The library's own check for HTTPS is turned off, so that a provider on a loopback address can use http:. `#fetch` rejects all other
      // http: URLs.
      openid.allowInsecureRequests(client);
      // This makes `openid-client` verify the signature of the ID token. By default it relies on TLS alone.
      openid.enableNonRepudiationChecks(client);
      return await work(client);
    } catch (error) {
      throw findTrouble(error) ?? this.#explain(error);
    }
  }

  async #discover(): Promise<openid.ServerMetadata> {
    const { issuer, clientId } = this.#settings;
    const options = { [openid.customFetch]: this.#fetch, execute: [openid.allowInsecureRequests] };
    const found = await openid.discovery(new URL(issuer), clientId, undefined, undefined, options).catch((error: unknown) => {
      const { cause } = error as { cause?: { status?: number; body?: { issuer?: unknown } } };
      const named = cause?.body?.issuer;
      if (typeof named === "string") throw this.#unavailable(`it reports another issuer, ${named}`);
      throw findTrouble(error) ?? this.#unavailable(`it has no OpenID configuration there (status ${cause?.status ?? 200})`);
    });
    const { supportsPKCE: _, ...server } = found.serverMetadata();
    const page = URL.parse(server.authorization_endpoint ?? "");
    if (page === null || !isSafeUrl(page)) throw this.#unavailable("its login page is not an https: URL");
    return server;
  }

  readonly #fetch = async (url: string, { method, headers, body }: Pick<openid.CustomFetchOptions, "method" | "headers" | "body">) => {
    try {
      if (!isSafeUrl(new URL(url))) throw new Error(`${url} is not an https: URL`);
      const names = { location: "console.oidc.truststore.location" };
      const ca = loadTrusted({ truststore: { location: this.#settings.truststore, password: undefined, certificates: undefined, names } });
      const limits = { timeoutMs: WEB_TIMEOUT_MS, maxAnswerBytes: MAX_ANSWER_BYTES };
      const answer = await this.#send({
        url,
        method,
        headers,
        body: Buffer.from(String(body ?? "")),
        tls: { ca, verify: "host" },
        ...limits,
      });
      if (answer.status >= 500) throw new Error(`it responds with status ${answer.status}`);
      return new Response(answer.body, { status: answer.status, headers: { "content-type": "application/json" } });
    } catch (error) {
      if (isUntrustedCertificate(error)) {
        throw this.#unavailable("its certificate is not trusted", "put its certificate authority into console.oidc.truststore.location");
      }
      const { name, code } = error as { name?: string; code?: string };
      if (name === "TimeoutError") throw this.#unavailable(`it does not respond within ${WEB_TIMEOUT_MS / 1000} s`);
      throw this.#unavailable(
        /^(?:ConnectionRefused|ECONNREFUSED)$/.test(code ?? "") ? "the broker cannot connect to it" : messageOf(error),
      );
    }
  };

  #unavailable(reason: string, remedy = "try again later, or check the provider and console.oidc.issuer"): Trouble {
    const message = `the login provider at ${this.#settings.issuer} cannot be used: ${this.#clean(reason)}`;
    return new Trouble({ code: "sso-unavailable", message, remedy, retryable: true });
  }

  #explain(error: unknown): Trouble {
    const fail = (message: string, remedy: string) =>
      new Trouble({ code: "sso-failed", message: this.#clean(message), remedy, retryable: false });
    if (isClientRefused(error)) {
      return fail("the login provider does not accept Weir as its client", "check console.oidc.client.id and console.oidc.client.secret");
    }
    if (error instanceof openid.AuthorizationResponseError || error instanceof openid.ResponseBodyError) {
      const reason = error.error_description === undefined ? error.error : `${error.error_description} (${error.error})`;
      return fail(`the login provider rejected the login: ${reason}`, "try again, or ask its administrator for access");
    }
    // The library's own error message is generic, and its cause names the check that has failed.
    const { cause } = error as { cause?: unknown };
    const reason = messageOf(cause instanceof Error ? cause : error);
    return fail(
      `the login provider's response is not valid: ${reason}`,
      "try again, or check the settings console.oidc.* and the broker's clock",
    );
  }

  /** Removes the client secret from an error text, because a provider may repeat what it was sent. It also truncates the text. */
  #clean(text: string): string {
    const { clientId, clientSecret } = this.#settings;
    const forms = [toBasic(clientId, clientSecret), encodeURIComponent(clientSecret), clientSecret];
    return forms.reduce((rest, form) => rest.replaceAll(form, "[hidden]"), text).slice(0, 300);
  }
}

/**
 * Returns the claims of the access token, because Keycloak puts roles only there. The signature is not checked, because the token comes
 * straight from the provider, as the userinfo response does. The claims are ignored unless it is a JWT for the same account.
 */
function readAccessToken(token: string, { iss, sub }: Claims): Claims {
  try {
    const claims = decodeJwt(token);
    return claims.iss === iss && claims.sub === sub ? claims : {};
  } catch {
    return {};
  }
}

const toBasic = (id: string, secret: string): string => btoa(`${encodeURIComponent(id)}:${encodeURIComponent(secret)}`);

/**
 * Sends the client id and secret by HTTP Basic. The implementation in `openid-client` is not used, because it also percent-encodes "-", "_"
 * and ".". A provider that does not decode those would reject the credentials.
 */
function sendBasic(id: string, secret: string): openid.ClientAuth {
  return (_server, _client, _body, headers) => headers.set("authorization", `Basic ${toBasic(id, secret)}`);
}

function isClientRefused(error: unknown): boolean {
  return error instanceof openid.ResponseBodyError && (error.status === 401 || /^(?:invalid|unauthorized)_client$/.test(error.error));
}

/** Finds a Trouble in an error's chain of causes, because the library wraps what `#fetch` throws. */
function findTrouble(error: unknown): Trouble | undefined {
  return error instanceof Trouble ? error : error instanceof Error ? findTrouble(error.cause) : undefined;
}
