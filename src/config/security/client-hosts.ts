/** The hosts that clients expect in a listener's certificate. */
import type { Config } from "../config.ts";
import { isEveryInterface } from "../values.ts";
import { readConsoleUrl } from "./console-url.ts";
import { listHttpListeners } from "./http-listeners.ts";

/**
 * Lists the names and addresses at which clients may reach a listener. A Kafka listener has its advertised host. An HTTP listener is not
 * advertised, so every host of this broker counts.
 */
export function listClientHosts(config: Config, listenerName: string): readonly string[] {
  const advertised = config.advertisedListeners.find(({ name }) => name === listenerName);
  const http = listHttpListeners(config).find(({ name }) => name === listenerName);
  const ofConsole = URL.parse(readConsoleUrl(config)?.origin ?? "")?.hostname ?? "";
  const hosts =
    http === undefined
      ? [advertised?.host ?? ""]
      : [http.host, ofConsole, config.advertisedHost.host, ...config.advertisedListeners.map(({ host }) => host)];
  return hosts.filter((host) => !isEveryInterface(host));
}
