/** The steps of the ordinary cluster that are about its load: the usual latency, and a backlog. */
import { cpus } from "node:os";
import { DEFAULT_INPUTS, getCrossingPerByte } from "../../../scripts/lib/monthly-cost.ts";
import type { Latencies } from "./clients.ts";
import { type ClusterOptions, MEMORY_BYTES, type OrdinaryCluster } from "./cluster.ts";
import { loseHost } from "./recoveries.ts";

const SETTLING_SECONDS = 10;
const LATENCY_SECONDS = 60;
/** The fast topic fills the WALs so many times as fast as usual. */
const FILLING_SPEED = 25;
const MEBIBYTE = 1024 ** 2;

/** Returns a function that says how busy the machine has been since this call. */
export function watchCores(): () => string {
  const readIdleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const [idleBeforeMs, beganMs] = [readIdleMs(), performance.now()];
  const getIdleShare = (): number => (readIdleMs() - idleBeforeMs) / ((performance.now() - beganMs) * cpus().length);
  return () => `the cores were ${Math.round(100 * (1 - getIdleShare()))} % busy`;
}

/** A small machine cannot carry all brokers and clients with room to spare. So the fast topic gets its full rate, and then a tenth. */
export async function measureLatency(cluster: Pick<OrdinaryCluster, "clients" | "hosts" | "options">): Promise<void> {
  const { clients, hosts, options } = cluster;
  const readCrossed = (): number => hosts.readCrossings().reduce((sum, { bytes }) => sum + bytes, 0);
  for (const share of [1, 0.1]) {
    await clients.tell("pace", 1, share);
    await Bun.sleep(1000 * SETTLING_SECONDS);
    await clients.tell("begin");
    const [describeCores, crossedBefore] = [watchCores(), readCrossed()];
    await Bun.sleep(1000 * LATENCY_SECONDS);
    const { acknowledged, read } = await clients.tell("figures");
    const show = ({ p50Ms, p99Ms }: Latencies): string => `${p50Ms.toFixed(1)} / ${p99Ms.toFixed(1)} ms`;
    const fastBytesPerSecond = share * options.fastBytesPerSecond;
    const latencies = `p50 / p99: acknowledgement ${show(acknowledged)}, delivery ${show(read)}`;
    options.say(`latency at ${fastBytesPerSecond / 1e6} MB/s, ${latencies}; ${describeCores()}`);
    const [measured, modelled] = [(readCrossed() - crossedBefore) / 1e6 / LATENCY_SECONDS, modelCrossing(options, fastBytesPerSecond)];
    options.say(`  between zones: ${measured.toFixed(2)} MB/s, and ${modelled.toFixed(2)} in the model of Weir's cost`);
  }
}

/** In MB/s. */
function modelCrossing({ slowTopics }: ClusterOptions, fastBytesPerSecond: number): number {
  const slowPerSecond = (100 * slowTopics) / 10;
  const [bytes, batches] = [fastBytesPerSecond + 300 * slowPerSecond, fastBytesPerSecond / 1000 + slowPerSecond];
  return (bytes / 1e6) * getCrossingPerByte("relayed", 3, { ...DEFAULT_INPUTS, "batch-kb": bytes / batches / 1000 }, bytes / 1e6).total;
}

/** The bucket is unavailable until the WALs are half full. It returns at the moment at which a host is lost. */
export async function meetOutage(cluster: OrdinaryCluster): Promise<void> {
  const { hosts, clients, options } = cluster;
  const readShare = async (): Promise<number> =>
    (await cluster.readMetric("weir_wal_used_blocks")) / (await cluster.readMetric("weir_wal_capacity_blocks"));
  let peakBytes = 0;
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, ...hosts.present.map((host) => cluster.readMemoryBytes(host)));
  }, 50);
  try {
    await hosts.bucket.refuse("");
    await clients.tell("pace", 1, FILLING_SPEED);
    for (const share of [0.1, 0.2, 0.3, 0.4, 0.5]) await cluster.waitUntil("the WALs fill", async () => (await readShare()) >= share);
    await clients.tell("pace", 1, 1);
    const backlogBytes = 4096 * (await cluster.readMetric("weir_wal_used_blocks"));
    const { readMs } = await loseHost(cluster, () => hosts.bucket.refuse(undefined));
    await cluster.waitUntil("the backlog is uploaded", async () => (await readShare()) < 0.1);
    const memory = `a broker and its children took at most ${Math.round(peakBytes / MEBIBYTE)} of ${MEMORY_BYTES / MEBIBYTE} MiB`;
    options.say(
      `outage: with ${Math.round(backlogBytes / MEBIBYTE)} MiB in the WALs, every group reads after ${Math.round(readMs / 1000)} s; ${memory}`,
    );
  } finally {
    clearInterval(sampler);
  }
}
