/**
 * Chooses the advertised host for `advertised.host=route`: this machine's address on its route to the object store.
 *
 * It runs after the object store has answered. The network and DNS work by then. The store's client also knows its server by then, whether
 * that came from `object.store`, from the environment or from the AWS SDK's own rules.
 */

import type { LiveConfig } from "../../config/live-config.ts";
import { isLoopbackHost } from "../../config/values.ts";
import type { Routes } from "../../machine/routes.ts";

/**
 * Fills the empty hosts of the advertised listeners in `config`. Resolves with a few words for the log that say how the host was chosen.
 */
export async function chooseAdvertisedHost(config: LiveConfig, routes: Routes, serverUrl: string | undefined): Promise<string> {
  const { method, host: hostName, isSet } = config.advertisedHost;
  if (method !== "route") return method === "hostname" ? "host name" : "advertised.host";
  if (!isSet && config.advertisedListeners.every(({ host }) => host !== "")) return "not needed";
  const { address, reason } = await findAddress(routes, serverUrl);
  config.assignAdvertisedHost(address ?? hostName);
  return address === undefined ? `host name, because ${reason}` : reason;
}

async function findAddress(routes: Routes, serverUrl: string | undefined): Promise<{ address: string | undefined; reason: string }> {
  if (serverUrl !== undefined) {
    const url = new URL(serverUrl);
    const proxy = routes.tryFindProxy(url);
    const address = await routes.tryFindSource(proxy ?? url.hostname);
    const route = proxy === undefined ? `route to ${url.hostname}` : `route to the proxy ${proxy}`;
    if (address !== undefined && !isLoopbackHost(address)) return { address, reason: route };
    // A loopback route without a proxy means that the object store is on this machine, so the host name is used. If only the proxy is on
    // this machine, the code below takes the main network interface, as that proxy would.
    if (address !== undefined && proxy === undefined) return { address: undefined, reason: `the ${route} is on loopback` };
  }
  const address = routes.tryFindMainAddress();
  return { address, reason: address === undefined ? "no interface has an address" : "main network interface" };
}
