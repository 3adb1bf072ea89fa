/**
 * `weir doctor`: finds the HTTP port of a running broker. The broker takes another port if the default is in use
 * (`config/http-fallback.ts`).
 */
import type { World } from "../../broker/world.ts";
import { ClientConnection } from "../../client/client-connection.ts";
import { askBroker } from "../../client/own-calls.ts";
import type { Config, HttpListenerConfig } from "../../config/config.ts";
import { mayChooseHttpPort } from "../../config/http-fallback.ts";
import { TABLES_CALL } from "../../protocol/tables/table-calls.ts";

const TIMEOUTS = { connectTimeoutMs: 3000, requestTimeoutMs: 3000 };

/** Returns undefined if the broker has no HTTP listener, or has not reported which port it took. Never rejects. */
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
    // The check of the advertised listeners reports a broker that does not answer.
    return undefined;
  } finally {
    connection?.close();
  }
}
