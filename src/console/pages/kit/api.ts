/** Calls the API. Every failure is thrown as an ApiError. */
import { PREFIX, toBrowserUrl, withoutPrefix } from "./prefix.ts";
import { type Query, withQuery } from "./urls.ts";

export class ApiError extends Error {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  readonly code: string;
  readonly remedy: string | undefined;
  /** The request field that caused the error, such as "settings.retention.ms". */
  readonly field: string | undefined;
  /** The whole JSON body of the error response. */
  readonly body: unknown;

  constructor(status: number, problem: { code: string; message: string; remedy?: string | undefined; field?: string | undefined }) {
    super(problem.message);
    this.status = status;
    this.code = problem.code;
    this.remedy = problem.remedy;
    this.field = problem.field;
    this.body = problem;
  }
}

export interface ApiOptions {
  /** If true, the request's path is relative to /registry instead of /api/v1. */
  readonly ofRegistry?: boolean;
  readonly method?: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly query?: Query;
  /** The request body, which is sent as JSON. */
  readonly body?: unknown;
  /** A request body that is sent unchanged, without JSON encoding. */
  readonly rawBody?: BodyInit;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

export function apiUrl(path: string, query?: Query): string {
  return toBrowserUrl(withQuery(`/api/v1${path}`, query));
}

let isLoggingOut = false;

/**
 * Runs `endSession`, and opens the page that it returns. Other requests get status 401 meanwhile. They must not open the login page, because
 * the browser would then miss the provider's logout.
 */
export async function leaveSession(endSession: () => Promise<string>): Promise<void> {
  isLoggingOut = true;
  try {
    location.assign(await endSession());
  } catch (error) {
    isLoggingOut = false;
    throw error;
  }
  // The Back button can bring this page back as it was.
  addEventListener("pageshow", () => location.reload());
}

/** Redirects to the login page. After the login, the user returns to the current page. */
export function goToLogin(): void {
  const path = withoutPrefix(location.pathname);
  if (path !== "/login") location.replace(toBrowserUrl(withQuery("/login", { next: path + location.search })));
}

async function toError(response: Response): Promise<ApiError> {
  const problem = await response.json().catch(() => undefined);
  const fallback = { code: "http-error", message: `the server responded with status ${response.status}` };
  return new ApiError(response.status, typeof problem?.message === "string" ? { ...fallback, ...problem } : fallback);
}

/**
 * Sends a request to the HTTP API, and returns the response. `path` is relative to /api/v1. A failure is thrown as an ApiError, and status
 * 401 also redirects to the login page.
 */
export async function fetchApi(path: string, options: ApiOptions = {}): Promise<Response> {
  const { ofRegistry, method, query, body, rawBody, headers, signal } = options;
  // A name in the path can contain an escaped slash (%2F). If the console is behind a proxy with a path prefix, that proxy may decode it.
  // So %2F and %25 are escaped a second time, and ../../path-prefix.ts undoes that at the broker.
  const sent = PREFIX === "" ? path : path.replace(/^[^?]*/, (start) => start.replace(/%(2F|25)/g, "%25$1"));
  const marked = sent === path ? {} : { "weir-escaped-twice": "1" };
  const response = await fetch(ofRegistry ? toBrowserUrl(withQuery(`/registry${sent}`, query)) : apiUrl(sent, query), {
    method: method ?? ((body ?? rawBody) === undefined ? "GET" : "POST"),
    headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...marked, ...headers },
    body: body === undefined ? (rawBody ?? null) : JSON.stringify(body),
    signal: signal ?? null,
  }).catch(() => {
    throw new ApiError(0, { code: "unreachable", message: "the broker does not respond", remedy: "check that it is running" });
  });
  if (response.ok) return response;
  if (response.status === 401 && !isLoggingOut) goToLogin();
  throw await toError(response);
}

/** Sends a request like `fetchApi`, and returns the parsed JSON of the response, or undefined if the response has no body. */
export async function api<Answer = undefined>(path: string, options?: ApiOptions): Promise<Answer> {
  const text = await (await fetchApi(path, options)).text();
  return text === "" ? (undefined as Answer) : JSON.parse(text);
}

/** The pause before the retry of a request that exceeded a quota. */
export const awaitQuota = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 1000));
