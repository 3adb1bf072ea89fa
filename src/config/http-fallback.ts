/** Which brokers may take another HTTP port if the default port is in use. Probes, scrapers and proxies rely on the port of all others. */
import type { Config } from "./config.ts";
import { isMemoryMode } from "./memory-mode.ts";

/**
 * The fallback ports, tried in this order. The first gives the same address at each start, and is far from the ports that applications
 * count up to.
 */
export const FALLBACK_HTTP_PORTS = [18080, 0] as const;

/** These settings say nothing about how the broker is deployed. */
const INCIDENTAL: ReadonlySet<string> = new Set(["cloud", "logger.level", "logger.format"]);

/** True for a broker without settings, and for one with `--memory` whose settings do not name its HTTP address. */
export function mayChooseHttpPort(config: Pick<Config, "listSources">): boolean {
  const keys = [...config.listSources().keys()];
  if (isMemoryMode(config)) return !keys.includes("http.listener") && !keys.includes("console.url");
  return keys.every((key) => INCIDENTAL.has(key));
}
