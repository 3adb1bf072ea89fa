/** The steps of the ordinary cluster that are about its load: the usual latency, and a backlog. */
import { cpus } from "node:os";
import { DEFAULT_INPUTS, getCrossingPerByte } from "../../../scripts/lib/monthly-cost.ts";
import type { Latencies } from "./clients.ts";
import { MEMORY_BYTES, type OrdinaryCluster } from "./cluster.ts";
import { loseHost } from "./recoveries.ts";

const SETTLING_SECONDS = 10;
const LATENCY_SECONDS = 60;
/** The fast topic fills the WALs so many times as fast as usual. */
const FILLING_SPEED = 25;
const MEBIBYTE = 1024 ** 2;

/** Returns a function that says how many percent of the machine have been busy since this call. */
export function watchCores(): () => number {
  const readIdleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const [idleBeforeMs, beganMs] = [readIdleMs(), performance.now()];
  const getIdleShare = (): number => (readIdleMs() - idleBeforeMs) / ((performance.now() - beganMs) * cpus().length);
  return () => Math.round(100 * (1 - getIdleShare()));
}

/** A small machine cannot carry all brokers and clients with room to spare. So the fast topic gets its full rate, and then a tenth. */
export async function measureLatency(cluster: OrdinaryCluster): Promise<void> {
  const { clients, options } = cluster;
  for (const share of [1, 0.1]) {
    await clients.tell("pace", 1, share);
    await Bun.sleep(1000 * SETTLING_SECONDS);
    await clients.tell("begin");
    const [readBusyPercent, before] = [watchCores(), await readTraffic(cluster)];
    await Bun.sleep(1000 * LATENCY_SECONDS);
    const { acknowledged, read } = await clients.tell("figures");
    const show = ({ p50Ms, p99Ms }: Latencies): string => `${p50Ms.toFixed(1)} / ${p99Ms.toFixed(1)} ms`;
    const latencies = `p50 / p99: acknowledgement ${show(acknowledged)}, delivery ${show(read)}`;
    options.say(`latency at ${(share * options.fastBytesPerSecond) / 1e6} MB/s, ${latencies}; the cores were ${readBusyPercent()} % busy`);
    options.say(`  ${compareCrossing(before, await readTraffic(cluster))}`);
  }
}

type Traffic = Readonly<Record<"crossed" | "bytes" | "batches" | "streamed" | "sent", number>>;

async function readTraffic(cluster: OrdinaryCluster): Promise<Traffic> {
  return {
    crossed: cluster.hosts.readCrossings().reduce((sum, { bytes }) => sum + bytes, 0),
    bytes: await cluster.readMetric("weir_produced_bytes_total"),
    batches: await cluster.readMetric("weir_produced_batches_total"),
    streamed: await cluster.readMetric("weir_zone_stream_bytes_total"),
    sent: await cluster.readMetric("weir_zone_stream_sent_bytes_total"),
  };
}

/** The model gets the size of this load's batches and its stream ratio, as a user would take them from the brokers' metrics. */
function compareCrossing(before: Traffic, after: Traffic): string {
  const getRate = (key: keyof Traffic): number => (after[key] - before[key]) / 1e6 / LATENCY_SECONDS;
  const [batchKb, ratio] = [getRate("bytes") / getRate("batches") / 1000, getRate("streamed") / getRate("sent")];
  const { total } = getCrossingPerByte("relayed", 3, { ...DEFAULT_INPUTS, "batch-kb": batchKb, "stream-ratio": ratio }, getRate("bytes"));
  const inputs = `--batch-kb ${batchKb.toFixed(2)} --stream-ratio ${ratio.toFixed(1)}`;
  return `between zones: ${getRate("crossed").toFixed(2)} MB/s, and ${(total * getRate("bytes")).toFixed(2)} in the cost model with ${inputs}`;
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
