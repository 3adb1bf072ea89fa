// Slow: `npm test` leaves this file to CI.
/** Troubles that pass within a minute lead to no verdict, and leave nothing behind. All times are virtual. */

import { expect, test } from "bun:test";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import type { SimHost, WalKindName } from "../world/sim-hosts.ts";
import { isPut, type StoreRequest } from "../world/store-rules.ts";
import { BusyProducer } from "./busy-producer.ts";
import { TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts, type ScriptedHostsOptions } from "./scripted-hosts.ts";
import { SteadyProducer } from "./steady-clients.ts";

const TIMEOUT_MS = 120_000;
const VERDICTS = ["takeover.started", "broker.marked", "broker.yields", "broker.lease-lost", "broker.saturated"];
const NO_VERDICT = { verdicts: [], unready: [], warnings: [], findings: [] };
const MEBIBYTE = 1024 ** 2;
/** The WAL does not fill while uploads are slow. */
const ROOMY = {
  sizes: { ringBytes: 48 * MEBIBYTE, diskBytes: 48 * MEBIBYTE, uploadSizeBytes: 8 * MEBIBYTE },
  settings: ["ring.capacity.bytes=48MiB"],
};

interface Slowness {
  readonly leastMs: number;
  readonly mostMs: number;
  readonly refusedShare?: number;
  readonly isHit?: (request: StoreRequest) => boolean;
}

function start(kind: WalKindName, zones = "abc", more: Partial<ScriptedHostsOptions> = {}): ScriptedHosts {
  const cluster = new ScriptedHosts({
    hosts: [...zones].map((zone) => ({ kind, zone })),
    sizes: { uploadIntervalMs: 3_000 },
    seed: 1,
    ...more,
  });
  cluster.faults.storeLatencyMs = 20;
  cluster.createTopic(1, TOPIC, zones.length);
  return cluster;
}

/** Returns the function that ends it. */
function slowBuckets(cluster: ScriptedHosts, { leastMs, mostMs, refusedShare = 0, isHit = () => true }: Slowness): () => void {
  return cluster.addStoreRule((request) => {
    const { random } = request.process;
    if (!isHit(request)) return undefined;
    if (random.nextFloat() < refusedShare) return { kind: "refuse" };
    const { promise: until, resolve } = Promise.withResolvers<void>();
    cluster.scheduler.post(undefined, leastMs + random.nextFloat() * (mostMs - leastMs), "test.slow", () => resolve());
    return { kind: random.nextFloat() < 0.5 ? "hold-request" : "hold-reply", until };
  });
}

function pauseRepeatedly(cluster: ScriptedHosts, host: SimHost, forMs: number): void {
  for (const endMs = cluster.scheduler.nowMs + forMs; cluster.scheduler.nowMs < endMs && host.current !== undefined; cluster.run(130)) {
    cluster.brokers.freeze(host);
    cluster.run(1_100);
    cluster.brokers.thaw(host);
  }
}

function describeVerdicts({ events, hosts, history }: ScriptedHosts) {
  return {
    verdicts: events.filter(({ event }) => VERDICTS.includes(event)).map(({ message }) => message),
    unready: hosts.flatMap(
      ({ current }) => current?.broker?.getReadinessProblems().concat(current.broker.getImpairments()).map(toText) ?? ["it has ended"],
    ),
    warnings: hosts.flatMap(({ current }) => current?.broker?.getWarnings().map(toText) ?? []).filter((text) => !text.includes("clock")),
    findings: history.findings,
  };
}

const SLOWNESSES = {
  "every request takes 3 s": { leastMs: 3_000, mostMs: 3_000 },
  "every request takes 0.3 to 3 s": { leastMs: 300, mostMs: 3_000 },
  "every PUT takes 3 s": { leastMs: 3_000, mostMs: 3_000, isHit: isPut },
  "PUTs take 0.3 to 3 s, or meet 503": { leastMs: 300, mostMs: 3_000, refusedShare: 0.2, isHit: isPut },
} satisfies Record<string, Slowness>;

test.each([
  ["s3", "every request takes 3 s", "nobody"],
  ["express", "every request takes 3 s", "a broker"],
  ["s3", "every request takes 0.3 to 3 s", "nobody"],
  ["s3", "every PUT takes 3 s", "a broker"],
  ["express", "PUTs take 0.3 to 3 s, or meet 503", "nobody"],
] as const)(
  "with %s, a minute in which %s and %s is paused again and again leaves nothing behind",
  (kind, name, paused) => {
    const cluster = start(kind);
    const producer = new SteadyProducer(cluster, TOPIC, { partitions: [0, 1] });
    cluster.run(3_000);
    const end = slowBuckets(cluster, SLOWNESSES[name]);
    if (paused === "nobody") cluster.run(60_000);
    else pauseRepeatedly(cluster, cluster.hosts[1]!, 60_000);
    end();
    cluster.run(5_000);
    const [{ warnings }, unserved] = [describeVerdicts(cluster), producer.listUnserved()];
    cluster.run(15_000);
    expect({ ...describeVerdicts(cluster), warnings, unserved }).toEqual({ ...NO_VERDICT, unserved: [] });
  },
  TIMEOUT_MS,
);

test("a WAL returns to its only holder within 2 s after a pause of that holder", () => {
  const cluster = start("peer", "ab");
  const [owner, holder] = cluster.hosts;
  new SteadyProducer(cluster, TOPIC, { everyMs: 50 });
  cluster.brokers.freeze(holder!);
  cluster.runUntil("the bucket stands in", () => cluster.brokers.tryFindHolder(owner!) === undefined, 2_000);
  cluster.brokers.thaw(holder!);
  cluster.runUntil("the holder has the replica again", () => cluster.brokers.tryFindHolder(owner!) === holder, 2_000);
});

test(
  "a producer of an express: WAL keeps its rate while the cluster's bucket takes 3 s",
  () => {
    const cluster = start("express", "abc", ROOMY);
    const producer = new BusyProducer(cluster, TOPIC, cluster.hosts[1]!);
    const countInOneSecond = (): number => {
      const before = producer.acknowledged.length;
      cluster.run(1_000);
      return producer.acknowledged.length - before;
    };
    const usual = countInOneSecond();
    slowBuckets(cluster, { leastMs: 3_000, mostMs: 3_000, isHit: ({ isClusterBucket }) => isClusterBucket });
    cluster.run(2_500);
    expect(countInOneSecond()).toBeGreaterThan(0.9 * usual);
  },
  TIMEOUT_MS,
);
