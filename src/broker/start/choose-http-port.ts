/** Opens the HTTP listener of a broker that may take another port than the default (`config/http-fallback.ts`). */

import { AssertionFailure } from "../../base/assert.ts";
import type { AcceptEvents, Transport } from "../../base/transport.ts";
import { codeOf } from "../../base/trouble.ts";
import type { HostAndPort } from "../../config/config.ts";
import { FALLBACK_HTTP_PORTS } from "../../config/http-fallback.ts";
import type { World } from "../world.ts";

/**
 * Listener events that close every connection at once. They are for a port that is opened only for a moment, to test whether it is free.
 */
export const NOBODY: AcceptEvents = {
  accept: (connection) => {
    connection.terminate();
    return { data: () => {}, drained: () => {}, ended: () => {} };
  },
  paused: () => {},
  resumed: () => {},
};

export const FIXED_PORT_REMEDY = "set http.listener for a fixed port";

export function openOnFreePort<Server extends HostAndPort>(
  wanted: number,
  open: (port: number) => Server | undefined,
  { transport, logger }: Pick<World, "transport" | "logger">,
): Server | undefined {
  for (const port of [wanted, ...FALLBACK_HTTP_PORTS]) {
    const server = openUnlessTaken(transport, port, () => open(port));
    if (server === "taken") continue;
    if (server === undefined || port === wanted) return server;
    const url = `http://${server.host}:${server.port}`;
    const message = `port ${wanted} is in use, so the console is at ${url}/ and the schema registry at ${url}/registry`;
    logger.warn("console.port-changed", message, { port: server.port, remedy: FIXED_PORT_REMEDY });
    return server;
  }
  throw new AssertionFailure("the last fallback is port 0, which is never taken");
}

/**
 * Opens a port, or returns "taken" if it is in use. The broker and `weir doctor` share this rule. Any other error of `open` is thrown, as
 * is every error for port 0.
 */
export function openUnlessTaken<Opened>(transport: Transport, port: number, open: () => Opened): Opened | "taken" {
  if (port === 0) return open();
  if (isTakenForIpv6(transport, port)) return "taken";
  try {
    return open();
  } catch (error) {
    if (codeOf(error) === "http-port-in-use" || codeOf(error) === "listen-port-in-use") return "taken";
    throw error;
  }
}

/**
 * Returns whether another program listens on this port at [::1]. The port is then still free on 127.0.0.1, but that program would get the
 * requests for `localhost`.
 */
function isTakenForIpv6(transport: Transport, port: number): boolean {
  try {
    transport.listen({ host: "::1", port, backlog: 1 }, NOBODY).close();
    return false;
  } catch (error) {
    // An error other than "port in use" means that this machine has no IPv6, so the port is not taken.
    return codeOf(error) === "listen-port-in-use";
  }
}
