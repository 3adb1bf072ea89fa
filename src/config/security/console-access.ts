/** Who may use the console and the HTTP API: `console.access`, and what `auto` means for a configuration. */
import { formatHostAndPort } from "../../base/ip-address.ts";
import type { Config, ListenerConfig } from "../config.ts";
import { badValue, isLoopbackHost } from "../values.ts";
import { readAuthorizerSettings } from "./authorizer-settings.ts";

export interface ConsoleAccess {
  readonly mode: "open" | "login" | "off";
  /** Names the setting that decides. */
  readonly reason: string;
}

export function readConsoleAccess(config: Config): ConsoleAccess {
  const { httpListener } = config;
  if (httpListener === undefined) return { mode: "off", reason: "http.listener is empty" };
  const mode = config.get("console.access") as ConsoleAccess["mode"] | "auto";
  if (mode !== "auto") return { mode, reason: `console.access=${mode}` };
  const login = (cause: string): ConsoleAccess => ({ mode: "login", reason: `console.access=auto, and ${cause}` });
  if (readAuthorizerSettings(config) !== undefined) return login("the broker has an authorizer");
  if (config.listeners.some(needsLogin)) return login("Kafka's clients must log in");
  if (!isLoopbackHost(httpListener.host)) return login("http.listener is not on loopback");
  return { mode: "open", reason: "console.access=auto, and http.listener is on loopback" };
}

/** Null: the text is neither HOST nor HOST:PORT. */
export const parseHost = (text: string): URL | null => (/^[\w.:[\]-]+$/.test(text) ? URL.parse(`http://${text}`) : null);

/** Throws Trouble "config-bad-value". */
export function checkConsoleHosts(hosts: readonly string[], source: string): void {
  const wrong = hosts.find((host) => parseHost(host) === null);
  if (wrong !== undefined) throw badValue("console.hosts", wrong, "HOST or HOST:PORT, such as weir.example.com", source);
}

const needsLogin = ({ security }: ListenerConfig): boolean => security?.sasl !== undefined || security?.tls?.clientAuth === "required";

/**
 * Whether a client certificate of `http.listener` is a login to the console. It may have been made only for a scraper of metrics. So with
 * `auto` it counts only if Kafka's protocol accepts it too, or if ACLs refuse whatever they do not allow.
 */
export function takesCertificates(config: Config): boolean {
  const authorizer = readAuthorizerSettings(config);
  if (config.get("console.access") !== "auto" || (authorizer?.isAllowedWithoutAcl === false && !authorizer.isLogOnly)) return true;
  const trusted = config.httpListener?.tls?.truststore;
  return config.listeners.some(
    ({ securityProtocol, security }) =>
      securityProtocol === "SSL" && security?.tls?.clientAuth !== "none" && Bun.deepEquals(security?.tls?.truststore, trusted),
  );
}

/** For the log and `weir doctor`. `port`: the real one. */
export function describeConsole(config: Config, port = config.httpListener?.port ?? 0): string {
  const { httpListener: http } = config;
  const { mode, reason } = readConsoleAccess(config);
  if (http === undefined || mode === "off") return `the console is off (${reason})`;
  const host = ["", "0.0.0.0", "::"].includes(http.host) ? "localhost" : http.host;
  const url = `${http.tls === undefined ? "http" : "https"}://${formatHostAndPort(host, port)}/`;
  return `the console at ${url} ${mode === "open" ? "is open" : "needs a login"} (${reason})`;
}
