/**
 * When all clients have ended, a broker holds nothing for them.
 *
 *   leak  memory of reads or requests is still reserved, or a relayed connection or a fetch is still open
 */
import type { ClientPlace } from "../workloads/sim-clients.ts";
import { KAFKA_PORT, listRelayedClients } from "../world/broker-launcher.ts";
import { isRelayPort } from "../world/relay-ports.ts";
import type { SimHosts } from "../world/sim-hosts.ts";
import type { SimNetwork } from "../world/sim-network.ts";

const GAUGES = ["weir_waiting_fetches", "weir_request_memory_used_bytes"];
const REST_BOUND_MS = 60_000;

/** What the brokers hold now, in words. */
export function listHeld({ hosts }: SimHosts, network: SimNetwork): readonly string[] {
  const ofBrokers = hosts.flatMap(({ name, current }) => {
    if (current?.broker === undefined) return [];
    const held = GAUGES.map((gauge) => [gauge, current.world.readGauge(gauge)] as const);
    // biome-ignore lint/complexity/useLiteralKeys: no metric has all of the storage's budgets, and the parts are private.
    const { storage } = current.broker["parts"].owned;
    const all = [...held, ["heldBytes", storage.heldBytes] as const];
    return all.filter(([, value]) => value !== 0).map(([what, value]) => `${what} of ${name} is ${value}`);
  });
  // A few clients stay until the end of the run.
  const openCount = network.countRelayedClients();
  const counts = { relays: 0, owners: 0 };
  for (const { current } of hosts) {
    if (current?.broker === undefined) continue;
    counts.relays += current.world.readGauge("weir_relay_connections")!;
    counts.owners += listRelayedClients(current.broker).length;
  }
  const surplus = Object.entries(counts).filter(([, count]) => count !== openCount);
  return [...ofBrokers, ...surplus.map(([who, count]) => `${who} have ${count} relayed connections, and clients have ${openCount}`)];
}

/** Uploads and merges hold memory now and then, so it waits for a quiet moment. */
export async function checkRest(hosts: SimHosts, { history, process, network }: ClientPlace): Promise<void> {
  // Not every client closes its connections when it ends.
  network.resetPorts((port) => port === KAFKA_PORT || isRelayPort(port));
  const endMs = history.nowMs + REST_BOUND_MS;
  let held = listHeld(hosts, network);
  while (held.length > 0 && history.nowMs < endMs) {
    await process.clock.sleep(250);
    held = listHeld(hosts, network);
  }
  for (const what of held) history.find("leak", `${what}, ${REST_BOUND_MS} ms after the last client has ended`);
}
