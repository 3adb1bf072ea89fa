/** The address under which the sender of a request reaches the console. */
import { parseHost } from "../config/security/console-access.ts";
import type { ConsoleUrl } from "../config/security/console-url.ts";

/**
 * Returns the console's base URL, without a trailing slash. That is `console.url` if it is set. Otherwise the host comes from the Host
 * header, because on the HTTPS listener the request's URL has only a placeholder as its host.
 */
export function findOwnUrl(configured: ConsoleUrl | undefined, { url, headers }: Request): string {
  if (configured !== undefined) return configured.origin + configured.prefix;
  const { origin, protocol } = new URL(url);
  const host = headers.get("host") ?? "";
  return parseHost(host) === null ? origin : `${protocol}//${host}`;
}
