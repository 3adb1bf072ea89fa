/**
 * Decides whether a broker may use another HTTP port if the default port is taken. Only brokers for tests and first trials may. Probes,
 * metrics scrapers and proxies rely on the port of a deployed broker.
 */
import type { Config } from "./config.ts";
import { isMemoryMode } from "./memory-mode.ts";

/**
 * The HTTP ports to try, in order, if the default port is in use. 0 means any free port. 18080 comes first, because it gives the same
 * address at each start, and is far from 8081, 8082 and so on, which other applications fall back to.
 */
export const FALLBACK_HTTP_PORTS = [18080, 0] as const;

/** Setting one of these is no sign of a real deployment. A broker with no other settings may still fall back to another HTTP port. */
const INCIDENTAL: ReadonlySet<string> = new Set(["cloud", "logger.level", "logger.format"]);

/**
 * Returns whether the broker may use another HTTP port if the default port is taken. It may in two cases:
 * - All settings that the user has given are in the list `INCIDENTAL`.
 * - It runs with `--memory`, and neither `http.listener` nor `console.url` is set.
 */
export function mayChooseHttpPort(config: Pick<Config, "listSources">): boolean {
  const keys = [...config.listSources().keys()];
  if (isMemoryMode(config)) return !keys.includes("http.listener") && !keys.includes("console.url");
  return keys.every((key) => INCIDENTAL.has(key));
}
