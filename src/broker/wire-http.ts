/**
 * Constructs a broker's HTTP listeners. They open early, so that /readyz responds during a long start. Their authentication and ACL checks
 * are connected later.
 */

import { shareNextRun } from "../base/waits/share-next-run.ts";
import type { Config } from "../config/config.ts";
import { mayChooseHttpPort } from "../config/http-fallback.ts";
import { readAuthorizerSettings } from "../config/security/authorizer-settings.ts";
import { listClientHosts } from "../config/security/client-hosts.ts";
import { readMetricsAccess } from "../config/security/console-access.ts";
import { readConsoleUrl } from "../config/security/console-url.ts";
import { getHttpListener, type HttpListenerName, listHttpListeners } from "../config/security/http-listeners.ts";
import { HttpMemory } from "../console/access/http-memory.ts";
import { ANONYMOUS, HttpAuthenticator, type HttpAuthenticatorOptions } from "../console/http-authenticator.ts";
import type { HttpHandler, HttpServer } from "../console/http-listener.ts";
import { toScrapeBody } from "../console/scrape-body.ts";
import { listScrapeTargets } from "../console/scrape-targets.ts";
import { TenantScrapes } from "../console/tenant-scrape.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { MapSource } from "../metadata/maps/metadata-map.ts";
import { type Condition, toCondition, toText } from "../protocol/causes/conditions.ts";
import { Permission } from "../security/acl.ts";
import { ACLS, readAcls } from "../security/acl-store.ts";
import { AclResource, type Authorizer } from "../security/authorizer.ts";
import { CREDENTIALS, type CredentialStore } from "../security/credential-store.ts";
import { parsePrincipalRules } from "../security/principal-mapping.ts";
import type { Mechanisms } from "../security/sasl/exchange.ts";
import { PasswordHasher } from "../security/sasl/password-hasher.ts";
import { PlainExchange } from "../security/sasl/plain-exchange.ts";
import { findLoginObjection } from "../security/tenants/member-logins.ts";
import { CertificateWatch } from "../server/certificate-watch.ts";
import type { KafkaServer } from "../server/kafka-server.ts";
import { openOnFreePort } from "./start/choose-http-port.ts";
import type { World } from "./world.ts";

export type HttpHandlers = Readonly<Record<HttpListenerName, HttpHandler>>;

export interface HttpListeners {
  /** The listeners that are open. */
  readonly servers: ReadonlyMap<HttpListenerName, HttpServer>;
  close(): Promise<void>;
}

/** The broker's state that the HTTP listeners report. */
export interface HttpStatus extends Record<"getReadinessProblems" | "getImpairments" | "getWarnings", () => readonly Condition[]> {
  getMissingTopics?(): readonly Condition[];
  /** The cluster's metadata. It is undefined until the broker has registered. */
  readonly metadata?: Pick<BrokerMetadata, "image"> | undefined;
  /** Lists why the other brokers on this machine are not ready. */
  listNeighbourProblems?(): Promise<readonly string[]>;
  /** The handlers of the HTTP listeners. It is undefined until the broker serves clients. */
  readonly handlers?: HttpHandlers | undefined;
}

/** Creates the authenticator for endpoints such as /metrics. Returns undefined if they need no login. */
export function makeHttpAuthenticator(
  config: Config,
  world: World,
  { failures }: Pick<HttpAuthenticatorOptions, "failures">,
): HttpAuthenticator | undefined {
  return readMetricsAccess(config) === "open" ? undefined : makeAuthenticator(config, "http", { ...world, failures });
}

export function makeAuthenticator(
  config: Config,
  listener: HttpListenerName,
  options: Omit<HttpAuthenticatorOptions, "toName">,
): HttpAuthenticator {
  const toName = parsePrincipalRules(getHttpListener(config, listener)?.principalRules ?? "DEFAULT");
  const failureDelayMs = config.getNumber("connection.failed.authentication.delay.ms");
  return new HttpAuthenticator({ ...options, toName, failureDelayMs, takesPasswords: config.getBoolean("http.passwords.enable") });
}

/** Starts the broker's HTTP listeners, or returns undefined if it has none. If it throws a `Trouble` error, no listener stays open. */
export function startHttp(
  config: Config,
  world: World,
  { certificates, authenticator }: Pick<KafkaServer, "certificates"> & { readonly authenticator: HttpAuthenticator | undefined },
  status: HttpStatus,
): HttpListeners | undefined {
  const servers = new Map<HttpListenerName, HttpServer>();
  const memory = new HttpMemory(world.clock, config, world.makeRoom);
  // A rendering takes many times the size of its text, so scrapes that arrive together share one.
  const renderMetrics = shareNextRun(() => world.renderMetrics());
  const scrapes = new TenantScrapes(world.clock, async () => (await renderMetrics()).join(""));
  const close = async (): Promise<void> => void (await Promise.all([...servers.values()].map((server) => server.close())));
  try {
    for (const { name, host, port: wanted, tls } of listHttpListeners(config)) {
      const loaded = tls && certificates.load(tls);
      const open = (port: number) =>
        world.startHttpServer?.(
          { name, host, port, tls: loaded?.tls, prefix: name === "http" ? readConsoleUrl(config)?.prefix : undefined },
          {
            memory,
            authenticator,
            getReadinessProblems: () => status.getReadinessProblems().map(toText),
            getImpairments: () => status.getImpairments().map(toText),
            listNeighbourProblems: async () => status.listNeighbourProblems?.() ?? [],
            getMissingTopics: () => status.getMissingTopics?.().map(toText) ?? [],
            getWarnings: () => status.getWarnings().map(toText),
            getConsole: () => status.handlers?.[name],
            renderMetrics: async (view) => (view === undefined ? toScrapeBody(world.clock, await renderMetrics()) : scrapes.render(view)),
            metricsContentType: world.metricsContentType,
            listTargets: (callerHost) =>
              status.metadata &&
              listScrapeTargets(status.metadata.image, { nodeId: config.nodeId, nowMs: world.clock.wallMs(), callerHost }),
          },
        );
      const server = name === "http" && mayChooseHttpPort(config) ? openOnFreePort(wanted, open, world) : open(wanted);
      if (server === undefined) continue;
      servers.set(name, server);
      if (loaded !== undefined) certificates.watch(name, loaded, server);
    }
  } catch (error) {
    void close();
    throw error;
  }
  return servers.size === 0 ? undefined : { servers, close };
}

/**
 * Starts the HTTP listeners in a process that runs no broker yet, for example because its start is delayed. The process knows no users. So
 * nobody can log in, just as while a broker is starting.
 */
export function startHttpAlone(config: Config, world: World, getReadinessProblems: () => readonly string[]): { close(): Promise<void> } {
  // No certificate metrics are declared here, because the broker that this process starts later declares them.
  const certificates = new CertificateWatch({
    ...world,
    metrics: { observedSeries: () => {} },
    listClientHosts: (listenerName) => listClientHosts(config, listenerName),
  });
  const authenticator = makeHttpAuthenticator(config, world, { failures: { note: () => {}, isBanned: () => false } });
  const status = { getReadinessProblems: () => getReadinessProblems().map(toCondition), getImpairments: () => [], getWarnings: () => [] };
  const http = startHttp(config, world, { certificates, authenticator }, status);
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

/**
 * Returns the function that says whether the authorizer is asked about an anonymous caller of /metrics. Permissions that are meant for
 * authenticated clients must not admit strangers. Those are `allow.everyone.if.no.acl.found`, and beside logins also an ACL for `User:*`,
 * `authorizer.log.only`, and the super user `User:ANONYMOUS`, which Kafka's configurations often have for the controller's listener.
 */
export function makeAnonymousRule(config: Config, metadata: { readonly image: MapSource }): () => boolean {
  const settings = readAuthorizerSettings(config);
  const asksAuthorizer = settings?.isLogOnly === true || settings?.isAllowedWithoutAcl === false;
  if (!asksAuthorizer || readMetricsAccess(config) !== "login") return () => asksAuthorizer;
  const isGranted = ACLS.derive((image) =>
    readAcls(image).some(
      ({ principal, resourceType, permission }) =>
        principal === ANONYMOUS && resourceType === AclResource.CLUSTER && permission === Permission.ALLOW,
    ),
  );
  return () => isGranted(metadata.image);
}

export function enableHttpLogins(
  authenticator: HttpAuthenticator,
  { config, metadata, credentials, authorizer, mechanisms }: HttpLoginParts,
): void {
  const hasher = new PasswordHasher();
  const takingTokens = config.listeners.filter(({ security }) => security?.sasl?.oauth !== undefined);
  authenticator.follow({
    authorizer,
    takesAnonymous: makeAnonymousRule(config, metadata),
    startLogin: () => new PlainExchange({ store: credentials, hasher, listed: new Map() }),
    startTokenLogins: () =>
      takingTokens.flatMap(({ name }) => mechanisms.get("OAUTHBEARER")?.({ listener: name, host: "", isTls: true }) ?? []),
    findObjection: (principal) => findLoginObjection(metadata.image, authorizer.isEnabled, principal)?.reason,
    getUsersToken: () => CREDENTIALS.getToken(metadata.image),
  });
}
