/** Decides whether an OpenID Connect account may log in to the console, and creates its session as `User:NAME` with its groups. */
import { Trouble } from "../../base/trouble.ts";
import { readAuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import type { OidcSettings } from "../../config/security/oidc-settings.ts";
import type { MapSource } from "../../metadata/maps/metadata-map.ts";
import { listTenants, TENANTS } from "../../metadata/maps/tenants.ts";
import type { CredentialStore } from "../../security/credential-store.ts";
import { readListedUsers } from "../../security/sasl/mechanisms.ts";
import { admitGroups, GROUP_PREFIX, readGroups, UNKNOWN_GROUPS } from "../../security/sasl/token-groups.ts";
import { findGroupTenant } from "../../security/tenants/assigned-names.ts";
import type { EndedSessions } from "../access/ended-sessions.ts";
import type { Session } from "../access/session-cookies.ts";
import { ApiProblem } from "../api/problems.ts";
import type { ConsoleServices } from "../console-services.ts";
import { type Claims, isEmailVerified } from "./claims.ts";
import type { OpenIdProvider } from "./openid-provider.ts";
import { fitGroups } from "./session-groups.ts";
import { SsoCookies } from "./sso-cookies.ts";

/** The time that a user has to sign in at the identity provider. */
export const ATTEMPT_MS = 15 * 60_000;

/**
 * A longer ID token is not kept for the logout, and the provider then asks the user to confirm. Proxies and providers commonly reject a
 * header or a URL of more than 8 KiB, and the logout ticket is a third larger than the token.
 */
const MAX_ID_TOKEN_LENGTH = 5_900;

export interface SingleSignOnParts extends Pick<ConsoleServices, "config" | "clock" | "random" | "logger" | "sendHttp"> {
  readonly clusterId: string;
  readonly metadata: { readonly image: MapSource };
  readonly credentials: Pick<CredentialStore, "has">;
  readonly ended: Pick<EndedSessions, "has" | "end" | "chooseEndMs">;
}

export class SingleSignOn {
  readonly settings: OidcSettings;
  readonly #parts: SingleSignOnParts;
  readonly #cookies: SsoCookies;
  readonly #superUsers: ReadonlySet<string>;
  readonly #jaasUsers: ReadonlySet<string>;
  readonly #listAdmitting = TENANTS.derive((image) =>
    listTenants(image).filter(({ groups, isClosed }) => groups !== undefined && !isClosed),
  );
  #provider: Promise<OpenIdProvider> | undefined;

  constructor(settings: OidcSettings, parts: SingleSignOnParts) {
    this.settings = settings;
    this.#parts = parts;
    this.#cookies = new SsoCookies(settings, parts.clusterId, parts);
    this.#superUsers = readAuthorizerSettings(parts.config)?.superUsers ?? new Set();
    this.#jaasUsers = new Set(
      parts.config.listeners.flatMap(({ security }) => [...readListedUsers(security?.sasl?.plainJaas ?? "").keys()]),
    );
  }

  /** Returns the provider's login page, and the cookie that `finish` needs. Throws an ApiProblem. `host` is the user's address. */
  begin(host: string): Promise<{ url: string; cookie: string }> {
    return this.#logRefusal(host, async () => {
      const { random, clock } = this.#parts;
      const draw = (): string => Buffer.from(random.fillBytes(new Uint8Array(32))).toString("base64url");
      const attempt = { state: draw(), nonce: draw(), verifier: draw() };
      const url = await (await this.#loadProvider()).begin(attempt);
      return { url, cookie: this.#cookies.seal({ attempt, endsAtMs: clock.wallMs() + ATTEMPT_MS }) };
    });
  }

  /** Returns the session's cookie and logout ticket. Throws an ApiProblem. `query` is the query string of the provider's redirect. */
  finish(host: string, cookie: string, query: string, wantedEndMs: number): Promise<{ cookie: string; logoutTicket: string }> {
    return this.#logRefusal(host, async () => {
      const attempt = this.#cookies.tryOpen(cookie)?.attempt;
      if (attempt === undefined || new URLSearchParams(query).get("state") !== attempt.state) {
        const remedy = "try again. If it happens again, allow cookies, and check that all brokers have the same settings console.oidc.*";
        throw new ApiProblem(401, "sso-not-begun", "this login took too long, or was begun in another tab or browser", { remedy });
      }
      const { claims, sources, idToken } = await (await this.#loadProvider()).finish(attempt, query);
      const user = this.#readUser(claims);
      const { groupClaims, listedGroups } = this.settings;
      const { metadata, logger, ended } = this.#parts;
      const endsAtMs = ended.chooseEndMs(user, wantedEndMs);
      const fitted = fitGroups(user, readGroups(sources, groupClaims), metadata.image, [...listedGroups, ...this.#superUsers]);
      const objection = this.#findObjection(user, admitGroups(`User:${user}`, fitted, logger));
      const groups = fitted.known.map((group) => group.slice(GROUP_PREFIX.length));
      if (objection === undefined) {
        const logout = { user, idToken: idToken.length <= MAX_ID_TOKEN_LENGTH ? idToken : undefined };
        return {
          cookie: this.#cookies.seal({ user, endsAtMs, groups, hasUnknownGroups: fitted.gap !== undefined }),
          logoutTicket: this.#cookies.seal({ endsAtMs, logout }),
        };
      }
      // The error tells an administrator to add the user to `console.oidc.users`. If the console currently admits unlisted users, the error
      // also says to add `*`, because a list with only this one name would lock all others out.
      const entries = this.settings.takesOthers ? "this name and *" : "this name";
      throw new RefusedAccount(user, objection, `an administrator can allow it by listing ${entries} in console.oidc.users`);
    });
  }

  tryOpen(cookie: string): Session | undefined {
    const { clock, ended } = this.#parts;
    const content = this.#cookies.tryOpen(cookie);
    if (content?.user === undefined) return undefined;
    const { user, endsAtMs, id, groups: names = [], hasUnknownGroups } = content;
    const all = [...names.map((name) => GROUP_PREFIX + name), ...(hasUnknownGroups ? [UNKNOWN_GROUPS] : [])];
    const groups = all.length === 0 ? undefined : all;
    const name = { user, id, endsAtMs };
    const isValid = (): boolean => clock.wallMs() < endsAtMs && !ended.has(name) && this.#findObjection(user, groups) === undefined;
    const findProviderLogout = (host: string, ticket: string) => this.#findLogoutPage(host, user, ticket);
    return isValid() ? { user, groups, endsAtMs, isValid, end: () => ended.end(name), findProviderLogout } : undefined;
  }

  async #findLogoutPage(host: string, user: string, ticket: string): Promise<string | undefined> {
    const logout = this.#cookies.tryOpen(ticket)?.logout;
    // Without the ID token, Okta shows an error page. The console then warns that the provider's session goes on.
    if (!this.settings.logsOutAtProvider || logout?.user !== user) return undefined;
    return this.#logRefusal(host, async () => (await this.#loadProvider()).findLogoutPage(logout.idToken), "the logout at the provider");
  }

  #readUser(claims: Claims): string {
    const { userClaim } = this.settings;
    const user = claims[userClaim];
    const remedy = "an administrator can choose another claim in console.oidc.user.claim, or ask for it in console.oidc.scopes";
    // A name with surrounding spaces is rejected and not trimmed. Otherwise the account "alice " would become the user alice.
    if (typeof user !== "string" || !/^[^\p{C}]{1,256}$/u.test(user) || user.trim() !== user || user === "ANONYMOUS" || user === "*") {
      throw new ApiProblem(403, "sso-no-name", `the login provider gave no usable name in the claim "${userClaim}"`, { remedy });
    }
    const isVerified = userClaim !== "email" || isEmailVerified(claims);
    if (isVerified === undefined) {
      const send = "an administrator can let it send the claim email_verified, or in Microsoft Entra ID the optional claim xms_edov";
      throw new RefusedAccount(user, "the provider does not say whether this e-mail address is verified", send);
    }
    if (!isVerified)
      throw new RefusedAccount(user, "the provider has not verified this e-mail address", "verify it there, and log in again");
    return user;
  }

  /**
   * Returns why this single sign-on account may not log in, or undefined if it may. An account that is not explicitly listed is rejected if
   * a super user or a user with a password has the same name. Users can often choose their name at the provider, and would otherwise get
   * that user's permissions.
   */
  #findObjection(user: string, groups: readonly string[] = []): string | undefined {
    const { listedUsers, listedGroups, takesOthers } = this.settings;
    if (listedUsers.has(user)) return undefined;
    // An account is also admitted if one of its identity provider groups belongs to a tenant. An operator has assigned that group to the
    // tenant, so it counts like a group in `console.oidc.users`.
    const tenants = this.#listAdmitting(this.#parts.metadata.image);
    if (!takesOthers && !groups.some((group) => listedGroups.includes(group) || findGroupTenant(tenants, group) !== undefined)) {
      const isInDoubt = listedGroups.length > 0 && groups.includes(UNKNOWN_GROUPS);
      return `it is not among the users of this console${isInDoubt ? ", and some of its groups are unknown" : ""}`;
    }
    const isTaken = this.#superUsers.has(`User:${user}`) || this.#parts.credentials.has(user) || this.#jaasUsers.has(user);
    return isTaken ? "a super user or a user with a password has the same name" : undefined;
  }

  #loadProvider(): Promise<OpenIdProvider> {
    this.#provider ??= import("./openid-provider.ts").then(({ OpenIdProvider }) => new OpenIdProvider(this.settings, this.#parts.sendHttp));
    return this.#provider;
  }

  async #logRefusal<Result>(host: string, work: () => Promise<Result>, what = "single sign-on to the console"): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof Trouble || error instanceof ApiProblem)) throw error;
      const { code, message, remedy = "try again" } = error;
      const who = error instanceof RefusedAccount ? { principal: `User:${error.user}` } : {};
      this.#parts.logger.warn("console.sso-failed", `${what} failed: ${message}`, { ...who, host, reason: code });
      throw error instanceof ApiProblem ? error : new ApiProblem(error.retryable ? 503 : 401, code, message, { remedy });
    }
  }
}

class RefusedAccount extends ApiProblem {
  readonly user: string;

  constructor(user: string, reason: string, remedy: string) {
    super(403, "sso-account-refused", `the account ${JSON.stringify(user)} may not log in: ${reason}`, { remedy });
    this.user = user;
  }
}
