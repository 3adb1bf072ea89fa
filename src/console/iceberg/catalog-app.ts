/**
 * Iceberg's REST catalog for the tables of this cluster. It is read-only, and every broker serves it. This file does not load the console's
 * API or pages. The code for Iceberg tables is loaded only when a client loads a table.
 */
import { hostOf } from "../../base/ip-address.ts";
import { readConsoleUrl } from "../../config/security/console-url.ts";
import { ForeignPages } from "../access/foreign-pages.ts";
import type { LoginParts } from "../access/logins.ts";
import { answerCatalogRefusal, protect } from "../access/refusal.ts";
import { readBody } from "../access/request-body.ts";
import { UserLimiter } from "../access/user-limiter.ts";
import { ApiProblem, toProblem } from "../api/problems.ts";
import type { ConsoleServices } from "../console-services.ts";
import type { HttpCaller } from "../http-authenticator.ts";
import { CATALOG_ROOT, type HttpHandler } from "../http-listener.ts";
import { findOwnUrl } from "../own-url.ts";
import { CatalogLogins } from "./catalog-logins.ts";
import { answerRoute } from "./catalog-routes.ts";

const TOKENS_PATH = "/v1/oauth/tokens";
const FORM_BYTES = 16 * 1024;
/**
 * The maximum size of a request body. The catalog is read-only and uses no body. It still reads and discards each one, so that the client
 * can finish sending and receives the response.
 */
const BODY_BYTES = 1024 ** 2;
const MAX_QUEUE_WAIT_MS = 9000;

export function makeCatalogApp(services: ConsoleServices, parts: LoginParts): HttpHandler {
  const { config, clock } = services;
  const logins = new CatalogLogins(services, parts);
  const foreignPages = new ForeignPages(config, "http", "the Iceberg catalog");
  const consoleUrl = readConsoleUrl(config);
  // Unauthenticated requests have their own limit, so that they cannot crowd out users.
  const forms = new UserLimiter("open requests for tokens", { each: 256, all: 1024 });
  const open = new UserLimiter("open requests to the Iceberg catalog", { each: 2048, all: 4096 });
  // Far fewer requests may run at once than may be open, because each running request holds an Iceberg table's metadata, which can be
  // megabytes. The others wait in a queue.
  const running = new UserLimiter("running requests to the Iceberg catalog", { each: 32, all: 64 });

  function readPath(request: Request): string {
    const { pathname } = new URL(request.url);
    if (pathname.startsWith(CATALOG_ROOT)) return pathname.slice(CATALOG_ROOT.length).replace(/\/+/g, "/").replace(/\/$/, "");
    const remedy = `set the catalog's URI to ${findOwnUrl(consoleUrl, request)}${CATALOG_ROOT}`;
    throw new ApiProblem(400, "no-such-route", "this is Weir's console, and not its Iceberg catalog", { remedy });
  }

  async function issueToken(request: Request, caller: HttpCaller): Promise<Response> {
    if (request.method !== "POST")
      throw new ApiProblem(405, "method-not-allowed", "this path takes only POST", { headers: { allow: "POST" } });
    using taken = new DisposableStack();
    taken.defer(forms.take(hostOf(caller.remote)));
    const body = await readBody(request, { clock, maxBytes: FORM_BYTES, memory: undefined });
    return await logins.issueToken(request, caller, new URLSearchParams(Buffer.from(body ?? []).toString()));
  }

  async function answer(request: Request, caller: HttpCaller): Promise<Response> {
    const path = readPath(request);
    if (path === TOKENS_PATH) return issueToken(request, caller);
    const { principal, groups, remoteAddress, by } = await logins.identify(request, caller);
    const who = { principal, groups, host: hostOf(remoteAddress) };
    const user = by === "nothing" ? who.host : principal;
    using taken = new DisposableStack();
    taken.defer(open.take(user));
    await readBody(request, { clock, maxBytes: BODY_BYTES, memory: caller.memory });
    taken.defer(await running.wait(user, clock, MAX_QUEUE_WAIT_MS));
    return await answerRoute(services, who, request, path);
  }

  return (request, caller) => {
    const refusal = foreignPages.check(request);
    if (refusal !== undefined) return answerCatalogRefusal(request, refusal);
    return answer(request, caller).then(protect, (error: unknown) => answerCatalogRefusal(request, toProblem(error, services)));
  };
}
