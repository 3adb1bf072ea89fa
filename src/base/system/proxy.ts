/** Interprets `http_proxy`, `https_proxy` and `no_proxy` as the runtime's `fetch` does. */
import type { Environment } from "./process-environment.ts";

/** The host of the proxy that requests to the URL go through. */
export function tryFindProxy(environment: Environment, { protocol, hostname, host }: URL): string | undefined {
  const read = (name: string): string => environment[name] || environment[name.toUpperCase()] || "";
  const isExempt = read("no_proxy")
    .split(",")
    .map((entry) => entry.trim().toLowerCase().replace(/^\./, ""))
    .some((entry) => entry === "*" || entry === host || entry === hostname || hostname.endsWith(`.${entry}`));
  const proxy = read(protocol === "https:" ? "https_proxy" : "http_proxy");
  return isExempt || proxy === "" ? undefined : URL.parse(proxy.includes("://") ? proxy : `http://${proxy}`)?.hostname;
}
