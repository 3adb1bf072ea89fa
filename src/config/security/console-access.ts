/**
 * Who may use the HTTP listeners: `console.access`, and what `auto` means for a configuration. If a Kafka listener demands a login, so does
 * everything over HTTP but the probes. Only `console.access=open` changes that.
 */
import { formatHostAndPort } from "../../base/ip-address.ts";
import type { Config, ListenerConfig } from "../config.ts";
import { badValue, isLoopbackHost } from "../values.ts";
import { readAuthorizerSettings } from "./authorizer-settings.ts";
import { readConsoleUrl } from "./console-url.ts";
import { getHttpListener, HTTP_LISTENER_SETTINGS, type HttpListenerName } from "./http-listeners.ts";

export interface ConsoleAccess {
  readonly mode: "open" | "login" | "off";
  /** The explanation of `mode` for operators. It names the setting that decides. */
  readonly reason: string;
}

/**
 * Returns `console.access` as it applies to one HTTP listener. `off` closes only the console. For the schema registry's own listener it
 * counts as `auto`.
 */
export function readAccessSetting(config: Config, name: HttpListenerName): ConsoleAccess["mode"] | "auto" {
  const mode = config.get("console.access") as ConsoleAccess["mode"] | "auto";
  return mode === "off" && name === "registry" ? "auto" : mode;
}

export function readConsoleAccess(config: Config, name: HttpListenerName = "http"): ConsoleAccess {
  const [listener, setting] = [getHttpListener(config, name), HTTP_LISTENER_SETTINGS[name]];
  if (listener === undefined) return { mode: "off", reason: `${setting} is empty` };
  const mode = readAccessSetting(config, name);
  const given = `console.access=${config.get("console.access")}`;
  if (mode !== "auto") return { mode, reason: given };
  const login = (cause: string): ConsoleAccess => ({ mode: "login", reason: `${given}, and ${cause}` });
  if (readAuthorizerSettings(config) !== undefined) return login("the broker has an authorizer");
  const demand = findLoginDemand(config, name);
  if (demand !== undefined) return login(demand);
  if (!isLoopbackHost(listener.host)) return login(`${setting} is not on loopback`);
  return { mode: "open", reason: `${given}, and ${setting} is on loopback` };
}

/** Returns why not everybody who reaches an HTTP listener is welcome, wherever it listens. Returns undefined if no setting says so. */
export function findLoginDemand(config: Config, name: HttpListenerName = "http"): string | undefined {
  if (config.listeners.some(needsLogin)) return "Kafka's clients must authenticate";
  if (name !== "http") return undefined;
  if (config.get("console.oidc.issuer") !== "") return "console.oidc.issuer is set";
  const url = readConsoleUrl(config);
  return url === undefined || isLoopbackHost(new URL(url.origin).hostname) ? undefined : "console.url is not on loopback";
}

/**
 * Returns who may read /metrics, the scrape targets and the details of /readyz, which name topics, groups and machines.
 * - "open": everybody.
 * - "acls": those whom the ACLs allow it, which may include anonymous callers.
 * - "login": users who have logged in, if the ACLs allow it. Anonymous callers need an ACL that names `User:ANONYMOUS`.
 */
export function readMetricsAccess(config: Config): "open" | "acls" | "login" {
  if (config.get("console.access") !== "open" && findLoginDemand(config) !== undefined) return "login";
  return readAuthorizerSettings(config) === undefined ? "open" : "acls";
}

/** Returns null if the text is neither HOST nor HOST:PORT. */
export const parseHost = (text: string): URL | null => (/^[\w.:[\]-]+$/.test(text) ? URL.parse(`http://${text}`) : null);

/** Validates `console.hosts`. Throws the error "config-bad-value" if an entry is neither HOST nor HOST:PORT. */
export function checkConsoleHosts(hosts: readonly string[], source: string): void {
  const wrong = hosts.find((host) => parseHost(host) === null);
  if (wrong !== undefined) throw badValue("console.hosts", wrong, "HOST or HOST:PORT, such as weir.example.com", source);
}

const needsLogin = ({ security }: ListenerConfig): boolean => security?.sasl !== undefined || security?.tls?.clientAuth === "required";

/**
 * Returns whether a client certificate logs its holder in at an HTTP listener. The certificate may have been issued only for a metrics
 * scraper. So with `console.access=auto` it counts only if a Kafka listener trusts the same certificates, or if ACLs deny by default.
 */
export function takesCertificates(config: Config, name: HttpListenerName = "http"): boolean {
  const authorizer = readAuthorizerSettings(config);
  if (readAccessSetting(config, name) !== "auto" || (authorizer?.isAllowedWithoutAcl === false && !authorizer.isLogOnly)) return true;
  const trusted = getHttpListener(config, name)?.tls?.truststore;
  return config.listeners.some(
    ({ securityProtocol, security }) =>
      securityProtocol === "SSL" && security?.tls?.clientAuth !== "none" && Bun.deepEquals(security?.tls?.truststore, trusted),
  );
}

/**
 * Finds the HTTP listeners that still accept passwords although Kafka's listeners accept only certificates, OAuth or Kerberos. Returns the
 * names of their settings. The list is empty if the operator has set `http.passwords.enable`.
 */
export function listLastPasswordListeners(config: Config): readonly string[] {
  const mechanisms = config.listeners.flatMap(({ security }) => security?.sasl?.mechanisms ?? []);
  const hasCertificates = config.listeners.some(({ security }) => (security?.tls?.clientAuth ?? "none") !== "none");
  const hasOnlyOthers =
    (hasCertificates || mechanisms.length > 0) && mechanisms.every((name) => name === "OAUTHBEARER" || name === "GSSAPI");
  if (!hasOnlyOthers || config.isSet("http.passwords.enable")) return [];
  // A listener can accept passwords although its console is open or off, because /metrics and an authorizer also allow a login.
  const isGuarded = readMetricsAccess(config) !== "open";
  return (["http", "registry"] as const)
    .filter((name) => getHttpListener(config, name) !== undefined && (isGuarded || readConsoleAccess(config, name).mode === "login"))
    .map((name) => HTTP_LISTENER_SETTINGS[name]);
}

/** Describes the console for the log and `weir doctor`. `port` is the port that was really bound. */
export function describeConsole(config: Config, port?: number, name: HttpListenerName = "http"): string {
  const http = getHttpListener(config, name);
  const what = name === "http" ? "the console" : "the schema registry";
  const { mode, reason } = readConsoleAccess(config, name);
  if (http === undefined || mode === "off") return `${what} is off (${reason})`;
  const host = ["", "0.0.0.0", "::"].includes(http.host) ? "localhost" : http.host;
  const url = `${http.tls === undefined ? "http" : "https"}://${formatHostAndPort(host, port ?? http.port)}/`;
  return `${what} at ${url} ${mode === "open" ? "is open" : "needs a login"} (${reason})`;
}
