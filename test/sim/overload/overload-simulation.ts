/**
 * One seed of brokers with limited networks. In each round producers offer more than these carry, something else happens meanwhile, and
 * the producers end. No broker may be marked, fenced or change its side. The cluster must then recover, and have every record.
 *
 * In every fourth seed the volumes are limited instead, and each round is an outage of the bucket under a load of small batches.
 * Another fourth also measures, in a cluster of its own, how long a small producer waits beside a steady flood.
 */
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { TOPIC } from "../machines/failure-scripts.ts";
import type { SimOptions } from "../simulation.ts";
import { BATCHES_PER_SECOND, BacklogCluster } from "./backlog-cluster.ts";
import { LimitedCluster } from "./limited-cluster.ts";

const NETWORK_STRIKES = ["overload.plain", "overload.shrink", "overload.move", "overload.cold-reader"];
const BACKLOG_STRIKE = "overload.backlog";
export const OVERLOAD_STRIKES = [...NETWORK_STRIKES, BACKLOG_STRIKE];

const KINDS = ["s3", "peer", "mirror-s3", "express", "mirror-express", "device"] as const;
/** These take records while the cluster's bucket is unavailable. */
const BACKLOG_KINDS = ["peer", "mirror-second", "mirror-express", "device"] as const;
const RECOVERY_MS = 10_000;
const CALM_MS = 15_000;
const PRODUCER_LIMIT_MS = 5_000;
const SMALL_PRODUCER_LIMIT_MS = 2_000;

function runRound(cluster: LimitedCluster, random: SeededRandom, latenciesMs: Map<number, number[]>): void {
  const { history, faults } = cluster;
  const limit = { bytesPerSecond: random.pick([300_000, 500_000, 1_000_000]), queueMs: random.pick([20, 50, 200]) };
  cluster.limit(limit);
  const partitions = [...latenciesMs.keys()].filter((_, index) => index === 0 || random.chance(40));
  const loads = partitions.flatMap((partition) => cluster.flood(partition, 1 + random.nextInt(6), random.pick([8_000, 30_000, 60_000])));
  cluster.run(2_000 + random.nextInt(8_000));
  const strike = random.pick(NETWORK_STRIKES);
  faults.strikes.hit(strike);
  if (strike === "overload.shrink") cluster.limit({ ...limit, bytesPerSecond: limit.bytesPerSecond / 10 });
  if (strike === "overload.move") cluster.reassign(1, TOPIC, random.pick(partitions), 1 + random.nextInt(3));
  if (strike === "overload.cold-reader") loads.push(cluster.loads.read(random.pick(partitions), () => {}));
  cluster.run(random.pick([3_000, 10_000, 30_000]));
  for (const process of loads) process.kill("the load ends");
  cluster.limit(limit);
  cluster.run(RECOVERY_MS);
  for (const times of latenciesMs.values()) times.length = 0;
  cluster.run(CALM_MS);
  for (const harm of cluster.takeHarm()) history.find("healthy-broker-harmed", harm);
  for (const [partition, times] of latenciesMs) {
    // Uploads and merging still fill the queue at times.
    const medianMs = times.sort((left, right) => left - right)[times.length >> 1] ?? Number.POSITIVE_INFINITY;
    if (medianMs > 500 + 2 * limit.queueMs)
      history.find("no-recovery", `partition ${partition} takes ${Math.round(medianMs)} ms after ${strike}`);
  }
}

/** The backlog must be uploaded in half of the outage's length, with few reads, and no producer may wait for long. */
function runBacklogRound(cluster: BacklogCluster, random: SeededRandom): void {
  const { history, faults, scheduler, first } = cluster;
  const usualBytes = cluster.measureUsualBytes();
  faults.strikes.hit(BACKLOG_STRIKE);
  const beganMs = scheduler.nowMs;
  const endOutage = cluster.fill(12 + random.nextInt(6));
  const [outageMs, readsBefore] = [scheduler.nowMs - beganMs, first.disk!.readCount];
  endOutage();
  for (const endMs = scheduler.nowMs + outageMs / 2; cluster.usedBytes > usualBytes && scheduler.nowMs < endMs;) cluster.run(50);
  if (cluster.usedBytes > usualBytes) history.find("no-recovery", `the WAL has ${cluster.usedBytes} bytes, and usually ${usualBytes}`);
  const [reads, batches] = [first.disk!.readCount - readsBefore, (BATCHES_PER_SECOND * outageMs) / 1000];
  if (reads > batches / 10) history.find("read-batch-by-batch", `${batches} batches took ${reads} reads`);
  if (cluster.longestMs > PRODUCER_LIMIT_MS) history.find("producer-stalled", `a batch took ${Math.round(cluster.longestMs)} ms`);

  for (const harm of cluster.takeHarm()) history.find("healthy-broker-harmed", harm);
}

/** The flood of `overload.test.ts`. A packet is lost only once, because four losses in a row would take 3 s whatever the broker does. */
function findSmallProducerStall(seed: number): string | undefined {
  const kind = new SeededRandom(seed).pick(["s3", "peer", "mirror-express"] as const);
  const [cluster, timesMs] = [new LimitedCluster(kind, seed), [] as number[]];
  cluster.limit({ bytesPerSecond: 1_000_000, queueMs: 50, losesOnce: true });
  cluster.flood(0, 6, 60_000);
  cluster.trickle(0, (tookMs) => timesMs.push(tookMs));
  cluster.run(40_000);
  // The first records wait behind the burst that shows the broker its network's rate.
  const longestMs = timesMs.length > 5 ? Math.max(...timesMs.slice(5)) : Number.POSITIVE_INFINITY;
  return longestMs < SMALL_PRODUCER_LIMIT_MS
    ? undefined
    : `with ${kind}, a small producer waits ${Math.round(longestMs)} ms beside a flood`;
}

/** Returns the cluster, and a function that runs one round. */
function setUp(seed: number): readonly [LimitedCluster, () => void] {
  const random = new SeededRandom(seed);
  if (seed % 4 === 3) {
    const cluster = new BacklogCluster(random.pick(BACKLOG_KINDS), seed, random.chance(50) ? ["wal.volume.iops=300"] : []);
    return [cluster, () => runBacklogRound(cluster, random)];
  }
  const cluster = new LimitedCluster(random.pick(KINDS), seed, [`auto.leader.rebalance.enable=${random.chance(50)}`]);
  const latenciesMs = new Map([0, 1, 2].map((partition) => [partition, [] as number[]]));
  for (const [partition, times] of latenciesMs) cluster.trickle(partition, (tookMs) => times.push(tookMs));
  return [cluster, () => runRound(cluster, random, latenciesMs)];
}

export function runOverloadSimulation({ seed, minutes = 2 }: SimOptions) {
  const [cluster, runNext] = setUp(seed);
  const { history, scheduler, faults } = cluster;
  const beganMs = scheduler.nowMs;
  try {
    while (scheduler.nowMs < minutes * 60_000 && history.findings.length === 0) runNext();
    for (const lost of cluster.listLost()) history.find("lost", lost);
    const stall = seed % 4 === 0 ? findSmallProducerStall(seed) : undefined;
    if (stall !== undefined) history.find("producer-stalled", stall);
  } catch (error) {
    history.find("stuck", error instanceof Error ? error.message : String(error));
  }
  const operations = cluster.loads.acknowledged.values().reduce((sum, { size }) => sum + size, 0);
  const counts = {
    faults: OVERLOAD_STRIKES.reduce((sum, strike) => sum + (faults.strikes.counts.get(strike) ?? 0), 0),
    moves: cluster.brokers.moves,
    takeovers: cluster.brokers.takeovers,
  };
  return {
    ...{ virtualMs: scheduler.nowMs, operations, tallies: history.tallies, findings: history.findings },
    ...{ strikes: faults.strikes.counts, crashPoints: faults.crashPoints.counts },
    load: { windowMs: scheduler.nowMs - beganMs, clients: 1, leastOperations: operations, ...counts, relayedBytes: {} },
  };
}
