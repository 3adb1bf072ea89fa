/** An open HTTP listener. `http-server.ts` opens one without TLS, and `https-server.ts` one with TLS. */
import type { TlsSettings } from "../base/transport.ts";
import type { HttpListenerName } from "../config/security/http-listeners.ts";
import type { HttpCaller } from "./http-authenticator.ts";

/** An idle connection is closed after this time. It is longer than the usual interval between two scrapes, and than any long poll. */
export const IDLE_MS = 90_000;

/** The URL path under which each HTTP listener serves the schema registry. */
export const REGISTRY_ROOTS: Readonly<Record<HttpListenerName, string>> = { http: "/registry", registry: "" };

export function isForRegistry({ url }: Request, listener: HttpListenerName): boolean {
  return listener === "registry" || `${URL.parse(url, "http://localhost")?.pathname}/`.startsWith(`${REGISTRY_ROOTS.http}/`);
}

/** Where `http.listener` serves the Iceberg catalog. */
export const CATALOG_ROOT = "/iceberg";

/**
 * Returns whether a request is for the Iceberg catalog. That includes the first requests of a client whose catalog URI lacks `/iceberg`, so
 * that it gets a helpful error.
 */
export function isForCatalog({ url }: Request, listener: HttpListenerName): boolean {
  const path = URL.parse(url, "http://localhost")?.pathname;
  return listener === "http" && (`${path}/`.startsWith(`${CATALOG_ROOT}/`) || path === "/v1/config" || path === "/v1/oauth/tokens");
}

const PROXY_PATHS = /^\/(?:consumers|(?:kafka\/)?v3)(?:\/|$)/;
/** The paths that the REST Proxy shares with pages of the console. */
const SHARED_PATHS = /^\/(?:brokers|topics(?:\/[^/]+(?:\/partitions(?:\/.*)?)?)?)\/?$/;

/**
 * Returns whether a request is for the routes of Confluent's REST Proxy, which are at the root of `http.listener`. Some paths, such as
 * /topics, are also pages of the console. There, a GET or HEAD that accepts HTML is for the console.
 */
export function isForRestProxy({ url, method, headers }: Request): boolean {
  const path = URL.parse(url, "http://localhost")?.pathname ?? "";
  const isPage = (method === "GET" || method === "HEAD") && headers.get("accept")?.includes("text/html") === true;
  return PROXY_PATHS.test(path) || (SHARED_PATHS.test(path) && !isPage);
}

/**
 * The request's body is a stream, and its signal aborts when the client disconnects. The response's body is read whole, unless it
 * is an event stream or has `X-Accel-Buffering: no`. Then it is read with backpressure.
 */
export type HttpHandler = (request: Request, caller: HttpCaller) => Response | Promise<Response>;

/** Serves a request of a plain HTTP or an HTTPS listener. It never rejects. */
export type ServeHttp = (request: Request, peer: Pick<HttpCaller, "remote" | "peerSubject">) => Promise<Response>;

export interface HttpServer {
  readonly host: string;
  readonly port: number;
  /** Replaces the listener's TLS certificate. Only new connections use the new one. */
  renewTls(tls: TlsSettings): void;
  close(): Promise<void>;
}

export interface HttpPlace {
  /** Which of the broker's HTTP listeners this is. The default is "http". */
  readonly name?: HttpListenerName;
  readonly host: string;
  readonly port: number;
  /** The listener's TLS settings, or undefined for plain HTTP. */
  readonly tls?: TlsSettings | undefined;
  /**
   * The path prefix in `console.url`, such as "/weir", for use behind a reverse proxy. Every path is served both with and without this
   * prefix.
   */
  readonly prefix?: string | undefined;
}
