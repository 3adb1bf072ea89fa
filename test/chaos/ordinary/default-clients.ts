/** The steps of the ordinary cluster that time a producer and a consumer of each library, with default settings, in the first zone. */
import { ZONES } from "../hosts/hosts.ts";
import { findNodeId, nameOf, type OrdinaryCluster } from "./cluster.ts";
import { LIBRARIES, type TickedClient, TickedClients } from "./ticked-clients.ts";

const TICK_MS = 250;
/** A client can meet a missing host much later, when it next asks for Metadata. */
const WATCHED_MS = 45_000;
const IDLE_MS = 5_000;

async function start(cluster: OrdinaryCluster, modes: readonly ("producer" | "consumer")[]): Promise<TickedClients> {
  await cluster.waitRoutes();
  const kinds = LIBRARIES.flatMap((library) => modes.map((mode) => [library, mode] as const));
  return TickedClients.start(cluster, kinds);
}

async function beginRound(clients: TickedClients): Promise<void> {
  clients.tickEvery(TICK_MS);
  await clients.waitWorking();
  await clients.waitWorking();
  clients.beginRound();
}

/** Prints each client's longest wait. Returns those that still wait. */
async function watch({ options }: OrdinaryCluster, clients: TickedClients, title: string): Promise<readonly TickedClient[]> {
  await Bun.sleep(WATCHED_MS);
  const behind = clients.listBehind(Date.now() - WATCHED_MS / 4);
  options.say(`${title}: the longest waits`);
  for (const client of clients.all) {
    const wait = behind.includes(client) ? "it still waits" : `${(client.longestWaitMs / 1000).toFixed(1)} s`;
    options.say(`  ${client.title.padEnd(26)}${wait}  ${[...client.errors].join("; ")}`.trimEnd());
  }
  return behind;
}

/** The silent host is in another zone. It leads a partition, and is the coordinator of all groups. */
export async function meetSilence(cluster: OrdinaryCluster): Promise<void> {
  const victim = cluster.hostIn(ZONES[2]);
  using clients = await start(cluster, ["producer", "consumer"]);
  const leaders = await cluster.clients.tell("leaders");
  const led = leaders.filter(({ nodeId }) => nodeId === findNodeId(victim)).map(nameOf);
  const shards = leaders.filter(({ topic }) => topic === "__consumer_offsets");
  await cluster.move(shards, findNodeId(victim));
  await beginRound(clients);
  const beganMs = performance.now();
  await victim.crash();
  await cluster.clients.tell("gone", victim.address);
  const crashMs = performance.now() - beganMs;
  const { takenMs } = await cluster.clients.tell("probe", ...led);
  const behind = await watch(cluster, clients, `silent, with a takeover of ${((crashMs + takenMs) / 1000).toFixed(1)} s`);
  cluster.findings.push(...behind.map(({ title }) => `silent: ${title} still waits`));
  await victim.lose();
  await cluster.addHost(victim.zone);
}

/** The only relay of the clients' zone stays away. It is killed under busy clients, and then drained beside idle producers. */
export async function meetMissingRelay(cluster: OrdinaryCluster): Promise<void> {
  const relay = cluster.hostIn(ZONES[0]);
  {
    using clients = await start(cluster, ["producer", "consumer"]);
    await beginRound(clients);
    await relay.kill();
    await watch(cluster, clients, "the relay is killed");
    await cluster.startBroker(relay);
  }
  await cluster.waitWhole();
  using clients = await start(cluster, ["producer"]);
  await beginRound(clients);
  clients.pause();
  await Bun.sleep(IDLE_MS);
  await relay.stop();
  await Bun.sleep(IDLE_MS);
  clients.beginRound();
  clients.tickEvery(TICK_MS);
  await watch(cluster, clients, "the relay was drained while the producers were idle");
  await cluster.startBroker(relay);
}
