/**
 * Routes a command that runs in a broker's container to that broker. An advertised address is often valid only outside. With `-p
 * 19092:9092`, for example, the broker advertises 127.0.0.1:19092, and nothing listens there in the container.
 */
import type { Transport } from "../../base/transport.ts";
import type { Place } from "../../client/client-connection.ts";
import { getSecurityProtocol } from "../../client/settings/client-security.ts";
import { type ClientSettings, DEFAULT_PLACES } from "../../client/settings/client-settings.ts";
import { isLoopbackHost } from "../../config/values.ts";
import type { LocalListener, LocalStatus } from "../../machine/status-socket.ts";

type Client = Pick<ClientSettings, "bootstrap" | "tls" | "login">;

const OWN_HOSTS = ["localhost", "127.0.0.1", "::1"];

const isSame = (left: Place, right: Place): boolean =>
  left.port === right.port && (left.host === right.host || (OWN_HOSTS.includes(left.host) && OWN_HOSTS.includes(right.host)));

function toInside({ opened: { host, port } }: LocalListener): Place {
  return { host: host === "" || host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host, port };
}

/**
 * Finds the listener that the client bootstraps through. Returns undefined if the client connects to something else, such as another
 * cluster.
 */
function findEntry(statuses: readonly LocalStatus[], { bootstrap, tls, login }: Client): LocalListener | undefined {
  const all = statuses.flatMap(({ listeners = [] }) => listeners);
  const findAt = (toPlace: (listener: LocalListener) => Place, listeners = all) =>
    listeners.find((listener) => bootstrap.some((place) => isSame(place, toPlace(listener))));
  if (bootstrap !== DEFAULT_PLACES) return findAt(toInside) ?? findAt(({ advertised }) => advertised);
  const protocol = getSecurityProtocol({ tls, login });
  const usable = all.filter(({ securityProtocol }) => securityProtocol === protocol);
  // If the cluster spans several containers, a listener that advertises a non-loopback address is preferred. Only through such a listener
  // does the client learn addresses at which it can reach the other containers' brokers.
  const between = statuses.some(({ isShared }) => isShared) ? usable.filter(({ advertised }) => !isLoopbackHost(advertised.host)) : [];
  return findAt(toInside, between) ?? between[0] ?? findAt(toInside, usable) ?? usable[0] ?? findAt(toInside) ?? all[0];
}

/**
 * Returns the address that a command inside a broker's container must connect to in order to reach `place`. An advertised address of this
 * container's brokers is replaced by the address that they listen on.
 */
export function routeInContainer(statuses: readonly LocalStatus[], client: Client, place: Place): Place {
  const entry = findEntry(statuses, client);
  if (entry === undefined) return place;
  const own = statuses
    .flatMap(({ listeners = [] }) => listeners)
    .find(({ name, advertised }) => name === entry.name && isSame(advertised, place));
  if (own !== undefined) return toInside(own);
  return client.bootstrap === DEFAULT_PLACES && isSame(place, DEFAULT_PLACES[0]!) ? toInside(entry) : place;
}

/**
 * Wraps a transport so that connections to this container's brokers go to the addresses that they listen on, instead of their advertised
 * ones. `read` gets those addresses from the brokers' status sockets. It is called for each connection until all brokers are serving,
 * because a command may run while they still start.
 */
export function withContainerRoute(transport: Transport, client: Client, read: () => Promise<readonly LocalStatus[]>): Transport {
  let known: readonly LocalStatus[] | undefined;
  return {
    listen: (options, events) => transport.listen(options, events),
    async connect(host, port, events, tls) {
      const statuses = known ?? (await read());
      if (statuses.every(({ problems }) => problems.length === 0)) known = statuses;
      const inside = routeInContainer(statuses, client, { host, port });
      // The connection goes to the address inside the container, but the TLS certificate must still name the original host.
      return transport.connect(inside.host, inside.port, events, tls && { serverName: host, ...tls });
    },
  };
}
