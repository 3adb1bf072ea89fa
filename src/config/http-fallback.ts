/** Which brokers may take another HTTP port if the default port is in use. Probes, scrapers and proxies rely on the port of all others. */
import type { Config } from "./config.ts";
import { isMemoryMode } from "./memory-mode.ts";

/**
 * The HTTP ports to try, in order, if the default port is in use. 0 means any free port. 18080 comes first, because it gives the same
 * address at each start, and is far from 8081, 8082 and so on, which other applications fall back to.
 */
export const FALLBACK_HTTP_PORTS = [18080, 0] as const;

/** The settings that do not show that a broker is deployed for real. A broker with only these may still take another HTTP port. */
const INCIDENTAL: ReadonlySet<string> = new Set(["cloud", "logger.level", "logger.format"]);

/** True for a broker without settings, and for one with `--memory` whose settings do not name its HTTP address. */
export function mayChooseHttpPort(config: Pick<Config, "listSources">): boolean {
  const keys = [...config.listSources().keys()];
  if (isMemoryMode(config)) return !keys.includes("http.listener") && !keys.includes("console.url");
  return keys.every((key) => INCIDENTAL.has(key));
}
