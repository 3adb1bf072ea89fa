/**
 * Sends an HTTP request to an object store. This is the only call of `fetch` for all object stores. The runtime takes the proxy from
 * HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
 *
 * Invariant: once a store call has ended, nobody reads the caller's bytes. A request that was aborted while it was queued never reads its
 * body. For any other request, `fetch` has copied the body when it returns, and sends the copy. The test of `s3/s3-http.ts` checks that the
 * runtime still does so.
 *
 * The runtime resends a PUT by itself if a reused connection closes before the response. The first PUT may have been applied, and the
 * caller only learns the result of the second. A streamed body would prevent that. But it costs a quarter more CPU for a large object, and
 * turns each idle connection that a server has closed into a failed write. See `ObjectStore.createOnce`.
 *
 * Copying the body blocks the event loop for about a millisecond per MiB. So a broker sends large requests from a worker thread
 * (`bulk-requests.ts`).
 */
import { FETCH_POOLS } from "../../base/system/fetch-pools.ts";
import { toFetchOptions } from "../../base/tls-options.ts";

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  /** The HTTP headers, with their names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
}

export interface SendOptions {
  /** The certificate authorities that a server's certificate must be from, as PEM. Undefined: those that the runtime trusts. */
  readonly ca?: string | undefined;
  /** Whether to bypass the HTTP proxy, as is needed for a service that is local to this machine. The default is false. */
  readonly avoidsProxy?: boolean;
}

/** A function that sends an HTTP request like `sendRequest`, either on this thread or on a worker thread. */
export type Send = (...request: Parameters<typeof sendRequest>) => Promise<Pick<Response, "status" | "statusText" | "headers" | "body">>;

/** Sends one HTTP request. Rejects with the signal's reason if the signal aborts before the response arrives. */
export async function sendRequest(
  { method, url, headers }: HttpRequest,
  body: string | Uint8Array | undefined,
  signal: AbortSignal | undefined,
  { ca, avoidsProxy = false }: SendOptions = {},
): Promise<Response> {
  signal?.throwIfAborted();
  const init: BunFetchRequestInit = {
    // Redirects are not followed, because that would lose the request's signature, or repeat a create-if-absent PUT. The caller gets the
    // redirect response, which names the right region or URL.
    redirect: "manual",
    ...(url.startsWith("https:") ? toFetchOptions(ca) : { verbose: false }),
    ...(avoidsProxy ? { proxy: false } : {}),
    method,
    headers,
    ...(body === undefined || method === "GET" ? {} : { body: body as string | Uint8Array<ArrayBuffer> }),
    ...(signal === undefined ? {} : { signal }),
  };
  return FETCH_POOLS.use(url, (session) => fetch(url, { ...init, session }));
}

/** Percent-encodes a part of a URL strictly by RFC 3986, as request signatures require. */
export function encodeUrlPart(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
}
