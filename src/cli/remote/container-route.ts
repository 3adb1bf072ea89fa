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
  // In a cluster of several containers, a listener that does not advertise loopback is preferred, because it also reaches the other
  // brokers.
  const between = statuses.some(({ isShared }) => isShared) ? usable.filter(({ advertised }) => !isLoopbackHost(advertised.host)) : [];
  return findAt(toInside, between) ?? between[0] ?? findAt(toInside, usable) ?? usable[0] ?? findAt(toInside) ?? all[0];
}

/** Returns the address that a connection to `place` really goes to. */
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
 * Wraps a transport so that it connects to the container's brokers at their inside addresses. Their status is read again for each
 * connection until all of them serve, because a command may be waiting for their start.
 */
export function withContainerRoute(transport: Transport, client: Client, read: () => Promise<readonly LocalStatus[]>): Transport {
  let known: readonly LocalStatus[] | undefined;
  return {
    listen: (options, events) => transport.listen(options, events),
    async connect(host, port, events, tls) {
      const statuses = known ?? (await read());
      if (statuses.every(({ problems }) => problems.length === 0)) known = statuses;
      const inside = routeInContainer(statuses, client, { host, port });
      // The certificate must still name the host that the client has asked for.
      return transport.connect(inside.host, inside.port, events, tls && { serverName: host, ...tls });
    },
  };
}
