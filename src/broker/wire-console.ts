/**
 * Connects the HTTP listeners to the console, the schema registry, the Iceberg catalog and the REST Proxy. It also accepts the Kafka
 * requests that other brokers forward for their HTTP users.
 */

import { stackOf } from "../base/trouble.ts";
import { readConsoleAccess } from "../config/security/console-access.ts";
import type { HttpListenerName } from "../config/security/http-listeners.ts";
import type { LoginParts } from "../console/access/logins.ts";
import { answerCatalogRefusal, answerRefusal, answerRegistryRefusal, CONSOLE_OFF, type Refuse } from "../console/access/refusal.ts";
import type { StopGate } from "../console/access/stop-gate.ts";
import type { ConsoleServices } from "../console/console-services.ts";
import { type HttpHandler, isForCatalog, isForRegistry, isForRestProxy } from "../console/http-listener.ts";
import type { AcceptHttpUser } from "../console/users/http-user.ts";
import { serveUserStreams } from "../console/users/serve-user-streams.ts";
import type { RegistryPort } from "../registry/registry.ts";
import type { RegisteredParts } from "./parts.ts";
import { enableHttpLogins, type HttpHandlers, makeAuthenticator } from "./wire-http.ts";
import type { Security } from "./wire-security.ts";

/**
 * The maximum number of logins to the schema registry, the Iceberg catalog or the REST Proxy that may wait for their password check. Many
 * applications may start at once, and this many passwords are hashed within a few seconds.
 */
const FLEET_PENDING_LOGINS = 500;

/**
 * Returns the handlers of the HTTP listeners. The code of each application, such as the console, is loaded at its first request, so unused
 * ones cost no startup time or memory.
 */
export function wireConsole(
  parts: RegisteredParts & Pick<ConsoleServices, "loadCatalog">,
  security: Security,
  registry: RegistryPort,
  stopGate: StopGate,
): HttpHandlers {
  const { config, world, metadata, peers, server, loadCatalog } = parts;
  const accept: AcceptHttpUser = (connection, principal, groups) => server.acceptHttpUser(connection, principal, groups);
  serveUserStreams(peers, world.clock, accept);
  const services: ConsoleServices = { ...world, config, metadata, peers, accept, registry, loadCatalog, authorizer: security.authorizer };
  const makeLoginParts = (listener: HttpListenerName, maxPending?: number): LoginParts => {
    const { failures, mechanisms } = server;
    const onLogin = (): void => failures.countSuccess();
    const authenticator = makeAuthenticator(config, listener, { ...world, failures, maxPending, onLogin });
    enableHttpLogins(authenticator, { ...security, config, metadata, mechanisms });
    return { authenticator, credentials: security.credentials, listener };
  };
  const serve = (listener: HttpListenerName, refuse: Refuse, load: () => Promise<HttpHandler>): HttpHandler => {
    if (readConsoleAccess(config, listener).mode === "off") return (request) => refuse(request, CONSOLE_OFF);
    let app: Promise<HttpHandler> | undefined;
    const answer = async (...[request, caller]: Parameters<HttpHandler>): Promise<Response> => {
      app ??= load().catch((error: unknown) => {
        app = undefined;
        world.logger.error("request.failed", "the request handlers of an HTTP listener cannot be loaded", { error: stackOf(error) });
        throw error;
      });
      return (await app)(request, caller);
    };
    return (request, caller) => stopGate.pass(request, () => answer(request, caller), refuse);
  };
  const serveRegistry = (listener: HttpListenerName): HttpHandler =>
    serve(listener, answerRegistryRefusal, async () => {
      const { makeRegistryApp } = await import("../console/registry-app.ts");
      return makeRegistryApp(services, makeLoginParts(listener, FLEET_PENDING_LOGINS));
    });
  const toRegistry = serveRegistry("http");
  const toConsole = serve("http", answerRefusal, async () => {
    const { loadConsoleApp } = await import("../console/load-apps.ts");
    return loadConsoleApp(services, makeLoginParts("http"), stopGate.closed);
  });
  const toCatalog = serve("http", answerCatalogRefusal, async () => {
    const { makeCatalogApp } = await import("../console/iceberg/catalog-app.ts");
    return makeCatalogApp(services, makeLoginParts("http", FLEET_PENDING_LOGINS));
  });
  const toProxy = serve("http", answerRefusal, async () => {
    const { loadProxyApp } = await import("../console/load-apps.ts");
    return loadProxyApp(services, makeLoginParts("http", FLEET_PENDING_LOGINS), stopGate);
  });
  const choose = (request: Request): HttpHandler => {
    if (isForRegistry(request, "http")) return toRegistry;
    return isForCatalog(request, "http") ? toCatalog : isForRestProxy(request) ? toProxy : toConsole;
  };
  return {
    http: (request, caller) => choose(request)(request, caller),
    registry: serveRegistry("registry"),
  };
}
