/** The HTTP application with the API and the console's pages, for both HTTP and HTTPS. It is loaded at the first request that needs it. */

import { Hono } from "hono";
import { TrieRouter } from "hono/router/trie-router";
import { readConsoleUrl } from "../config/security/console-url.ts";
import { admit } from "./access/admission.ts";
import { ForeignPages } from "./access/foreign-pages.ts";
import { type LoginParts, Logins } from "./access/logins.ts";
import { answerRefusal, protect } from "./access/refusal.ts";
import { API_PATH, makeApi } from "./api/api.ts";
import type { ApiEnv } from "./api/api-router.ts";
import { answerProblem } from "./api/problems.ts";
import type { ConsoleServices } from "./console-services.ts";
import type { HttpHandler } from "./http-listener.ts";
import { nameRegistryUrl } from "./misplaced-registry.ts";
import { servePages } from "./page-files.ts";

/**
 * Builds the HTTP handler for the API and the console's pages. `closed` aborts when the broker drains or is fenced. `rest` is awaited
 * between the steps of the construction, so that the event loop can serve Kafka requests meanwhile.
 */
export async function makeConsoleApp(
  services: ConsoleServices,
  parts: LoginParts,
  closed: AbortSignal,
  rest: () => Promise<void>,
): Promise<HttpHandler> {
  await rest();
  const logins = new Logins(services, parts);
  const foreignPages = new ForeignPages(services.config);
  const url = readConsoleUrl(services.config);
  const api = await makeApi(services, admit(services, logins, closed), logins, rest);
  // TrieRouter is used because Hono's default router would try to compile all routes into one regular expression during the first request.
  const app = new Hono<ApiEnv>({ router: new TrieRouter() });
  // A request that fails before its authentication has no user.
  app.onError((error, { var: { user } }) => answerProblem(error, services, user));
  app.route(API_PATH, api);
  await rest();
  app.use(nameRegistryUrl(url));
  app.get("*", servePages(url?.prefix ?? ""));
  await rest();
  return async (request, caller) => {
    const refusal = foreignPages.check(request);
    return refusal === undefined ? protect(await app.fetch(request, { caller })) : answerRefusal(request, refusal);
  };
}
