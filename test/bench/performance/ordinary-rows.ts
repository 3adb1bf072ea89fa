/** Latency, a rolling restart and a lost host with the clients of the ordinary cluster. */
import { availableParallelism } from "node:os";
import type { Host } from "../../chaos/hosts/host.ts";
import { CLUSTER_PREFIX, type Hosts } from "../../chaos/hosts/hosts.ts";
import { startAged } from "../../chaos/ordinary/aging.ts";
import type { OrdinaryClients } from "../../chaos/ordinary/clients.ts";
import { FULL_SIZE, OrdinaryCluster } from "../../chaos/ordinary/cluster.ts";
import { watchCores } from "../../chaos/ordinary/load-steps.ts";
import { readCpuSeconds } from "../process-usage.ts";
import { formatFigure, type Rows } from "./page.ts";

export const HEADER = [
  "The ordinary cluster",
  "Acknowledgement, p50 / p99",
  "Delivery, p50 / p99",
  "A lost host",
  "A rolling restart",
  "Machine busy: all / brokers / clients",
];

/** The shares of the slow topics' and the fast topic's records. With all of them, two cores have no room left. */
const PACE = [1 / 3, 1 / 20];
const SECONDS = { warmUp: 30, settling: 15, latency: 60, afterFault: 15 };
const AGING_SPEED = 15;

interface SetUp {
  readonly title: string;
  readonly hosts: Hosts;
  readonly clients: OrdinaryClients;
  /** Resolves when the cluster is in the state that the title names, and each broker leads partitions. */
  waitWhole(): Promise<unknown>;
  restart(host: Host): Promise<void>;
}

/** Returns the figures of all records that are made during `work`. Throws if one of them fails, or is lost, doubled or skipped. */
async function measureDuring({ clients }: SetUp, work: () => Promise<unknown>) {
  await clients.tell("pace", ...PACE);
  await Bun.sleep(1000 * SECONDS.settling);
  await clients.tell("begin");
  await work();
  await clients.tell("pace", 0, 0);
  const { findings } = await clients.tell("settle");
  const figures = await clients.tell("figures");
  const harms = [...findings, ...figures.errors.filter((error) => error.startsWith("producer"))];
  if (harms.length > 0) throw new Error(harms.join("\n"));
  return figures;
}

async function measureLongestWait(setUp: SetUp, causeFault: () => Promise<void>): Promise<string> {
  const { acknowledged, read } = await measureDuring(setUp, async () => {
    await causeFault();
    await Bun.sleep(1000 * SECONDS.afterFault);
  });
  console.log(`${setUp.title}: the longest acknowledgement took ${acknowledged.maxMs} ms, and the longest delivery ${read.maxMs} ms`);
  return `${formatFigure(Math.max(acknowledged.maxMs, read.maxMs) / 1000)} s`;
}

/** Returns a function that says how many percent of the machine these processes have used since this call. */
function watchProcesses(pids: readonly number[]): () => number {
  const readSeconds = (): number => pids.reduce((sum, pid) => sum + readCpuSeconds(pid), 0);
  const [beforeSeconds, beganMs] = [readSeconds(), performance.now()];
  return () => Math.round((100 * 1000 * (readSeconds() - beforeSeconds)) / ((performance.now() - beganMs) * availableParallelism()));
}

/** The last host is lost at its end. */
async function measureRow(setUp: SetUp): Promise<string[]> {
  const { title, hosts, clients } = setUp;
  await clients.tell("follow");
  await clients.tell("pace", 1, 1);
  await setUp.waitWhole();
  await Bun.sleep(1000 * SECONDS.warmUp);
  let busyPercents = "";
  const { acknowledged, read } = await measureDuring(setUp, async () => {
    const watches = [watchCores(), watchProcesses(hosts.present.map(({ pid }) => pid!)), watchProcesses([clients.pid])];
    await Bun.sleep(1000 * SECONDS.latency);
    busyPercents = watches.map((readPercent) => readPercent()).join(" / ");
  });
  const latencies = [acknowledged, read].map(({ p50Ms, p99Ms }) => `${formatFigure(p50Ms)} / ${formatFigure(p99Ms)} ms`);
  console.log(`${title}: ${latencies.join(" and ")}, with cores ${busyPercents} % busy`);
  const rolling = await measureLongestWait(setUp, async () => {
    for (const host of hosts.present) {
      await setUp.restart(host);
      await setUp.waitWhole();
    }
  });
  const lost = await measureLongestWait(setUp, async () => {
    const host = hosts.present.at(-1)!;
    await host.crash();
    await clients.tell("gone", host.address);
    await host.lose();
  });
  return [title, ...latencies, lost, rolling, `${busyPercents} %`];
}

export async function measureOrdinaryRows(): Promise<Rows> {
  await using cluster = await OrdinaryCluster.create({ ...FULL_SIZE, hasZoneBuckets: true, say: console.log });
  const { hosts, clients } = cluster;
  const restart = (host: Host): Promise<void> => host.stop().then(() => cluster.startBroker(host));
  await startAged(cluster, AGING_SPEED);
  await cluster.restartAll({});
  const recommended = await measureRow({
    title: "Weir, the recommended set-up",
    hosts,
    clients,
    restart,
    waitWhole: () => cluster.waitWhole(),
  });

  await cluster.addHost(hosts.all.at(-1)!.zone);
  const buckets = [...hosts.fastBuckets].map(([zone, bucket]) => `${zone}=${bucket.urlOf(CLUSTER_PREFIX)}`).join();
  // At this price of a GB between zones, the light load chooses what a heavy one does.
  await cluster.restartAll({ "zone.buckets": buckets, "zone.parcels": "true", "zone.price": "100" });
  const waitWhole = async (): Promise<void> => {
    await cluster.waitWhole("other-bucket");
    const hasParcels = async (host: Host): Promise<boolean> => (await host.readMetric("weir_zone_bucket_parcels_total")) > 0;
    await cluster.waitUntil("the records take parcels", async () => (await Promise.all(hosts.present.map(hasParcels))).every(Boolean));
  };
  const withParcels = await measureRow({ title: "Weir, with zone buckets and parcels", hosts, clients, restart, waitWhole });
  const harms = cluster.listHarms();
  if (harms.length > 0) throw new Error(harms.join("\n"));
  return [recommended, withParcels];
}
