/** The defaults of `weir local --all-interfaces`, for a container whose ports are published only on its host's loopback. */
import type { Config } from "./config.ts";
import { findLoginDemand } from "./security/console-access.ts";
import type { GivenValue } from "./sources/sources.ts";
import { splitList } from "./values.ts";

const SOURCE = "weir local";
const USUAL_NAME = /^PLAINTEXT:/i;

export const OPEN_CONSOLE: GivenValue = { key: "console.access", shownKey: "console.access", value: "open", source: SOURCE };

/** Returns whether `OPEN_CONSOLE` is added to a configuration. That is so if only the address of a listener would demand a login. */
export const opensConsole = (config: Config): boolean => !config.isSet("console.access") && findLoginDemand(config) === undefined;

/**
 * Returns the default settings of `weir local --all-interfaces`. `given` holds the user's environment variables and overrides, in rising
 * order of precedence. Those override these defaults, but a properties file does not. `resolve` replaces the placeholders in a value.
 */
export function listLocalDefaults(given: readonly GivenValue[], resolve: (set: GivenValue) => string): readonly GivenValue[] {
  const readList = (key: string): readonly string[] | undefined => {
    const set = given.findLast((each) => each.key === key);
    return set && splitList(resolve(set));
  };
  const [listeners, advertised = []] = [readList("listeners"), readList("advertised.listeners")];
  // If at most one listener is advertised, and it is PLAINTEXT, the broker listens on 9092 whatever the advertised port is. Docker may
  // publish 9092 as any port (`-p 19092:9092`). Otherwise each listener is opened on its advertised port.
  const isUsual = advertised.length <= 1 && advertised.every((entry) => USUAL_NAME.test(entry));
  const defaults = {
    listeners: isUsual ? "PLAINTEXT://:9092" : advertised.map((entry) => entry.replace(/:\/\/.*:/, "://:")).join(","),
    ...(listeners?.some((entry) => USUAL_NAME.test(entry)) !== false && { "advertised.listeners": "PLAINTEXT://127.0.0.1:9092" }),
    "http.listener": ":8080",
  };
  return Object.entries(defaults).map(([key, value]) => ({ key, shownKey: key, value, source: SOURCE }));
}
