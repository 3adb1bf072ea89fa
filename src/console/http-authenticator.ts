/**
 * Authenticates HTTP requests by a user's password (HTTP Basic), by an OAuth token that a Kafka listener accepts (Bearer), or by a client
 * certificate. Metrics contain the names of topics and consumer groups, so with an authorizer reading them also needs DESCRIBE on the
 * cluster. Without that permission, a tenant's users get only the tenant's own metrics.
 *
 * A scraper sends its password with each request, and hashing a password costs milliseconds. So a verified login is cached for five
 * minutes, as a keyed hash. Passwords are hashed off the event loop (`security/sasl/password-hasher.ts`).
 */

import { createHmac } from "node:crypto";
import type { Clock } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import type { Random } from "../base/random.ts";
import { AclResource, type Authorizer, CLUSTER_NAME, Operation } from "../security/authorizer.ts";
import type { PrincipalMapping } from "../security/principal-mapping.ts";
import type { SaslExchange, SaslStep } from "../security/sasl/exchange.ts";
import type { RequestMemory } from "./access/http-memory.ts";
import type { TenantView } from "./tenant-scrape.ts";

const REMEMBERED_MS = 5 * 60_000;
const MAX_REMEMBERED = 1000;
const MAX_PENDING = 20;
/** The listener's name in the log. */
const LISTENER = "http";
export const ANONYMOUS = "User:ANONYMOUS";

export interface HttpCredentials {
  /** The caller's address and port, such as "127.0.0.1:51234". */
  readonly remote: string;
  /** The Authorization header. */
  readonly authorization?: string | undefined;
  /** The subject of a valid client certificate. */
  readonly peerSubject?: string | undefined;
  /** Whether the caller presents credentials, valid or not. */
  readonly isNamed: boolean;
}

export interface HttpCaller extends HttpCredentials {
  readonly memory: RequestMemory;
}

export type Refused = { readonly kind: "refused"; readonly status: number; readonly message: string; readonly code?: "keys-unavailable" };
export type Access = { readonly kind: "allowed" } | { readonly kind: "tenant"; readonly view: TenantView } | Refused;

export interface Identity {
  readonly kind: "known";
  readonly principal: string;
  readonly groups?: readonly string[] | undefined;
  readonly by: "nothing" | "password" | "token" | "certificate";
  /** If the caller has authenticated with a token, the wall time at which that token expires. */
  readonly expiresAtMs?: number | undefined;
}

const refuse = (status: number, message: string): Refused => ({ kind: "refused", status, message });
const STARTING = refuse(503, "the broker is starting, and cannot authenticate users yet");
const WRONG = refuse(401, "wrong user name or password");
const NO_PASSWORDS = refuse(401, "this broker does not accept passwords over HTTP (http.passwords.enable=false)");
const BANNED = refuse(429, "too many logins from this address have failed; try again in a second");

export interface HttpAuthenticatorOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Applies `ssl.principal.mapping.rules`. */
  readonly toName: PrincipalMapping;
  /** Logs, counts and slows down failed logins of all kinds. */
  readonly failures: {
    note(failure: {
      readonly remote: string;
      readonly listener: string;
      readonly reason: string;
      readonly user?: string | undefined;
    }): void;
    isBanned(remote: string): boolean;
  };
  /** The delay of the response to a wrong password. */
  readonly failureDelayMs?: number;
  /** Whether HTTP requests may authenticate with a password. The default is true. */
  readonly takesPasswords?: boolean;
  /** The most distinct passwords that may wait for their check. Requests with the same password share one check. */
  readonly maxPending?: number | undefined;
  /** Called after a password was verified. */
  readonly onLogin?: () => void;
}

/**
 * The authorizer and the login mechanisms that HTTP authentication needs. They become available only when the broker has started. Until
 * then, a request that must be authenticated gets status 503.
 */
export interface HttpAccessRules {
  readonly authorizer: Authorizer;
  /** If false, requests without a login are rejected, even if the ACLs allow the anonymous user something. */
  takesAnonymous(): boolean;
  /** Starts a SASL PLAIN exchange, which also takes a name and a password. */
  startLogin(): SaslExchange;
  /** Starts one OAUTHBEARER exchange for each listener that accepts tokens. */
  startTokenLogins(): readonly SaslExchange[];
  /** Returns why an authenticated caller may not log in. */
  findObjection?(principal: string): string | undefined;
  /** Returns an opaque object that is replaced whenever any user changes. A new object tells the caller to drop its cached logins. */
  getUsersToken(): object;
}

/** Parses the value of an `Authorization: Basic` header into user name and password. Returns undefined if it has another form. */
export function parseBasic(authorization: string): { readonly user: string; readonly password: string } | undefined {
  const [, encoded] = /^Basic +([A-Za-z0-9+/=_-]+) *$/i.exec(authorization) ?? [];
  const text = Buffer.from(encoded ?? "", "base64").toString();
  const colon = text.indexOf(":");
  return colon < 0 ? undefined : { user: text.slice(0, colon), password: text.slice(colon + 1) };
}

type Login = SaslStep & { readonly kind: "done" };

export class HttpAuthenticator {
  readonly #options: HttpAuthenticatorOptions;
  readonly #key: Uint8Array;
  readonly #remembered = new Map<string, { readonly login: Login; readonly endsMs: number }>();
  readonly #pending = new Map<string, Promise<Login | undefined>>();
  #rules: HttpAccessRules | undefined;
  #usersToken: object | undefined;

  constructor(options: HttpAuthenticatorOptions) {
    this.#options = options;
    this.#key = options.random.fillBytes(new Uint8Array(32));
  }

  follow(rules: HttpAccessRules): void {
    this.#rules = rules;
  }

  async check(caller: HttpCredentials): Promise<Access> {
    const rules = this.#rules;
    if (rules === undefined) return STARTING;
    const identity = await this.identify(caller);
    if (identity.kind === "refused") return identity;
    const { principal, groups } = identity;
    const isAnonymous = principal === ANONYMOUS;
    const { authorizer } = rules;
    const who = { principal, host: hostOf(caller.remote), groups };
    const own = authorizer.findTenant(who);
    const tenants = (own === undefined ? authorizer.listAdministered(who) : [own]).map(({ name }) => name);
    const isAllowed = (): boolean => authorizer.isAllowed(who, Operation.DESCRIBE, AclResource.CLUSTER, CLUSTER_NAME, tenants.length > 0);
    if ((!isAnonymous || rules.takesAnonymous()) && isAllowed()) return { kind: "allowed" };
    if (isAnonymous)
      return refuse(
        401,
        `log in as a user of the cluster who may describe it: ${this.#options.takesPasswords === false ? "" : "HTTP Basic, "}a token (Bearer), or a client certificate with https`,
      );
    const mayDescribe: TenantView["mayDescribe"] = (kind, name) =>
      authorizer.isAllowed(who, Operation.DESCRIBE, kind === "group" ? AclResource.GROUP : AclResource.TOPIC, name, true);
    if (tenants.length > 0) return { kind: "tenant", view: { tenants, mayDescribe } };
    const name = JSON.stringify(principal.replace(/^User:/, ""));
    return refuse(403, `${name} may not describe the cluster. An administrator can allow it: weir acl grant viewer --user ${name}`);
  }

  async identify(caller: HttpCredentials): Promise<Identity | Refused> {
    return this.#admit(await this.#identify(caller));
  }

  async checkPassword(remote: string, user: string, password: string): Promise<Identity | Refused> {
    return this.#admit(await this.#checkPassword(remote, user, password));
  }

  #admit(identity: Identity | Refused): Identity | Refused {
    const objection = identity.kind === "known" ? this.#rules?.findObjection?.(identity.principal) : undefined;
    return objection === undefined ? identity : refuse(401, objection);
  }

  async #identify({ remote, authorization, peerSubject }: HttpCredentials): Promise<Identity | Refused> {
    if (this.#rules === undefined) return STARTING;
    if (authorization === undefined) {
      const name = peerSubject === undefined ? undefined : this.#options.toName(peerSubject);
      return name === undefined
        ? { kind: "known", by: "nothing", principal: ANONYMOUS }
        : { kind: "known", by: "certificate", principal: `User:${name}` };
    }
    if (/^bearer /i.test(authorization)) return this.#checkToken(remote, authorization, this.#rules);
    const { user = "", password = "" } = parseBasic(authorization) ?? {};
    return this.#checkPassword(remote, user, password);
  }

  async #checkPassword(remote: string, user: string, password: string): Promise<Identity | Refused> {
    const rules = this.#rules;
    if (rules === undefined) return STARTING;
    if (this.#options.takesPasswords === false) return NO_PASSWORDS;
    const message = `\0${user}\0${password}`;
    this.#forgetOld(rules);
    const key = createHmac("sha256", this.#key).update(message).digest("base64");
    const known = this.#remembered.get(key)?.login;
    if (known?.isValid() === true) return { kind: "known", by: "password", principal: known.principal };
    if (this.#options.failures.isBanned(remote)) return BANNED;
    const { maxPending = MAX_PENDING } = this.#options;
    if (!this.#pending.has(key) && this.#pending.size >= maxPending) return refuse(503, "too many logins are being checked; try again");
    const pending = this.#pending.get(key) ?? this.#verify(key, remote, message, rules).finally(() => this.#pending.delete(key));
    this.#pending.set(key, pending);
    const login = await pending;
    if (login !== undefined) return { kind: "known", by: "password", principal: login.principal };
    if (this.#options.failureDelayMs) await this.#options.clock.sleep(this.#options.failureDelayMs);
    return WRONG;
  }

  /** Checks a Bearer token. Results are not cached, because checking a signature is cheap. So no token is accepted after it has expired. */
  async #checkToken(remote: string, authorization: string, rules: HttpAccessRules): Promise<Identity | Refused> {
    if (this.#options.failures.isBanned(remote)) return BANNED;
    const message = Buffer.from(`n,,\x01auth=${authorization}\x01\x01`);
    let refusal: { readonly reason: string; readonly user?: string | undefined } = { reason: "no listener accepts tokens (OAUTHBEARER)" };
    let doubt: string | undefined;
    for (const login of rules.startTokenLogins()) {
      const step = await login.step(message);
      if (step.kind === "done")
        return { kind: "known", by: "token", principal: step.principal, groups: step.groups, expiresAtMs: step.expiresAtMs };
      if (step.kind === "undecided") doubt = step.reason;
      else if (step.kind !== "continue") refusal = step;
    }
    // One listener may reject a token that is meant for another one, which lacks its keys.
    if (doubt !== undefined) {
      this.#options.failures.note({ remote, listener: LISTENER, reason: doubt });
      return { ...refuse(503, `the token cannot be checked now: ${doubt}; try again`), code: "keys-unavailable" };
    }
    this.#options.failures.note({ remote, listener: LISTENER, reason: refusal.reason, user: refusal.user });
    return refuse(401, `the token was rejected: ${refusal.reason}`);
  }

  async #verify(key: string, remote: string, message: string, rules: HttpAccessRules): Promise<Login | undefined> {
    const usersToken = rules.getUsersToken();
    const step = await rules.startLogin().step(Buffer.from(message));
    if (step.kind !== "done") {
      const { reason, user } = step as SaslStep & { readonly kind: "failed" };
      this.#options.failures.note({ remote, listener: LISTENER, reason, user });
      return undefined;
    }
    this.#options.onLogin?.();
    // The login is not cached if any user has changed during the check, because this password may no longer be valid.
    if (usersToken === rules.getUsersToken() && this.#remembered.size < MAX_REMEMBERED) {
      this.#remembered.set(key, { login: step, endsMs: this.#options.clock.monotonicMs() + REMEMBERED_MS });
    }
    return step;
  }

  #forgetOld({ getUsersToken }: HttpAccessRules): void {
    const usersToken = getUsersToken();
    if (usersToken !== this.#usersToken) this.#remembered.clear();
    this.#usersToken = usersToken;
    const nowMs = this.#options.clock.monotonicMs();
    // Removes the expired logins from the cache. The map is in order of expiry, so the loop stops at the first login that is still valid.
    for (const [key, { endsMs }] of this.#remembered) {
      if (endsMs > nowMs) break;
      this.#remembered.delete(key);
    }
  }
}
