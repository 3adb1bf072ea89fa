/** `weir doctor`: whether a broker that does not run yet could listen on its ports, and which HTTP port a running one has taken. */
import type { Transport, TransportListener } from "../../base/transport.ts";
import { FIXED_PORT_REMEDY, NOBODY, openUnlessTaken } from "../../broker/start/choose-http-port.ts";
import type { World } from "../../broker/world.ts";
import { ClientConnection } from "../../client/client-connection.ts";
import { askBroker } from "../../client/own-calls.ts";
import type { Config, HttpListenerConfig } from "../../config/config.ts";
import { mayChooseHttpPort } from "../../config/http-fallback.ts";
import { listHttpListeners } from "../../config/security/http-listeners.ts";
import { TABLES_CALL } from "../../protocol/tables/table-calls.ts";
import { type Check, failedBy, ok, warning } from "./doctor-rows.ts";

const TIMEOUTS = { connectTimeoutMs: 3000, requestTimeoutMs: 3000 };

/**
 * Tries to listen on each configured port. Returns one `ok` row if all are free, and otherwise one row for each port that cannot be used.
 */
export function checkPorts(config: Config, transport: Transport): readonly Check[] {
  const places = listPlaces(config).filter(({ port }) => port !== 0);
  // Each port stays open until all have been tried, so that two settings that name the same port conflict here too.
  const opened: TransportListener[] = [];
  const failures = places.flatMap((place) => {
    const mayChange = place.setting === "http.listener" && mayChooseHttpPort(config);
    const open = (): TransportListener => transport.listen({ ...place, backlog: 1 }, NOBODY);
    try {
      const listener = mayChange ? openUnlessTaken(transport, place.port, open) : open();
      if (listener === "taken") return [warnOfChange(place.port)];
      opened.push(listener);
      return [];
    } catch (error) {
      return [failedBy("ports", error, "set another port")];
    }
  });
  for (const listener of opened) listener.close();
  if (failures.length > 0) return failures;
  const detail = places.map(({ host, port }) => `${host === "" ? "*" : host}:${port}`).join(", ");
  return [ok("ports", detail === "" ? "chosen when the broker starts" : `free: ${detail}`)];
}

function warnOfChange(port: number): Check {
  return warning("ports", `port ${port} is in use, so the console will take another port`, FIXED_PORT_REMEDY);
}

export function listPlaces(config: Config) {
  return [
    ...config.listeners.map(({ host, port }) => ({ setting: "listeners", host, port })),
    ...listHttpListeners(config).map(({ setting, host, port }) => ({ setting, host, port })),
    { setting: "peer.listener", ...config.peerListener },
  ];
}

/**
 * Returns the HTTP listener of the running broker, with the port that it really uses. The broker may have to be asked, because it takes
 * another port if the default is in use (`config/http-fallback.ts`). Returns undefined if the broker has no HTTP listener, or does not
 * report its port. Never rejects.
 */
export async function findRunningHttpListener(config: Config, world: World): Promise<HttpListenerConfig | undefined> {
  const [listener, kafka] = [config.httpListener, config.listeners[0]];
  if (listener === undefined || kafka === undefined || !mayChooseHttpPort(config)) return listener;
  let connection: ClientConnection | undefined;
  try {
    connection = await ClientConnection.open(kafka, { ...world, ...TIMEOUTS, clientId: "weir-doctor", softwareVersion: world.version });
    // The response that lists Iceberg tables has the port of their catalog, which is the port of the HTTP listener.
    const door = (await askBroker(connection, TABLES_CALL, { topics: [], hasDetail: false }))?.door;
    return door ? { ...listener, port: door.listener.port } : undefined;
  } catch {
    // If the broker does not respond, `checkAdvertised` reports that, so the error is ignored here.
    return undefined;
  } finally {
    connection?.close();
  }
}
