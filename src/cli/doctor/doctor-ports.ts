/** `weir doctor`: whether a broker that does not run yet could listen on its ports. */
import type { AcceptEvents, Transport, TransportListener } from "../../base/transport.ts";
import type { Config } from "../../config/config.ts";
import { listHttpListeners } from "../../config/security/http-listeners.ts";
import { type Check, failedBy, ok } from "./doctor-rows.ts";

/** Whoever connects in the moment that the port is open receives nothing. */
const NOBODY: AcceptEvents = {
  accept: (connection) => {
    connection.terminate();
    return { data: () => {}, drained: () => {}, ended: () => {} };
  },
  paused: () => {},
  resumed: () => {},
};

/** One row, or one for each port that cannot be used. */
export function checkPorts(config: Config, transport: Transport): readonly Check[] {
  const places = listPlaces(config).filter(({ port }) => port !== 0);
  // All are open at once, so that two settings with one port are noticed.
  const opened: TransportListener[] = [];
  const failures = places.flatMap((place) => {
    try {
      opened.push(transport.listen({ ...place, backlog: 1 }, NOBODY));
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

function listPlaces(config: Config) {
  return [
    ...config.listeners.map(({ host, port }) => ({ setting: "listeners", host, port })),
    ...listHttpListeners(config).map(({ setting, host, port }) => ({ setting, host, port })),
    { setting: "peer.listener", ...config.peerListener },
  ];
}
