/** The HTTP listener of a broker: what it tells, and whom. It opens first, so that /readyz answers during a long start, and learns of users and ACLs when they are read. */

import type { Config } from "../config/config.ts";
import { readAuthorizerSettings } from "../config/security/authorizer-settings.ts";
import { HttpAuthenticator, type HttpAuthenticatorOptions } from "../console/http-authenticator.ts";
import type { HttpServer } from "../console/http-listener.ts";
import type { HttpSources } from "../console/http-server.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";
import type { Authorizer } from "../security/authorizer.ts";
import type { CredentialStore } from "../security/credential-store.ts";
import { parsePrincipalRules } from "../security/principal-mapping.ts";
import type { Mechanisms } from "../security/sasl/exchange.ts";
import { PasswordHasher } from "../security/sasl/password-hasher.ts";
import { PlainExchange } from "../security/sasl/plain-exchange.ts";
import { CertificateWatch } from "../server/certificate-watch.ts";
import type { KafkaServer } from "../server/kafka-server.ts";
import type { World } from "./world.ts";

/** Undefined: there is no authorizer, and everybody may read everything. */
export function makeHttpAuthenticator(
  config: Config,
  world: World,
  { failures }: Pick<HttpAuthenticatorOptions, "failures">,
): HttpAuthenticator | undefined {
  return readAuthorizerSettings(config) === undefined ? undefined : makeAuthenticator(config, { ...world, failures });
}

export function makeAuthenticator(config: Config, options: Omit<HttpAuthenticatorOptions, "toName">): HttpAuthenticator {
  return new HttpAuthenticator({ ...options, toName: parsePrincipalRules(config.httpListener?.principalRules ?? "DEFAULT") });
}

export function startHttp(
  { httpListener }: Config,
  world: World,
  { certificates, authenticator }: Pick<KafkaServer, "certificates"> & { readonly authenticator: HttpAuthenticator | undefined },
  getReadinessProblems: () => readonly string[],
  getWarnings: () => readonly string[],
  getConsole: HttpSources["getConsole"] = () => undefined,
): HttpServer | undefined {
  if (httpListener === undefined) return undefined;
  const loaded = httpListener.tls && certificates.load(httpListener.tls);
  const http = world.startHttpServer?.(
    { ...httpListener, tls: loaded?.tls },
    {
      authenticator,
      getHealthProblems: () => [],
      getReadinessProblems,
      getWarnings,
      getConsole,
      renderMetrics: () => world.renderMetrics(),
      metricsContentType: world.metricsContentType,
    },
  );
  if (http !== undefined && loaded !== undefined) certificates.watch("http", loaded, http);
  return http;
}

/** For a process without a broker. It knows no users, so with an authorizer it shows as little as during a start. */
export function startHttpAlone(config: Config, world: World, getReadinessProblems: () => readonly string[]): { close(): Promise<void> } {
  // The broker that follows declares these metrics itself.
  const certificates = new CertificateWatch({ ...world, metrics: { observedSeries: () => {} } });
  const authenticator = makeHttpAuthenticator(config, world, { failures: { note: () => {}, isBanned: () => false } });
  const http = startHttp(config, world, { certificates, authenticator }, getReadinessProblems, () => []);
  return {
    async close() {
      certificates.close();
      await http?.close();
    },
  };
}

export interface HttpLoginParts {
  readonly config: Config;
  readonly metadata: BrokerMetadata;
  readonly credentials: CredentialStore;
  readonly authorizer: Authorizer;
  readonly mechanisms: Mechanisms;
}

export function enableHttpLogins(
  authenticator: HttpAuthenticator,
  { config, metadata, credentials, authorizer, mechanisms }: HttpLoginParts,
): void {
  const settings = readAuthorizerSettings(config);
  const hasher = new PasswordHasher();
  const takingTokens = config.listeners.filter(({ security }) => security?.sasl?.oauth !== undefined);
  authenticator.follow({
    authorizer,
    // `allow.everyone.if.no.acl.found` is for those who have passed a listener's login. Here nobody has.
    takesAnonymous: settings?.isLogOnly === true || settings?.isAllowedWithoutAcl === false,
    startLogin: () => new PlainExchange({ store: credentials, hasher, listed: new Map() }),
    startTokenLogins: () =>
      takingTokens.flatMap(({ name }) => mechanisms.get("OAUTHBEARER")?.({ listener: name, host: "", isTls: true }) ?? []),
    getUsersToken: () => metadata.image.getConfigsToken(OwnResourceType.USER),
  });
}
