/**
 * The HTTP side of a broker for operators and orchestrators:
 *
 *   /healthz   200 whenever the event loop answers; a broker reports no health problems, so it never answers 503
 *   /readyz    200 when clients are served well, with what operators should know; 503 with one reason a line otherwise
 *   /metrics   Prometheus exposition text
 *
 * Metrics and the reasons of /readyz name topics and groups. Where ACLs protect these, `http-authenticator.ts` says who may read them.
 */

import { formatRemote } from "../base/ip-address.ts";
import { listenOn } from "../base/listen-on.ts";
import type { TlsSettings } from "../base/transport.ts";
import { Trouble } from "../base/trouble.ts";
import type { ConsoleApp } from "./console-app.ts";
import type { Access, HttpCaller } from "./http-authenticator.ts";
import type { HttpServer } from "./http-listener.ts";
import type { HttpWorld } from "./https-server.ts";

export interface HttpSources {
  /** Why the process should be restarted; empty when it is healthy. */
  getHealthProblems(): readonly string[];
  /** Why clients should go elsewhere for now; empty when ready. */
  getReadinessProblems(): readonly string[];
  /** What operators should know although clients are served well. */
  getWarnings(): readonly string[];
  renderMetrics(): Promise<string>;
  readonly metricsContentType: string;
  /** All other paths. Undefined until the broker serves. */
  getConsole(): ConsoleApp | undefined;
  /** Who may read what names topics and groups. Undefined: everybody. */
  readonly authenticator?: { check(caller: HttpCaller): Promise<Access> } | undefined;
}

export interface HttpPlace {
  readonly host: string;
  readonly port: number;
  /** Undefined: http. */
  readonly tls?: TlsSettings | undefined;
}

const OWN_PATHS = ["/healthz", "/readyz", "/metrics"];
const TEXT = { "content-type": "text/plain; charset=utf-8" };
const HIDDEN = "not ready; the log has the reasons, and so has this page for users who may describe the cluster";

function answerProblems(problems: readonly string[], warnings: readonly string[] = []): Response {
  if (problems.length === 0)
    return new Response(["ok", ...warnings.map((warning) => `warning: ${warning}`), ""].join("\n"), { headers: TEXT });
  return new Response(`${problems.join("\n")}\n`, { status: 503, headers: TEXT });
}

async function answerReadiness({ authenticator, ...sources }: HttpSources, caller: HttpCaller): Promise<Response> {
  const [problems, warnings] = [sources.getReadinessProblems(), sources.getWarnings()];
  if (problems.length + warnings.length === 0 || authenticator === undefined) return answerProblems(problems, warnings);
  const isShown = caller.isNamed && (await authenticator.check(caller)).kind === "allowed";
  return isShown ? answerProblems(problems, warnings) : answerProblems(problems.length === 0 ? [] : [HIDDEN]);
}

async function answerMetrics({ authenticator, renderMetrics, metricsContentType }: HttpSources, caller: HttpCaller): Promise<Response> {
  const access = (await authenticator?.check(caller)) ?? { kind: "allowed" };
  if (access.kind === "allowed") return new Response(await renderMetrics(), { headers: { "content-type": metricsContentType } });
  const { status, message } = access;
  const headers = { ...TEXT, ...(status === 401 ? { "www-authenticate": 'Basic realm="weir", charset="UTF-8"' } : {}) };
  return new Response(`${message}\n`, { status, headers });
}

async function answer({ method, url }: Pick<Request, "method" | "url">, caller: HttpCaller, sources: HttpSources): Promise<Response> {
  if (method !== "GET" && method !== "HEAD") return new Response("only GET\n", { status: 405, headers: { ...TEXT, allow: "GET, HEAD" } });
  switch (new URL(url, "http://localhost").pathname) {
    case "/healthz":
      return answerProblems(sources.getHealthProblems());
    case "/readyz":
      return answerReadiness(sources, caller);
    case "/metrics":
      return answerMetrics(sources, caller);
    default:
      return new Response("there is /healthz, /readyz and /metrics\n", { status: 404, headers: TEXT });
  }
}

/** Throws Trouble "http-port-in-use" or "http-bad-address". `world` is for https. */
export function startHttpServer(place: HttpPlace, sources: HttpSources, world: HttpWorld): HttpServer {
  try {
    if (place.tls !== undefined) {
      const { serveHttps }: typeof import("./https-server.ts") = require("./https-server.ts");
      return serveHttps({ ...place, tls: place.tls }, world, (request, caller) => answer(request, caller, sources));
    }
    const server = listenOn("http.listener", place, ({ hostname, port }) =>
      Bun.serve({
        hostname,
        port,
        reusePort: false,
        fetch(request: Request, server: Bun.Server<undefined>) {
          const caller = describeCaller(request, server.requestIP(request));
          const app = OWN_PATHS.includes(new URL(request.url, "http://localhost").pathname) ? undefined : sources.getConsole();
          server.timeout(request, 0);
          return app === undefined ? answer(request, caller, sources) : app(request, caller);
        },
        error: () => new Response("this request failed\n", { status: 500, headers: TEXT }),
        development: false,
      }),
    );
    return { host: place.host, port: server.port ?? place.port, renewTls: () => {}, close: () => server.stop(true) };
  } catch (error) {
    const isInUse = ["EADDRINUSE", "listen-port-in-use"].includes((error as { code?: string }).code ?? "");
    throw new Trouble({
      code: isInUse ? "http-port-in-use" : "http-bad-address",
      message: `http.listener=${place.host}:${place.port} cannot be opened${isInUse ? ": the port is in use" : ""}`,
      remedy: isInUse
        ? "stop what listens there, set another port, or leave http.listener empty for none"
        : "name an address of this machine",
      retryable: isInUse,
      cause: error,
    });
  }
}

function describeCaller({ headers }: Request, address: { readonly address: string; readonly port: number } | null): HttpCaller {
  const authorization = headers.get("authorization") ?? undefined;
  return { remote: formatRemote(address?.address ?? "gone", address?.port ?? 0), authorization, isNamed: authorization !== undefined };
}
