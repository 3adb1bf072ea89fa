/**
 * Creates the SASL mechanisms that the broker offers. They authenticate the cluster's own users, delegation tokens, Kerberos tickets and
 * OAuth tokens.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Gssapi } from "../../base/gssapi.ts";
import type { AskWeb } from "../../base/web.ts";
import type { Config } from "../../config/config.ts";
import { listGroupClaims } from "../../config/security/authorizer-settings.ts";
import { USER_OPTION } from "../../config/security/jaas-settings.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { CredentialStore } from "../credential-store.ts";
import { parseJaas } from "../jaas.ts";
import { SCRAM_MECHANISMS } from "../scram.ts";
import type { TokenStore } from "../token-store.ts";
import type { IssuerKeys, MechanismFactory, Mechanisms } from "./exchange.ts";
import { type ListMembers, OAuthExchange } from "./oauth-exchange.ts";
import { PasswordHasher } from "./password-hasher.ts";
import { PlainExchange } from "./plain-exchange.ts";
import { ScramExchange } from "./scram-exchange.ts";
import type { SigningKeys } from "./signing-keys.ts";
import type { TokenChecker } from "./token-checker.ts";

export interface MechanismWorld {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly askWeb: AskWeb;
  /** This signal stops the periodic reloading of the OAuth issuers' signing keys (JWKS). */
  readonly closed: AbortSignal;
  readonly onBug: (error: unknown) => void;
}

/** The sources of the identities that can authenticate: SCRAM users, delegation tokens, Kerberos, and the OAuth clients of tenants. */
export interface Accounts {
  readonly store: CredentialStore;
  readonly tokens: TokenStore;
  readonly kerberos?: MechanismFactory | undefined;
  readonly listMembers?: ListMembers;
}

/**
 * Opens GSSAPI for the listeners that offer it, or returns undefined if none does. Rejects with a `Trouble` error if the library, a rule or
 * a keytab cannot be used.
 */
export function tryOpenKerberos({ listeners }: Pick<Config, "listeners">, getGssapi: () => Gssapi): Promise<MechanismFactory> | undefined {
  const configs = listeners.flatMap(({ name, security }) => (security?.sasl?.kerberos ? [[name, security.sasl.kerberos] as const] : []));
  if (configs.length === 0) return undefined;
  const { GssapiExchange, openKerberosService }: typeof import("./gssapi-exchange.ts") = require("./gssapi-exchange.ts");
  const opening = configs.map(async ([name, config]) => [name, await openKerberosService(getGssapi(), name, config)] as const);
  return Promise.all(opening).then((opened) => {
    const services = new Map(opened);
    return ({ listener }) => {
      const service = services.get(listener);
      assert(service !== undefined, "a listener offers GSSAPI without settings for it");
      return new GssapiExchange(service);
    };
  });
}

/** Creates the SASL mechanisms, and begins to load the signing keys of OAuth issuers in the background. */
export function makeMechanisms(
  { store, tokens, kerberos, listMembers }: Accounts,
  config: Config,
  world: MechanismWorld,
): { readonly mechanisms: Mechanisms; readonly issuerKeys: readonly IssuerKeys[] } {
  const hasher = new PasswordHasher();
  const listed = new Map(config.listeners.map(({ name, security }) => [name, readListedUsers(security?.sasl?.plainJaas ?? "")]));
  const mechanisms = new Map<string, MechanismFactory>();
  for (const mechanism of SCRAM_MECHANISMS) mechanisms.set(mechanism, () => new ScramExchange(mechanism, { store, tokens, hasher }));
  mechanisms.set("PLAIN", ({ listener }) => new PlainExchange({ store, hasher, listed: listed.get(listener) ?? new Map() }));
  const { checkers, issuerKeys } = makeTokenCheckers(config, world);
  mechanisms.set("OAUTHBEARER", ({ listener }) => {
    const checker = checkers.get(listener);
    assert(checker !== undefined, "a listener offers OAUTHBEARER without settings for it");
    return new OAuthExchange(checker, listMembers);
  });
  if (kerberos !== undefined) mechanisms.set("GSSAPI", kerberos);
  return { mechanisms, issuerKeys };
}

/** Returns a token checker and the issuer's keys for each listener with OAUTHBEARER. */
function makeTokenCheckers(config: Config, world: MechanismWorld) {
  const checkers = new Map<string, TokenChecker>();
  const all: SigningKeys[] = [];
  for (const { name, security } of config.listeners) {
    const oauth = security?.sasl?.oauth;
    if (oauth === undefined) continue;
    const { SigningKeys }: typeof import("./signing-keys.ts") = require("./signing-keys.ts");
    const { TokenChecker }: typeof import("./token-checker.ts") = require("./token-checker.ts");
    const keys = new SigningKeys({ ...world, listener: name, config: oauth });
    all.push(keys);
    checkers.set(name, new TokenChecker({ ...world, config: oauth, keys, groupClaims: listGroupClaims(config) }));
    void keys.load();
  }
  world.closed.addEventListener("abort", () => {
    for (const keys of all) keys.close();
  });
  world.metrics.observedSeries(
    "weir_oauth_keys_failed",
    "1 while the keys for OAUTHBEARER (sasl.oauthbearer.jwks.endpoint.url) cannot be read. Keys that were read before stay in use.",
    ["listener"],
    () => all.map(({ listener, hasFailed }) => ({ labels: { listener }, value: Number(hasFailed) })),
  );
  return { checkers, issuerKeys: all };
}

/**
 * Returns the passwords by user name that a JAAS entry for Kafka's PlainLoginModule lists, as options of the form `user_NAME="PASSWORD"`.
 */
export function readListedUsers(jaas: string): ReadonlyMap<string, string> {
  const entry = parseJaas(jaas);
  const options = entry?.loginModule === "PlainLoginModule" ? [...entry.options] : [];
  return new Map(options.filter(([key]) => key.startsWith(USER_OPTION)).map(([key, value]) => [key.slice(USER_OPTION.length), value]));
}
