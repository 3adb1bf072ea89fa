/**
 * Parses the setting `console.url`. It is the address at which browsers reach the web console, if they do not use the broker's own port.
 */
import type { Config } from "../config.ts";
import { badValue } from "../values.ts";

export interface ConsoleUrl {
  /** The scheme, host and port of the URL, such as "https://tools.example.com". */
  readonly origin: string;
  /** The path prefix of the URL, such as "/weir". It is "" if there is none. */
  readonly prefix: string;
}

const KEY = "console.url";

/** The first path segment of each page of the web console. console/pages/frame/routes.tsx defines the pages. */
export const VIEW_NAMES: readonly string[] = [
  "topics",
  "schemas",
  "groups",
  "clients",
  "connectors",
  "brokers",
  "links",
  "access",
  "login",
];
/**
 * The path prefix in `console.url` must not begin with one of these names. The broker serves its own paths both with and without the
 * prefix, so such a prefix would be ambiguous. "connectors" stays allowed, because existing configurations may use it.
 */
const OWN_NAMES = [...VIEW_NAMES.filter((name) => name !== "connectors"), "api", "assets", "registry", "healthz", "readyz", "metrics"];

/** Parses `console.url`. Returns undefined if it is not set. Throws the error "config-bad-value". */
export function readConsoleUrl(config: Pick<Config, "get">, source = "configuration"): ConsoleUrl | undefined {
  const text = config.get(KEY);
  if (text === "") return undefined;
  const refuse = (expected: string) => badValue(KEY, text, expected, source);
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname) {
    throw refuse("the address of the console's first page, such as https://tools.example.com/weir/");
  }
  const prefix = url.pathname.replace(/\/$/, "");
  if (!/^(?:\/[\w.~-]+)*$/.test(prefix)) throw refuse("a path of letters, digits, '.', '_', '~' and '-'");
  const [, first = ""] = prefix.split("/");
  if (OWN_NAMES.includes(first)) throw refuse(`a path that does not begin with /${first}, which the console uses itself`);
  return { origin: url.origin, prefix };
}
