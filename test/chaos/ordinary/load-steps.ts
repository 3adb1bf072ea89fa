/** The steps of the ordinary cluster that are about its load: the usual latency, and a backlog. */
import { cpus } from "node:os";
import type { Latencies } from "./clients.ts";
import { MEMORY_BYTES, type OrdinaryCluster } from "./cluster.ts";
import { loseHost } from "./recoveries.ts";

const LATENCY_SECONDS = 60;
/** The fast topic fills the WALs so many times as fast as usual. */
const FILLING_SPEED = 25;
const MEBIBYTE = 1024 ** 2;

export async function measureLatency({ clients, options }: OrdinaryCluster): Promise<void> {
  const readIdleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const idleBeforeMs = readIdleMs();
  await Bun.sleep(1000 * LATENCY_SECONDS);
  const busyShare = 1 - (readIdleMs() - idleBeforeMs) / (1000 * LATENCY_SECONDS * cpus().length);
  const { acknowledged, read } = await clients.tell("figures");
  const show = ({ p50Ms, p99Ms }: Latencies): string => `${p50Ms.toFixed(1)} / ${p99Ms.toFixed(1)} ms`;
  options.say(
    `latency, p50 / p99: acknowledgement ${show(acknowledged)}, delivery ${show(read)}; the cores were ${Math.round(100 * busyShare)} % busy`,
  );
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
