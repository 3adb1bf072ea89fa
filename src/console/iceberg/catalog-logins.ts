/**
 * Authenticates Iceberg catalog clients, either as the HTTP API does, or by a token from `POST /v1/oauth/tokens`. Iceberg's clients send a
 * password only to that route (RFC 6749, 4.4). Java's client later exchanges each token for a new one (RFC 8693).
 *
 * A token is encrypted like a session cookie. So every broker accepts it, and it becomes invalid when the user's password changes. It gives
 * access only to the catalog.
 */
import { hostOf } from "../../base/ip-address.ts";
import { PasswordHasher } from "../../security/sasl/password-hasher.ts";
import { type Login, type LoginParts, Logins, withMemory } from "../access/logins.ts";
import { SessionCookies } from "../access/session-cookies.ts";
import { ApiProblem } from "../api/problems.ts";
import type { ConsoleServices } from "../console-services.ts";
import { type HttpCaller, parseBasic } from "../http-authenticator.ts";

/** The prefix of the tokens that Weir's Iceberg catalog issues. It distinguishes them from the tokens of an OAuth provider. */
const TOKEN_START = "weir_";
const EXCHANGE = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN = "urn:ietf:params:oauth:token-type:access_token";
const ENDED = "the token has expired, or its user's password has changed";

export class CatalogLogins {
  readonly #services: ConsoleServices;
  readonly #logins: Logins;
  readonly #tokens: SessionCookies;

  constructor(services: ConsoleServices, parts: LoginParts) {
    const { clock, random } = services;
    this.#services = services;
    this.#logins = new Logins(services, parts);
    const { credentials } = parts;
    this.#tokens = new SessionCookies({ clock, random, credentials, hasher: new PasswordHasher(), purpose: "iceberg" });
  }

  /** Returns who has sent the request. Throws an ApiProblem if the login is missing or invalid. */
  async identify(request: Request, caller: HttpCaller): Promise<Login> {
    const logins = this.#logins;
    const value = logins.takesLogins ? this.#unwrap(/^bearer +(\S+)/i.exec(caller.authorization ?? "")?.[1]) : undefined;
    if (value === undefined) {
      const login = await logins.identify(request, caller);
      if (!login.isValid()) throw logins.askForLogin(request, "the Iceberg catalog needs");
      return login;
    }
    const session = this.#tokens.tryOpen(value);
    const objection = session && logins.findObjection(`User:${session.user}`);
    if (session !== undefined && objection === undefined)
      return withMemory({ by: "token", principal: `User:${session.user}`, remoteAddress: caller.remote, isValid: session.isValid }, caller);
    const headers = { "www-authenticate": 'Bearer realm="weir", error="invalid_token"' };
    throw new ApiProblem(401, "login-failed", objection ?? ENDED, { remedy: "log in again", headers });
  }

  /**
   * Handles POST /v1/oauth/tokens. It responds with a token, or with an error in OAuth's format. It throws an ApiProblem only for temporary
   * failures, such as too many logins, after which the client should try again.
   */
  async issueToken(request: Request, caller: HttpCaller, form: URLSearchParams): Promise<Response> {
    const { config, clock } = this.#services;
    const lastsMs = config.getNumber("console.session.ms");
    try {
      const token = TOKEN_START + (await this.#grant(request, caller, form, clock.wallMs() + lastsMs));
      return Response.json({
        access_token: token,
        token_type: "bearer",
        expires_in: Math.floor(lastsMs / 1000),
        issued_token_type: ACCESS_TOKEN,
      });
    } catch (error) {
      if (!(error instanceof ApiProblem) || error.status > 401) throw error;
      const { status, code, message, remedy, headers } = error;
      const description = remedy === undefined ? message : `${message}: ${remedy}`;
      return Response.json({ error: status === 401 ? "invalid_client" : code, error_description: description }, { status, headers });
    }
  }

  async #grant(request: Request, caller: HttpCaller, form: URLSearchParams, endsAtMs: number): Promise<string> {
    const logins = this.#logins;
    if (!logins.takesLogins) {
      const remedy = "remove the credential, and in DuckDB set AUTHORIZATION_TYPE 'none'";
      throw new ApiProblem(400, "invalid_request", `this catalog has no login (${logins.access.reason})`, { remedy });
    }
    const grant = form.get("grant_type");
    if (grant !== "client_credentials" && grant !== EXCHANGE) {
      throw new ApiProblem(400, "unsupported_grant_type", `send a form whose grant_type is client_credentials or ${EXCHANGE}`);
    }
    const secret = form.get("client_secret");
    const client = secret === null ? parseBasic(caller.authorization ?? "") : { user: form.get("client_id") ?? "", password: secret };
    // A token exchange without a password renews the token. If the token has already expired, Java's client sends the password too, and the
    // exchange is handled as a new login.
    if (grant === EXCHANGE && client === undefined) return this.#renew(form.get("subject_token") ?? "", endsAtMs);
    if (client === undefined || client.user === "") {
      throw new ApiProblem(401, "login-failed", "client_id must be a user of the cluster, and client_secret that user's password");
    }
    await logins.checkPassword(request, caller, client.user, client.password);
    const value = (await this.#tokens.seal(client.user, client.password, endsAtMs)) ?? "";
    if (this.#tokens.tryOpen(value) === undefined)
      throw new ApiProblem(401, "login-failed", "the user's credentials changed during the login");
    const [principal, host] = [`User:${client.user}`, hostOf(caller.remote)];
    this.#services.logger.info("console.login", `${JSON.stringify(principal)} logged in to the Iceberg catalog`, {
      principal,
      host,
      by: "password",
    });
    return value;
  }

  #renew(token: string, endsAtMs: number): string {
    const value = this.#unwrap(token);
    if (value === undefined) throw new ApiProblem(400, "invalid_grant", "this catalog exchanges only the tokens that it has issued");
    const session = this.#tokens.tryOpen(value);
    const objection = session && this.#logins.findObjection(`User:${session.user}`);
    if (objection !== undefined) throw new ApiProblem(400, "invalid_grant", objection);
    const renewed = this.#tokens.tryRenew(value, endsAtMs);
    if (renewed === undefined) throw new ApiProblem(400, "invalid_grant", ENDED);
    return renewed;
  }

  /**
   * Returns a catalog token without its prefix, or undefined for any other token. Catalog tokens are issued for a password, so they are
   * accepted only if passwords are.
   */
  #unwrap(token: string | undefined): string | undefined {
    return this.#logins.takesPasswords && token?.startsWith(TOKEN_START) ? token.slice(TOKEN_START.length) : undefined;
  }
}
