/** The HTTP error response to a rejected request: a page, or the JSON of the API, schema registry, Iceberg catalog or REST Proxy. */
import { createHash } from "node:crypto";
import { answerError, REGISTRY_CONTENT_TYPE, type RegistryAnswer, RegistryErrorCodes } from "../../protocol/registry-request.ts";
import { isForRestProxy } from "../http-listener.ts";

type HeaderValues = Readonly<Record<string, string>>;

export interface Refusal {
  readonly status: number;
  readonly code: string;
  /** The title of the HTML page. */
  readonly title: string;
  readonly message: string;
  readonly remedy: string;
}

/** The status and message of a rejected HTTP request, for clients that get no HTML page. */
type PlainRefusal = Pick<Refusal, "status" | "message"> & { readonly remedy?: string | undefined; readonly headers?: HeaderValues };

export type Refuse = (request: Request, refusal: Refusal) => Response;

export const CONSOLE_OFF: Refusal = {
  status: 403,
  code: "console-off",
  title: "The console is off",
  message: "this broker has console.access=off, and serves only /healthz, /readyz and /metrics",
  remedy: "set console.access=auto or console.access=login, and restart the broker",
};

export const STOPPING: Refusal = {
  status: 503,
  code: "broker-stopping",
  title: "The broker is stopping",
  message: "this broker is stopping, and accepts no more requests",
  remedy: "use another broker, or try again after the restart",
};

const STYLE = `:root{color-scheme:light dark;font:16px/1.55 system-ui,sans-serif;background:light-dark(#f6f7f9,#101418);color:light-dark(#1a2129,#e6eaee)}
main{box-sizing:border-box;max-width:36rem;margin:16vh auto 0;padding:1.5rem 2rem;border:1px solid light-dark(#dde2e8,#2b333c);border-radius:12px;background:light-dark(#fff,#171c22);overflow-wrap:anywhere}
h1{font-size:1.35rem;margin:.25rem 0 1rem}b{color:light-dark(#0b6b78,#62c6d4)}p::first-letter{text-transform:uppercase}
code{display:inline-block;font-size:.875em;padding:0 .3em;border-radius:4px;background:light-dark(#eef1f4,#242c35)}`;

/** Returns the hash of an inline style sheet, in the form that lets a Content-Security-Policy allow exactly that style sheet. */
export const toStyleSource = (style: string): string => `'sha256-${createHash("sha256").update(style).digest("base64")}'`;

const toParagraph = (text: string): string =>
  `<p>${Bun.escapeHTML(text).replace(/\bconsole\.[a-z.]+=\S*[\w\]/]/g, "<code>$&</code>")}.</p>`;

/** Returns the `error_code` of a REST Proxy error for an HTTP status: 40101 for 401, 40301 for 403, and otherwise the status itself. */
export const toProxyCode = (status: number): number => (status === 401 || status === 403 ? status * 100 + 1 : status);

/** The REST Proxy's content type for the response. */
export function toProxyType({ url, headers }: Request): string {
  if (/^(?:\/kafka)?\/v3\b/.test(new URL(url).pathname)) return "application/json";
  return /application\/(?:vnd\.kafka(?:\.v[12])?\+)?json/.exec(headers.get("accept") ?? "")?.[0] ?? "application/vnd.kafka.v2+json";
}

export function answerRefusal(request: Request, { status, code, title, message, remedy }: Refusal): Response {
  const headers = status === 503 || status === 429 ? { "retry-after": "2" } : {};
  if (isForRestProxy(request)) {
    const error = { error_code: toProxyCode(status), message: `${message}: ${remedy}` };
    return protect(Response.json(error, { status, headers: { ...headers, "content-type": toProxyType(request) } }));
  }
  if (request.headers.get("accept")?.includes("text/html") !== true)
    return protect(Response.json({ code, message, remedy }, { status, headers }));
  const page = `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">
<title>${title} · Weir</title><style>${STYLE}</style>
<main><b>Weir</b><h1>${title}</h1>${toParagraph(message)}${toParagraph(remedy)}</main></html>`;
  const policy = `default-src 'none'; style-src ${toStyleSource(STYLE)}; frame-ancestors 'none'`;
  return protect(
    new Response(page, { status, headers: { ...headers, "content-type": "text/html; charset=utf-8", "content-security-policy": policy } }),
  );
}

const REGISTRY_CODES: Readonly<Record<number, number>> = { 403: RegistryErrorCodes.FORBIDDEN, 429: RegistryErrorCodes.TOO_MANY_REQUESTS };

/** Builds the error response for schema registry clients. It is never an HTML page, because Java's client asks for text/html by default. */
export function answerRegistryRefusal(_request: Request, { status, message, remedy, headers }: PlainRefusal): Response {
  const answer = answerError(REGISTRY_CODES[status] ?? status, remedy === undefined ? message : `${message}: ${remedy}`);
  return toRegistryResponse(answer, headers);
}

export function toRegistryResponse({ status, body }: RegistryAnswer, headers: HeaderValues = {}): Response {
  const retry = status === 503 || status === 429 ? { "retry-after": "1" } : {};
  return protect(new Response(body, { status, headers: { ...retry, ...headers, "content-type": REGISTRY_CONTENT_TYPE } }));
}

/** Maps Weir's code of a rejection, or else its HTTP status, to the exception name in an error of Iceberg's REST catalog. */
const CATALOG_ERRORS: Readonly<Record<string, string>> = {
  "no-such-namespace": "NoSuchNamespaceException",
  "no-such-table": "NoSuchTableException",
  "no-such-view": "NoSuchViewException",
  401: "NotAuthorizedException",
  403: "ForbiddenException",
  404: "NotFoundException",
  500: "ServiceFailureException",
  503: "ServiceUnavailableException",
};

/** Builds the error response to a rejected request in the JSON format of Iceberg's REST catalog. */
export function answerCatalogRefusal(_request: Request, refusal: PlainRefusal & { readonly code?: string }): Response {
  const { status, code = "", message, remedy, headers } = refusal;
  const type = CATALOG_ERRORS[code] ?? CATALOG_ERRORS[status] ?? "BadRequestException";
  const error = { message: remedy === undefined ? message : `${message}: ${remedy}`, type, code: status };
  return protect(Response.json({ error }, { status, headers: { ...(status === 503 && { "retry-after": "1" }), ...headers } }));
}

const PROTECTIONS = Object.entries({
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
});

/**
 * Adds the headers that keep other sites from framing or embedding a response, and caches from storing it. A header that the response
 * already has is not replaced.
 */
export function protect(response: Response): Response {
  for (const [name, value] of PROTECTIONS) if (!response.headers.has(name)) response.headers.set(name, value);
  return response;
}
