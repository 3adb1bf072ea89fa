/** Interprets `http_proxy`, `https_proxy`, `all_proxy` and `no_proxy` as the runtime's `fetch` does. */
import { isInNetwork, parseNetwork, tryParseAddress } from "../ip-address.ts";
import type { Environment } from "./process-environment.ts";

/** The host of the proxy that requests to the URL go through. */
export function tryFindProxy(environment: Environment, url: URL): string | undefined {
  const read = (name: string): string => environment[name] || environment[name.toUpperCase()] || "";
  // The runtime ignores other kinds of proxy in `all_proxy`, such as socks5://.
  const general = read("all_proxy").replace(/^(?!https?:)\w+:\/\/.*/is, "");
  const proxy = read(url.protocol === "https:" ? "https_proxy" : "http_proxy") || general;
  const exempt =
    read("no_proxy")
      .toLowerCase()
      .match(/[^,\s]+/g) ?? [];
  if (proxy === "" || exempt.some((entry) => covers(entry, url))) return undefined;
  return URL.parse(proxy.includes("://") ? proxy : `http://${proxy}`)?.hostname;
}

/** Returns whether an entry of `no_proxy` covers the URL. A network covers only a host that is written as an address. */
function covers(entry: string, { protocol, hostname, port }: URL): boolean {
  if (entry === "*") return true;
  const [, name = entry, onlyPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== Number(port || (protocol === "https:" ? 443 : 80))) return false;
  const address = tryParseAddress(hostname);
  if (address === undefined) return `.${hostname}`.endsWith(`.${name.replace(/^\*?\./, "")}`);
  const network = parseNetwork(name.includes("/") ? name : `${name}/${8 * address.length}`);
  return !("error" in network) && isInNetwork(address, network);
}
