/**
 * When all clients have ended, a broker holds nothing for them.
 *
 *   leak  memory of reads or requests is still reserved, or a relayed connection or a fetch is still open
 */
import type { ClientPlace } from "../workloads/sim-clients.ts";
import { KAFKA_PORT, listRelayedClients } from "../world/broker-launcher.ts";
import { isRelayPort } from "../world/relay-ports.ts";
import type { SimHosts } from "../world/sim-hosts.ts";

const GAUGES = ["weir_relay_connections", "weir_waiting_fetches", "weir_request_memory_used_bytes"];
const REST_BOUND_MS = 60_000;

/** What the brokers hold now, in words. */
export function listHeld({ hosts }: SimHosts): readonly string[] {
  return hosts.flatMap(({ name, current }) => {
    if (current?.broker === undefined) return [];
    const held = GAUGES.map((gauge) => [gauge, current.world.readGauge(gauge)] as const);
    // biome-ignore lint/complexity/useLiteralKeys: no metric has all of the storage's budgets, and the parts are private.
    const { storage } = current.broker["parts"].owned;
    const all = [...held, ["heldBytes", storage.heldBytes], ["the number of relayed clients", listRelayedClients(current.broker).length]];
    return all.filter(([, value]) => value !== 0).map(([what, value]) => `${what} of ${name} is ${value}`);
  });
}

/** Uploads and merges hold memory now and then, so it waits for a quiet moment. */
export async function checkRest(hosts: SimHosts, { history, process, network }: ClientPlace): Promise<void> {
  // Not every client closes its connections when it ends.
  network.resetPorts((port) => port === KAFKA_PORT || isRelayPort(port));
  const endMs = history.nowMs + REST_BOUND_MS;
  let held = listHeld(hosts);
  while (held.length > 0 && history.nowMs < endMs) {
    await process.clock.sleep(250);
    held = listHeld(hosts);
  }
  for (const what of held) history.find("leak", `${what}, ${REST_BOUND_MS} ms after the last client has ended`);
}
