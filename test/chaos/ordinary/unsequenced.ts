/** The step of the ordinary cluster that counts the doubled, overtaken and failed records of producers in the first zone. */
import { join } from "node:path";
import { python } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import type { Host } from "../hosts/host.ts";
import { ZONES } from "../hosts/hosts.ts";
import { findNodeId, type OrdinaryCluster, OWN_LOGIN } from "./cluster.ts";
import { type Harm, LIBRARIES, type TickedClient, TickedClients } from "./ticked-clients.ts";

const TICK_MS = 50;
const FREEZE_MS = 8_000;
/** It is longer than the request timeout of most libraries. */
const FULL_MS = 35_000;
/** The connections at a former address have ended by then. */
const SETTLING_MS = 2_000;
const FILLER = join(import.meta.dir, "..", "python", "timed_producer.py");
const [RELAY, OWNER] = [0, 2];

const PRODUCERS = [
  ...LIBRARIES.map((library) => [library, "unsequenced"] as const),
  ["librdkafka", "no-retries"],
  ["librdkafka", "idempotent"],
  ["librdkafka", "transactional"],
  ["Java", "producer"],
  ["Java", "transactional"],
] as const;

interface Fault {
  /** The partitions whose leader changes or fails. Without relays, the others take no harm. */
  readonly touched: readonly number[];
  run(cluster: OrdinaryCluster, clients: TickedClients): Promise<void>;
}

const hostOf = (cluster: OrdinaryCluster, partition: number): Host => cluster.hostIn(ZONES[partition]!);

async function restart(cluster: OrdinaryCluster, clients: TickedClients, host: Host): Promise<void> {
  await host.stop();
  await clients.waitWorking();
  await cluster.startBroker(host);
  await cluster.waitRoutes();
}

/** The bucket is unavailable, and a bulk job fills the WAL of one owner. */
async function fill(cluster: OrdinaryCluster, clients: TickedClients): Promise<void> {
  const { hosts } = cluster;
  const topic = `filler-${Date.now()}`;
  await cluster.weir("topic", "create", topic, "--partitions", "1");
  await cluster.weir("cluster", "move", `${topic}:0`, "--to", `${findNodeId(hostOf(cluster, OWNER))}`);
  await hosts.bucket.refuse("");
  const command = [python, FILLER, "bulk", topic, "30", `bootstrap.servers=${cluster.bootstrap}`, ...OWN_LOGIN];
  const filler = new LineProgram([...hosts.clients.wrapper, ...command], () => {});
  try {
    await cluster.waitUntil("the owner is full", async () => clients.all.every(({ newest }) => newest[OWNER]! < Date.now() - 3_000));
    filler.end();
    await Bun.sleep(FULL_MS);
  } finally {
    filler.end();
    await hosts.bucket.refuse(undefined);
  }
}

export const FAULTS = {
  "relay-drained": { touched: [RELAY], run: (cluster, clients) => restart(cluster, clients, hostOf(cluster, RELAY)) },
  rolling: {
    touched: [0, 1, 2],
    async run(cluster, clients) {
      for (const host of cluster.hosts.present) await restart(cluster, clients, host);
    },
  },
  "owner-drained": { touched: [OWNER], run: (cluster, clients) => restart(cluster, clients, hostOf(cluster, OWNER)) },
  "owner-killed": {
    touched: [OWNER],
    async run(cluster) {
      await hostOf(cluster, OWNER).kill();
      await cluster.startBroker(hostOf(cluster, OWNER));
    },
  },
  "owner-frozen": {
    touched: [OWNER],
    async run(cluster) {
      const host = hostOf(cluster, OWNER);
      await host.freeze();
      await Bun.sleep(FREEZE_MS);
      await host.thaw();
      // The broker finds that it was taken over, and ends.
      await host.waitExit();
      host.exitCodes.pop();
      await cluster.startBroker(host);
    },
  },
  "owner-full": { touched: [OWNER], run: fill },
  /** The clients' zone and another one each get a second broker. The other one takes a partition. Then both leave. */
  added: {
    touched: [OWNER],
    async run(cluster, clients) {
      const added = [await cluster.addHost(ZONES[RELAY]!), await cluster.addHost(ZONES[OWNER]!)];
      await cluster.weir("cluster", "move", `${clients.topic}:${OWNER}`, "--to", `${findNodeId(added[1]!)}`);
      await cluster.waitRoutes();
      await clients.waitWorking(Date.now() + SETTLING_MS);
      for (const host of added) {
        await host.stop();
        await host.lose();
      }
    },
  },
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

export async function meetFaults(cluster: OrdinaryCluster, names = Object.keys(FAULTS) as readonly FaultName[]): Promise<void> {
  using clients = await TickedClients.start(cluster, PRODUCERS);
  clients.tickEvery(1_000);
  await clients.waitWorking();
  for (const name of names) {
    await clients.spread();
    clients.tickEvery(TICK_MS);
    // The balancer may move a partition at the same time. The fault would then hit one that counts as untouched.
    do await clients.waitWorking(Date.now() + SETTLING_MS);
    while (await clients.spread());
    clients.beginRound();
    cluster.options.say(`${name}, at ${new Date().toISOString()}: doubled/overtaken/failed in each partition, and the longest wait`);
    await FAULTS[name].run(cluster, clients);
    await cluster.waitRoutes();
    await clients.waitWorking(Date.now() + SETTLING_MS);
    for (const [client, harms] of await clients.endRound()) report(cluster, name, client, harms);
    await cluster.waitWhole();
  }
}

function report({ options, findings }: OrdinaryCluster, name: FaultName, client: TickedClient, harms: readonly Harm[]): void {
  const { title, mode, errors, longestWaitMs } = client;
  const counts = harms.map(({ doubled, overtaken, failed }) => `${doubled}/${overtaken}/${failed}`.padEnd(10));
  options.say(`  ${title.padEnd(26)}${counts.join(" ")} ${(longestWaitMs / 1000).toFixed(1)} s  ${[...errors].join("; ")}`.trimEnd());
  const isSequenced = mode !== "unsequenced" && mode !== "no-retries";
  const touched: readonly number[] = isSequenced ? [] : FAULTS[name].touched;
  if (isSequenced && errors.size > 0) findings.push(`${name}: ${title} has got an error`);
  for (const [partition, { doubled, overtaken, failed, lost }] of harms.entries()) {
    if (lost > 0) findings.push(`${name}: ${title} has lost ${lost} records of partition ${partition}`);
    if (doubled + overtaken + failed > 0 && !touched.includes(partition))
      findings.push(`${name}: ${title} has harmed partition ${partition}`);
  }
}
