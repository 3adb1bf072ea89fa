/**
 * The schema registry over HTTP, on `http.listener` or `schema.registry.listener`. `../registry/` handles the requests, and checks the
 * user's permissions. This file does not load the console's API or pages.
 *
 * Many applications may share one principal, and start at once. So requests beyond the limit of concurrent ones wait in a queue.
 */
import { hostOf } from "../base/ip-address.ts";
import { MAX_REGISTRY_REQUEST_BYTES } from "../protocol/registry-request.ts";
import { ForeignPages } from "./access/foreign-pages.ts";
import { type LoginParts, Logins } from "./access/logins.ts";
import { waitBeforeStep } from "./access/long-steps.ts";
import { answerRegistryRefusal, toRegistryResponse } from "./access/refusal.ts";
import { readBody } from "./access/request-body.ts";
import { UserLimiter } from "./access/user-limiter.ts";
import { toProblem } from "./api/problems.ts";
import type { ConsoleServices } from "./console-services.ts";
import type { HttpCaller } from "./http-authenticator.ts";
import { type HttpHandler, REGISTRY_ROOTS } from "./http-listener.ts";

/**
 * How long a schema registry request may wait in the queue for concurrent requests. Together with the registry's own time limit of 20 s,
 * this stays below the 30 s after which Confluent's clients give up.
 */
const MAX_QUEUE_WAIT_MS = 9000;

/**
 * Adds `maps=short` to the query of Go clients. Go's Protobuf compiler rejects a schema that spells out a map's entry as a message, and
 * Go's serializers have no setting to add the parameter themselves.
 */
function addMapsParameter(search: string, { headers }: Request): string {
  if (!/^(?:Go-http-client|franz-go)\b/.test(headers.get("user-agent") ?? "")) return search;
  return `${search}${search === "" ? "?" : "&"}maps=short`;
}

export function makeRegistryApp(services: ConsoleServices, parts: LoginParts): HttpHandler {
  const { config, clock, registry } = services;
  const logins = new Logins(services, parts);
  const foreignPages = new ForeignPages(config, parts.listener, "the schema registry");
  const open = new UserLimiter("open requests to the schema registry", { each: 8192, all: 16_384 });
  // Reads and changes have separate concurrency limits. The registry applies changes one after the other, so waiting changes could
  // otherwise use up the limit and block reads.
  const reads = new UserLimiter("running reads of the schema registry", { each: 128, all: 512 });
  const others = new UserLimiter("running changes and checks of the schema registry", { each: 32, all: 128 });

  async function answer(request: Request, caller: HttpCaller): Promise<Response> {
    const login = await logins.identify(request, caller);
    if (!login.isValid()) throw logins.askForLogin(request, "the schema registry needs");
    const host = hostOf(login.remoteAddress);
    const who = login.by === "nothing" ? host : login.principal;
    const method = request.method === "HEAD" ? "GET" : request.method;
    const { pathname, search } = new URL(request.url);
    const target = pathname.slice(REGISTRY_ROOTS[parts.listener].length) + addMapsParameter(search, request);
    using taken = new DisposableStack();
    taken.defer(open.take(who));
    const body = (await readBody(request, { clock, maxBytes: MAX_REGISTRY_REQUEST_BYTES, memory: login.memory })) ?? new Uint8Array();
    taken.defer(await (method === "GET" ? reads : others).wait(who, clock, MAX_QUEUE_WAIT_MS));
    await waitBeforeStep(clock, body.length);
    // A request with a session cookie comes from the console's pages. Unlike a tenant's applications, those pages use the full stored names
    // of subjects, which include the tenant.
    const asked = { method, target, body, ...(login.by === "cookie" && { hasStoredNames: true }) };
    return toRegistryResponse(await registry.ask(asked, { principal: login.principal, groups: login.groups, host }));
  }

  return (request, caller) => {
    const refusal = foreignPages.check(request);
    if (refusal !== undefined) return answerRegistryRefusal(request, refusal);
    return answer(request, caller).catch((error: unknown) => answerRegistryRefusal(request, toProblem(error, services)));
  };
}
