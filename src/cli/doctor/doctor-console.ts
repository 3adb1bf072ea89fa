/** `weir doctor`: who can use the console. */
import type { Config } from "../../config/config.ts";
import { describeConsole, readConsoleAccess } from "../../config/security/console-access.ts";
import { isLoopbackHost } from "../../config/values.ts";
import { type Check, ok, warning } from "./doctor-rows.ts";

/** No row without `http.listener`. */
export function checkConsole(config: Config): readonly Check[] {
  const { httpListener } = config;
  if (httpListener === undefined) return [];
  const detail = describeConsole(config);
  if (readConsoleAccess(config).mode !== "open" || isLoopbackHost(httpListener.host)) return [ok("console", detail)];
  return [warning("console", `${detail} to everybody who reaches the port`, "set console.access=login, unless the network protects it")];
}
