/**
 * A broker's HTTP server, for operators and orchestrators:
 *
 *   /healthz   200 whenever the event loop responds; it never responds 503
 *   /readyz    200 when clients are served, with any warnings; 503 with one reason a line otherwise
 *              With `?strict`, which is for rolling restarts, also 503 while the broker is impaired, as by failing uploads
 *              With `?machine`, also 503 while any broker of `brokers=N` fails `?strict`
 *              With `?topics`, which is for `weir health`, also 503 while a topic of `create.topics` is missing
 *   /metrics   Prometheus exposition text
 *              /metrics/targets lists the brokers that Prometheus should scrape (`scrape-targets.ts`)
 *   /registry  the schema registry (`registry-app.ts`)
 *   /iceberg   the catalog of the Iceberg tables (`iceberg/catalog-app.ts`)
 *   /v3, ...   the produce routes of the REST Proxy (`rest-proxy/proxy-app.ts`)
 *   all else   the console and the API (`console-app.ts`)
 *
 * `schema.registry.listener` gives all paths to the registry.
 *
 * Metrics and the reasons of /readyz name topics and groups. Unless they are open (`readMetricsAccess`), `http-authenticator.ts`
 * says who may read them.
 */

import { formatRemote, hostOf } from "../base/ip-address.ts";
import { listenOn } from "../base/listen-on.ts";
import { Trouble } from "../base/trouble.ts";
import { noteWork } from "../base/work/loop-work.ts";
import { HTTP_LISTENER_SETTINGS, type HttpListenerName } from "../config/security/http-listeners.ts";
import { type HttpMemory, MemoryFull, RequestMemory } from "./access/http-memory.ts";
import { answerCatalogRefusal, answerRefusal, answerRegistryRefusal, type Refusal, type Refuse } from "./access/refusal.ts";
import { sendResponse } from "./access/send-response.ts";
import type { Access, HttpCaller, Refused } from "./http-authenticator.ts";
import {
  type HttpHandler,
  type HttpPlace,
  type HttpServer,
  IDLE_MS,
  isForCatalog,
  isForRegistry,
  type ServeHttp,
} from "./http-listener.ts";
import type { HttpWorld } from "./https-server.ts";
import { removePrefix } from "./path-prefix.ts";
import type { ScrapeTarget } from "./scrape-targets.ts";
import type { TenantView } from "./tenant-scrape.ts";

export interface HttpSources {
  /** All listeners of a broker share it. */
  readonly memory: HttpMemory;
  /** Returns the reasons why this broker cannot serve Kafka clients now. The list is empty when the broker is ready. */
  getReadinessProblems(): readonly string[];
  /** Returns the failures during which clients are still served, such as failing uploads. */
  getImpairments(): readonly string[];
  /** Returns why other brokers on this machine (`brokers=N`) are not ready, or are impaired. */
  listNeighbourProblems?(): Promise<readonly string[]>;
  /** Returns the warnings for operators that do not affect clients. */
  getWarnings(): readonly string[];
  /** Returns the reasons why topics that the setting `create.topics` names do not exist. `getWarnings` returns these reasons too. */
  getMissingTopics?(): readonly string[];
  /** Renders the Prometheus metrics. With `view`, it renders only those of the tenants in it. */
  renderMetrics(view?: TenantView): Promise<string | ReadableStream<Uint8Array>>;
  readonly metricsContentType: string;
  /** Lists the brokers that Prometheus should scrape. Returns undefined until this broker has registered in the cluster. */
  listTargets?(callerHost: string): readonly ScrapeTarget[] | undefined;
  /**
   * Returns the handler for every path except /healthz, /readyz and /metrics: the console, the API and the schema registry, among others.
   * Returns undefined while the broker is starting.
   */
  getConsole(): HttpHandler | undefined;
  /**
   * Decides who may read /metrics and the details of /readyz, which contain the names of topics and consumer groups. If it is undefined,
   * everybody may.
   */
  readonly authenticator?: { check(caller: HttpCaller): Promise<Access> } | undefined;
}

/**
 * The limit for request bodies that is passed to Bun.serve. It is higher than every limit in `access/admission.ts`. So an oversized body is
 * rejected there, with an error that names the cause, and not by Bun.
 */
const MAX_BODY_BYTES = 2 ** 32;
const TEXT = { "content-type": "text/plain; charset=utf-8" };
const HIDDEN = "not ready; the log has the reasons, and so has this page for users who may describe the cluster";

function answerProblems(problems: readonly string[], warnings: readonly string[] = []): Response {
  if (problems.length === 0)
    return new Response(["ok", ...warnings.map((warning) => `warning: ${warning}`), ""].join("\n"), { headers: TEXT });
  return new Response(`${problems.join("\n")}\n`, { status: 503, headers: TEXT });
}

async function answerReadiness({ authenticator, ...sources }: HttpSources, caller: HttpCaller, { url }: Request): Promise<Response> {
  const options = new URL(url, "http://localhost").searchParams;
  const missing = options.has("topics") ? (sources.getMissingTopics?.() ?? []) : [];
  const isStrict = options.has("strict") || options.has("machine");
  const ofNeighbours = options.has("machine") ? ((await sources.listNeighbourProblems?.()) ?? []) : [];
  const [reasons, impairments] = [[...sources.getReadinessProblems(), ...missing, ...ofNeighbours], sources.getImpairments()];
  // Impairments are failures that normally leave the broker ready, such as failing uploads. If the broker is not ready for another reason,
  // list them among the problems too, because they often explain that reason. For example, an object store outage also stops the polls of
  // the metadata log, so the broker's lease expires.
  const problems = isStrict || reasons.length > 0 ? [...reasons, ...impairments] : [];
  const warnings = [...impairments, ...sources.getWarnings()];
  if (problems.length + warnings.length === 0 || authenticator === undefined) return answerProblems(problems, warnings);
  const isShown = caller.isNamed && (await authenticator.check(caller)).kind === "allowed";
  return isShown ? answerProblems(problems, warnings) : answerProblems(problems.length === 0 ? [] : [HIDDEN]);
}

async function answerMetrics({ authenticator, renderMetrics, metricsContentType }: HttpSources, caller: HttpCaller): Promise<Response> {
  const access = (await authenticator?.check(caller)) ?? { kind: "allowed" };
  if (access.kind === "refused") return refuseScraper(access);
  const text = await renderMetrics(access.kind === "tenant" ? access.view : undefined);
  return new Response(text, { headers: { "content-type": metricsContentType } });
}

async function answerTargets({ authenticator, listTargets }: HttpSources, caller: HttpCaller): Promise<Response> {
  const access = await authenticator?.check(caller);
  if (access?.kind === "refused") return refuseScraper(access);
  const targets = listTargets?.(hostOf(caller.remote));
  // A starting broker responds with status 503, not with an empty list. Prometheus keeps its last list of targets after an error, but an
  // empty list would remove them all.
  return targets === undefined ? answerProblems(["the broker is starting"]) : Response.json(targets);
}

function refuseScraper({ status, message }: Refused): Response {
  const headers = { ...TEXT, ...(status === 401 ? { "www-authenticate": 'Basic realm="weir", charset="UTF-8"' } : {}) };
  return new Response(`${message}\n`, { status, headers });
}

export const OWN_PATHS = new Map<string, (sources: HttpSources, caller: HttpCaller, request: Request) => Response | Promise<Response>>([
  ["/healthz", () => answerProblems([])],
  ["/readyz", answerReadiness],
  ["/metrics", answerMetrics],
  ["/metrics/targets", answerTargets],
]);

const findOwnPath = ({ url }: Request, name: HttpListenerName) =>
  name === "http" ? OWN_PATHS.get(URL.parse(url, "http://localhost")?.pathname ?? "") : undefined;

function describeStart({ authenticator, getReadinessProblems }: HttpSources): Refusal {
  const reasons = authenticator === undefined ? getReadinessProblems() : [];
  return {
    status: 503,
    code: "broker-starting",
    title: "The broker is starting",
    message: reasons.join("; ") || "the broker is starting",
    remedy: "try again in a moment. The broker's log says what it waits for",
  };
}

function answerFailure(request: Request, name: HttpListenerName, status: number, message: string): Response {
  if (isForRegistry(request, name)) return answerRegistryRefusal(request, { status, message });
  if (isForCatalog(request, name)) return answerCatalogRefusal(request, { status, message });
  return new Response(`${message}\n`, { status, headers: TEXT });
}

function answer(request: Request, caller: HttpCaller, sources: HttpSources, name: HttpListenerName): Response | Promise<Response> {
  const answerOwn = findOwnPath(request, name);
  if (answerOwn !== undefined) {
    if (request.method === "GET" || request.method === "HEAD") return answerOwn(sources, caller, request);
    return new Response("only GET\n", { status: 405, headers: { ...TEXT, allow: "GET, HEAD" } });
  }
  if (!URL.canParse(request.url)) return answerFailure(request, name, 400, "the Host header is missing or malformed");
  const handle = sources.getConsole();
  if (handle !== undefined) return handle(request, caller);
  return chooseRefuse(request, name)(request, describeStart(sources));
}

const chooseRefuse = (request: Request, name: HttpListenerName): Refuse =>
  isForRegistry(request, name) ? answerRegistryRefusal : isForCatalog(request, name) ? answerCatalogRefusal : answerRefusal;

function makeServe(sources: HttpSources, name: HttpListenerName, prefix: string): ServeHttp {
  return async (asked, peer) => {
    noteWork("an HTTP request");
    const request = removePrefix(asked, prefix);
    if (request instanceof Response) return request;
    const authorization = request.headers.get("authorization") ?? undefined;
    const memory = new RequestMemory(sources.memory, hostOf(peer.remote));
    const caller = { ...peer, authorization, isNamed: (authorization ?? peer.peerSubject) !== undefined, memory };
    try {
      const { headers } = request;
      memory.announceBody(headers.has("transfer-encoding") ? MAX_BODY_BYTES : Number(headers.get("content-length")));
      return await sendResponse(request, await answer(request, caller, sources, name), memory);
    } catch (error) {
      memory.close();
      if (!(error instanceof MemoryFull)) return answerFailure(request, name, 500, "this request failed");
      const { status, code, message } = error;
      return chooseRefuse(request, name)(request, { status, code, message, title: "The broker is busy", remedy: "try again" });
    }
  };
}

/**
 * Opens an HTTP or HTTPS listener. Throws a Trouble with the code "http-port-in-use" or "http-bad-address" if that fails. `world`, the
 * socket transport and the clock, is used only for HTTPS.
 */
export function startHttpServer(place: HttpPlace, sources: HttpSources, world: HttpWorld): HttpServer {
  const { name = "http" } = place;
  const setting = HTTP_LISTENER_SETTINGS[name];
  const serve = makeServe(sources, name, place.prefix ?? "");
  try {
    if (place.tls !== undefined) {
      const { serveHttps }: typeof import("./https-server.ts") = require("./https-server.ts");
      return serveHttps({ ...place, tls: place.tls }, world, serve);
    }
    const server = listenOn(setting, place, ({ hostname, port }) =>
      Bun.serve({
        hostname,
        port,
        reusePort: false,
        maxRequestBodySize: MAX_BODY_BYTES,
        fetch(request: Request, server: Bun.Server<undefined>) {
          const { address = "gone", port = 0 } = server.requestIP(request) ?? {};
          // Bun's default idle timeout of 10 s would cut off long polls and idle event streams.
          if (findOwnPath(request, name) === undefined) server.timeout(request, IDLE_MS / 1000);
          return serve(request, { remote: formatRemote(address, port) });
        },
        development: false,
      }),
    );
    return { host: place.host, port: server.port ?? place.port, renewTls: () => {}, close: () => server.stop(true) };
  } catch (error) {
    const isInUse = ["EADDRINUSE", "listen-port-in-use"].includes((error as { code?: string }).code ?? "");
    throw new Trouble({
      code: isInUse ? "http-port-in-use" : "http-bad-address",
      message: `${setting}=${place.host}:${place.port} cannot be opened${isInUse ? ": the port is in use" : ""}`,
      remedy: isInUse ? `stop what listens there, set another port, or leave ${setting} empty for none` : "name an address of this machine",
      retryable: isInUse,
      cause: error,
    });
  }
}
