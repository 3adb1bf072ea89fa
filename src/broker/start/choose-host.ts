/**
 * Chooses the advertised host for `advertised.host=route`. That is the local address from which this machine reaches the object store.
 *
 * It runs after the object store has first answered, so the network and DNS work. By then the store's client also knows its endpoint, which
 * may come from `object.store`, from the environment or from the AWS SDK's own rules.
 */

import type { LiveConfig } from "../../config/live-config.ts";
import { isLoopbackHost } from "../../config/values.ts";
import type { Routes } from "../../machine/routes.ts";

/**
 * Chooses a host for each advertised listener that has none, and stores it in `config`. Resolves with a short text for the log, which says
 * how the host was chosen.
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
    // A loopback route without a proxy means that the object store is on this machine. The broker then advertises its host name. If only
    // the proxy is on this machine, the code below picks the main network interface, which the proxy would use too.
    if (address !== undefined && proxy === undefined) return { address: undefined, reason: `the ${route} is on loopback` };
  }
  const address = routes.tryFindMainAddress();
  return { address, reason: address === undefined ? "no interface has an address" : "main network interface" };
}
