/** Removes the path prefix of `console.url` from an HTTP request, if a reverse proxy has not. Later code sees paths without it. */

/**
 * The console's pages send this header if they have escaped %2F and %25 in the request's path a second time (see pages/kit/api.ts). They do
 * that because the names of consumer groups and subjects may contain slashes, and nginx turns %2F into a slash when it removes a path
 * prefix.
 */
const ESCAPED_TWICE = "weir-escaped-twice";

/** Returns the request with the path prefix removed. For the bare prefix, such as "/weir", it returns a redirect to "/weir/" instead. */
export function removePrefix(request: Request, prefix: string): Request | Response {
  const url = prefix === "" ? null : URL.parse(request.url);
  if (url === null) return request;
  if (url.pathname === prefix) return new Response(null, { status: 307, headers: { location: `${prefix}/${url.search}` } });
  // Remove the prefix if the path still has it. Otherwise remove a doubled leading slash, which nginx produces with "location /weir" and
  // "proxy_pass http://broker/".
  const removed = [prefix, "/"].find((start) => url.pathname.startsWith(`${start}/`));
  const { method, headers, body, signal } = request;
  const path = url.pathname.slice(removed?.length);
  const restored = headers.has(ESCAPED_TWICE) ? path.replace(/%25(2F|25)/g, "%$1") : path;
  if (restored === url.pathname) return request;
  url.pathname = restored;
  return new Request(url.href, { method, headers, body, signal });
}
