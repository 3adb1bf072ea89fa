/** The address under which the sender of a request reaches the console. */
import { parseHost } from "../config/security/console-access.ts";
import type { ConsoleUrl } from "../config/security/console-url.ts";

/** Returns the URL without a trailing slash. With https, the request's own URL lacks the host. */
export function findOwnUrl(configured: ConsoleUrl | undefined, { url, headers }: Request): string {
  if (configured !== undefined) return configured.origin + configured.prefix;
  const { origin, protocol } = new URL(url);
  const host = headers.get("host") ?? "";
  return parseHost(host) === null ? origin : `${protocol}//${host}`;
}
