/** The relays' ports as operators see them. `zones/routes/relay-addresses.ts` has the addresses that a broker gives its clients. */
import { isRunning } from "../broker-status.ts";
import type { ImageView } from "../cluster-metadata.ts";
import { readRelayEntries } from "./relay-routes.ts";

/** The address at which the clients of `zone` reach one listener of the broker `owner`. */
export interface RelayPort {
  readonly owner: number;
  readonly zone: string;
  readonly relay: number;
  readonly listenerName: string;
  readonly securityProtocol: string;
  readonly host: string;
  readonly port: number;
}

/** Lists the ports whose relay and owner both run, ordered by zone and owner. */
export function listRelayPorts(image: ImageView): readonly RelayPort[] {
  const running = new Map(image.brokers().flatMap((broker) => (isRunning(broker) ? [[broker.nodeId, broker]] : [])));
  const ports = readRelayEntries(image).routes.flatMap(({ owner, zone, relay, relayEpoch, ports }) => {
    const broker = running.get(relay);
    if (broker?.brokerEpoch !== relayEpoch || !running.has(owner)) return [];
    return broker.listeners.flatMap(({ name: listenerName, securityProtocol, host }) => {
      const port = ports.get(listenerName);
      return port === undefined ? [] : [{ owner, zone, relay, listenerName, securityProtocol, host, port }];
    });
  });
  return ports.sort((left, right) => left.zone.localeCompare(right.zone) || left.owner - right.owner);
}
