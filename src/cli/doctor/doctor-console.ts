/** `weir doctor`: who can use the console, and the schema registry's own listener. */
import type { Config } from "../../config/config.ts";
import { describeConsole, readConsoleAccess } from "../../config/security/console-access.ts";
import { listHttpListeners } from "../../config/security/http-listeners.ts";
import { isLoopbackHost } from "../../config/values.ts";
import { type Check, ok, warning } from "./doctor-rows.ts";

/** Returns a row for each HTTP listener. `httpPort` is the port on which the running broker actually listens. */
export function checkConsole(config: Config, httpPort?: number): readonly Check[] {
  return listHttpListeners(config).map(({ name, host, port }) => {
    const [row, detail] = [
      name === "http" ? "console" : "schema registry",
      describeConsole(config, name === "http" ? (httpPort ?? port) : port, name),
    ];
    if (readConsoleAccess(config, name).mode !== "open" || isLoopbackHost(host)) return ok(row, detail);
    return warning(row, `${detail} to everybody who reaches the port`, "set console.access=login, unless the network protects it");
  });
}
