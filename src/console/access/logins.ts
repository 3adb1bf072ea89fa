/** Authenticates an HTTP request by its cookie, its Authorization header or its client certificate, in that order. */
import { parse, serialize } from "hono/utils/cookie";
import { hostOf } from "../../base/ip-address.ts";
import { type ConsoleAccess, readConsoleAccess, takesCertificates } from "../../config/security/console-access.ts";
import { type ConsoleUrl, readConsoleUrl } from "../../config/security/console-url.ts";
import { HTTP_LISTENER_SETTINGS, type HttpListenerName } from "../../config/security/http-listeners.ts";
import { readOidcSettings } from "../../config/security/oidc-settings.ts";
import type { CredentialStore } from "../../security/credential-store.ts";
import { PasswordHasher } from "../../security/sasl/password-hasher.ts";
import { UNKNOWN_GROUPS } from "../../security/sasl/token-groups.ts";
import { isSameSecret } from "../../security/scram.ts";
import { findLoginObjection } from "../../security/tenants/member-logins.ts";
import { ApiProblem } from "../api/problems.ts";
import type { ConsoleServices } from "../console-services.ts";
import { ANONYMOUS, type HttpAuthenticator, type HttpCaller, type Refused } from "../http-authenticator.ts";
import { ATTEMPT_MS, SingleSignOn } from "../sso/single-sign-on.ts";
import type { HttpUser } from "../users/http-user.ts";
import { EndedSessions } from "./ended-sessions.ts";
import { type Session, SessionCookies } from "./session-cookies.ts";

export interface LoginParts {
  readonly authenticator: Pick<HttpAuthenticator, "identify" | "checkPassword">;
  readonly credentials: CredentialStore;
  readonly listener: HttpListenerName;
}

export interface Login extends HttpUser {
  readonly by: "nothing" | "cookie" | "password" | "token" | "certificate";
  readonly session?: Session;
}

type Identified = Omit<Login, "memory">;

/** Completes a login with the memory of its request, which is charged to the user from now on. */
export function withMemory(login: Identified, { memory }: HttpCaller): Login {
  memory.logIn(login.by === "nothing" ? memory.user : login.principal);
  return { ...login, memory };
}

const ADD_USER = "weir start --add-scram 'SCRAM-SHA-512=[name=admin,password-file=FILE]'";
const SOME_UNKNOWN =
  "Some groups of this login are unknown. They give no permissions, and the DENY of every group applies. " +
  "If a new login does not help, an administrator finds the cause in the log event login.groups-unknown.";

export class Logins {
  readonly access: ConsoleAccess;
  /**
   * Whether credentials are checked at all. If false, everybody may do everything without a login, and an Authorization header that a proxy
   * adds is ignored.
   */
  readonly takesLogins: boolean;
  /** Whether users may log in with a password. If false, the session cookies of earlier password logins are rejected too. */
  readonly takesPasswords: boolean;
  readonly singleSignOn: SingleSignOn | undefined;
  /** Browsers do not separate cookies by port, so each cluster has its own cookie name. */
  readonly cookieName: string;
  readonly #services: ConsoleServices;
  readonly #parts: LoginParts;
  readonly #cookies: SessionCookies;
  readonly #takesCertificates: boolean;
  readonly #url: ConsoleUrl | undefined;

  constructor(services: ConsoleServices, parts: LoginParts) {
    const { config, clock, random, authorizer, metadata } = services;
    this.#services = services;
    this.#parts = parts;
    this.#url = readConsoleUrl(config);
    this.access = readConsoleAccess(config, parts.listener);
    this.takesLogins = this.access.mode === "login" || authorizer.isEnabled;
    this.takesPasswords = config.getBoolean("http.passwords.enable");
    this.cookieName = `weir-${Bun.hash.crc32(metadata.image.clusterId).toString(16)}`;
    const [{ credentials }, ended] = [parts, new EndedSessions(metadata, clock)];
    this.#cookies = new SessionCookies({ clock, random, credentials, hasher: new PasswordHasher(), ended, purpose: "console" });
    const oidc = this.takesLogins && parts.listener === "http" ? readOidcSettings(config) : undefined;
    const { clusterId } = metadata.image;
    this.singleSignOn = oidc && new SingleSignOn(oidc, { ...services, clusterId, credentials, ended });
    this.#takesCertificates = takesCertificates(config, parts.listener);
  }

  get hasUsers(): boolean {
    return this.#parts.credentials.users().length > 0;
  }

  /** Returns a warning if ACLs cannot take all of the user groups of this login into account, and otherwise null. */
  findGroupsWarning({ groups }: Login): string | null {
    return this.#services.authorizer.isEnabled && groups?.includes(UNKNOWN_GROUPS) ? SOME_UNKNOWN : null;
  }

  /** The advice on how to log in, for the error response to a caller who is not logged in. */
  get remedy(): string {
    const open = `console.access=open admits everybody who can reach ${HTTP_LISTENER_SETTINGS[this.#parts.listener]}`;
    if (this.singleSignOn !== undefined && !(this.takesPasswords && this.hasUsers)) {
      return "log in on the login page, with a token (Bearer) or with a client certificate";
    }
    if (!this.takesPasswords) return "log in with a token (Bearer) or with a client certificate";
    if (!this.hasUsers) return `the cluster has no users with a password. Restart a broker with ${ADD_USER}. Alternatively, ${open}`;
    return `log in as a user of the cluster: on the login page, by HTTP Basic, with a token (Bearer) or with a client certificate`;
  }

  /** Returns who has sent the request. Throws an ApiProblem for a wrong password or token. */
  async identify(request: Request, caller: HttpCaller): Promise<Login> {
    const login = await this.#identify(request, caller);
    return withMemory({ ...login, isValid: () => login.isValid() && this.findObjection(login.principal) === undefined }, caller);
  }

  /**
   * Returns why `principal`, a member of a tenant, may not log in now. Returns undefined if nothing prevents it. While there is such a
   * reason, the principal's existing sessions are invalid too.
   */
  findObjection(principal: string): string | undefined {
    return findLoginObjection(this.#services.metadata.image, this.#services.authorizer.isEnabled, principal)?.reason;
  }

  async #identify(request: Request, caller: HttpCaller): Promise<Identified> {
    const remoteAddress = caller.remote;
    const nobody: Identified = { by: "nothing", principal: ANONYMOUS, remoteAddress, isValid: () => this.access.mode === "open" };
    if (!this.takesLogins) return nobody;
    const cookie = this.#readCookie(request);
    const session = this.singleSignOn?.tryOpen(cookie) ?? (this.takesPasswords ? this.#cookies.tryOpen(cookie) : undefined);
    if (session !== undefined && this.findObjection(`User:${session.user}`) === undefined) return toLogin(session, caller);
    const { authenticator, credentials } = this.#parts;
    const identity = await authenticator.identify(this.#takesCertificates ? caller : { ...caller, peerSubject: undefined });
    if (identity.kind === "refused") throw this.#toProblem(request, identity);
    const { principal, groups, by, expiresAtMs = Number.POSITIVE_INFINITY } = identity;
    if (by === "nothing") return nobody;
    if (by !== "password") return { by, principal, groups, remoteAddress, isValid: () => this.#services.clock.wallMs() < expiresAtMs };
    const deriveKey = (): Uint8Array | undefined => credentials.deriveKey(principal.slice("User:".length));
    const key = deriveKey();
    return { by, principal, remoteAddress, isValid: () => key !== undefined && isSameSecret(key, deriveKey() ?? new Uint8Array()) };
  }

  askForLogin(request: Request, whoNeeds = "the console and the API need"): ApiProblem {
    const message = `${whoNeeds} a login (${this.access.reason})`;
    return new ApiProblem(401, "login-required", message, { remedy: this.remedy, headers: challenge(request) });
  }

  /** Throws an ApiProblem if the password is wrong, or if there were too many login attempts. */
  async checkPassword(request: Request, { remote }: HttpCaller, user: string, password: string): Promise<void> {
    const identity = await this.#parts.authenticator.checkPassword(remote, user, password);
    if (identity.kind === "refused") throw this.#toProblem(request, identity);
  }

  /** Checks the password and starts a session, or throws an ApiProblem. The returned `cookie` is the value for Set-Cookie. */
  async logIn(request: Request, caller: HttpCaller, user: string, password: string): Promise<{ login: Login; cookie: string }> {
    const { config, clock } = this.#services;
    if (!this.takesLogins) throw new ApiProblem(409, "no-login", `the console is open, and has no login (${this.access.reason})`);
    await this.checkPassword(request, caller, user, password);
    const lastsMs = config.getNumber("console.session.ms");
    const value = (await this.#cookies.seal(user, password, clock.wallMs() + lastsMs)) ?? "";
    const login = this.#admit(request, caller, this.#cookies.tryOpen(value), "password");
    return { login, cookie: this.#formatCookie(request, value, lastsMs) };
  }

  /** Starts a single sign-on, or throws an ApiProblem. The returned `url` is the identity provider's login page. */
  async beginSingleSignOn(request: Request, caller: HttpCaller): Promise<{ url: string; cookie: string }> {
    const { url, cookie } = await this.#needSingleSignOn().begin(hostOf(caller.remote));
    return { url, cookie: this.#formatCookie(request, cookie, ATTEMPT_MS) };
  }

  /**
   * Completes a single sign-on and starts a session, or throws an ApiProblem. `query` is the query string with which the identity provider
   * has redirected the browser back. The returned `cookie` is the value for Set-Cookie.
   */
  async finishSingleSignOn(
    request: Request,
    caller: HttpCaller,
    query: string,
  ): Promise<{ login: Login; cookie: string; logoutTicket: string }> {
    const { config, clock } = this.#services;
    const singleSignOn = this.#needSingleSignOn();
    const lastsMs = config.getNumber("console.session.ms");
    const { cookie, logoutTicket } = await singleSignOn.finish(
      hostOf(caller.remote),
      this.#readCookie(request),
      query,
      clock.wallMs() + lastsMs,
    );
    const login = this.#admit(request, caller, singleSignOn.tryOpen(cookie), "sso");
    return { login, cookie: this.#formatCookie(request, cookie, lastsMs), logoutTicket };
  }

  /**
   * Ends the session. Returns the value for Set-Cookie that deletes the browser's cookie. If the logout cannot be stored, this rejects, and
   * the browser keeps the cookie for another attempt.
   */
  async logOut(request: Request, { session, principal, remoteAddress }: Login): Promise<string> {
    if (session !== undefined) {
      await session.end();
      this.#services.logger.info("console.logout", `${JSON.stringify(principal)} logged out of the console`, {
        principal,
        host: hostOf(remoteAddress),
      });
    }
    return this.#formatCookie(request, "", 0);
  }

  #admit(request: Request, caller: HttpCaller, session: Session | undefined, by: "password" | "sso"): Login {
    if (session === undefined)
      throw this.#toProblem(request, { kind: "refused", status: 401, message: "the user's credentials changed during the login" });
    const login = toLogin(session, caller);
    const { principal } = login;
    const objection = this.findObjection(principal);
    if (objection !== undefined) throw this.#toProblem(request, { kind: "refused", status: 401, message: objection });
    this.#services.logger.info("console.login", `${JSON.stringify(principal)} logged in to the console`, {
      principal,
      host: hostOf(caller.remote),
      by,
    });
    return login;
  }

  #needSingleSignOn(): SingleSignOn {
    if (this.singleSignOn !== undefined) return this.singleSignOn;
    throw new ApiProblem(409, "no-sso", "this broker has no single sign-on", { remedy: "set console.oidc.issuer on every broker" });
  }

  #readCookie({ headers }: Request): string {
    return parse(headers.get("cookie") ?? "", this.cookieName)[this.cookieName] ?? "";
  }

  #formatCookie({ headers }: Request, value: string, lastsMs: number): string {
    // The cookie's Secure and Path attributes follow the Origin header, because only that shows the address that the browser uses. A proxy
    // may have terminated or added TLS, and removed the path prefix of `console.url`.
    const origin = headers.get("origin");
    const secure = origin === null ? this.#services.config.httpListener?.tls !== undefined : origin.startsWith("https:");
    const path = origin === this.#url?.origin ? `${this.#url.prefix}/` : "/";
    return serialize(this.cookieName, value, { httpOnly: true, sameSite: "Strict", secure, path, maxAge: Math.ceil(lastsMs / 1000) });
  }

  #toProblem(request: Request, { status, message, code }: Refused): ApiProblem {
    if (status !== 401) return new ApiProblem(status, code ?? "too-many-logins", message, { headers: { "retry-after": "1" } });
    return new ApiProblem(401, "login-failed", message, { headers: challenge(request), ...(this.hasUsers ? {} : { remedy: this.remedy }) });
  }
}

function toLogin(session: Session, { remote, memory }: HttpCaller): Login {
  return {
    memory,
    by: "cookie",
    principal: `User:${session.user}`,
    groups: session.groups,
    remoteAddress: remote,
    isValid: session.isValid,
    session,
  };
}

/**
 * Returns the WWW-Authenticate header. Browsers get "Bearer", because for "Basic" they open their own dialog in front of the login page.
 */
function challenge({ headers }: Request): Record<string, string> {
  const isBrowser = headers.get("user-agent")?.startsWith("Mozilla/") === true;
  return { "www-authenticate": isBrowser ? 'Bearer realm="weir"' : 'Basic realm="weir", charset="UTF-8"' };
}
