// Slow: `npm test` leaves this file to CI.
/** Faults of the cluster's bucket that hit all brokers alike. All times are virtual. */

import { expect, test } from "bun:test";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { fetchAll, initProducerId, readMetadata } from "../../support/raw-client.ts";
import type { HostSpec } from "../world/sim-hosts.ts";
import { isPut, type StoreRequest } from "../world/store-rules.ts";
import { listEvents, TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";
import { SteadyProducer } from "./steady-clients.ts";

const TIMEOUT_MS = 300_000;
const VERDICTS = ["broker.cannot-write", "broker.cannot-read", "takeover.started"];

function start(seed = 1): ScriptedHosts {
  const hosts = [0, 1, 2].map((index): HostSpec => ({ kind: "peer", zone: `zone-${index}` }));
  const cluster = new ScriptedHosts({
    hosts,
    seed,
    sizes: { uploadIntervalMs: 3_000, snapshotEverySlots: 100, diskBytes: 4 * 1024 * 1024 },
  });
  cluster.faults.storeLatencyMs = 20;
  cluster.createTopic(1, TOPIC, 3);
  return cluster;
}

test(
  "in an outage of five minutes all brokers stay ready, name the cause, and serve a new client",
  () => {
    const cluster = start();
    const producer = new SteadyProducer(cluster, TOPIC);
    const ids = [cluster.ask(1, initProducerId).producerId];
    cluster.run(10_000);
    cluster.addStoreRule(() => ({ kind: "refuse" }));
    const brokers = cluster.hosts.map(({ current }) => current!.broker!);
    for (let second = 0; second < 300; second++) {
      cluster.run(1_000);
      expect(brokers.flatMap((broker) => broker.getReadinessProblems())).toEqual([]);
    }
    for (const broker of brokers) expect(broker.getImpairments().map(toText).join()).toMatch(/object store.*503/);
    for (const broker of brokers) expect(broker.getImpairments()[0]?.cause).toBe("store");
    for (const nodeId of [1, 2, 3]) {
      expect(cluster.ask(nodeId, (connection) => readMetadata(connection, [TOPIC])).brokers).toHaveLength(3);
      ids.push(cluster.ask(nodeId, initProducerId).producerId);
    }
    expect([new Set(ids).size, producer.listUnserved()]).toEqual([4, []]);
    producer.isPaused = true;
    cluster.run(1_000);
    expect(cluster.fetch(TOPIC)).toEqual([0, 1, 2].map((partition) => producer.acknowledged.get(partition)!));
  },
  TIMEOUT_MS,
);

test(
  "a broker whose WAL has filled in an outage stays ready, and serves consumers",
  () => {
    const cluster = start();
    const partition = cluster.listOwners(TOPIC).indexOf(1);
    const broker = cluster.hosts[0]!.current!.broker!;
    cluster.addStoreRule(() => ({ kind: "refuse" }));
    const producer = new SteadyProducer(cluster, TOPIC, { partitions: [partition], everyMs: 100, valueBytes: 40_000 });
    cluster.run(15_000);
    cluster.runUntil("its WAL is full", () => broker.getImpairments().map(toText).join().includes("storage is wal-full"));
    expect(broker.getImpairments()[0]?.cause).toBe("store");
    expect(broker.getReadinessProblems()).toEqual([]);
    const fetched = cluster.ask(1, (connection) => fetchAll(connection, TOPIC, partition));
    expect(fetched.map(({ value }) => `${value}`)).toEqual(producer.acknowledged.get(partition)!);
  },
  TIMEOUT_MS,
);

const REQUESTS = {
  PUTs: isPut,
  GETs: ({ operation }: StoreRequest): boolean => operation.startsWith("get"),
};

/** Only one broker has clients. Idle brokers notice no fault by themselves, and so they vouch for the bucket most easily. */
function listVerdicts(requests: keyof typeof REQUESTS, share: number, seed: number, forMs: number): readonly string[] {
  const cluster = start(seed);
  const partition = cluster.listOwners(TOPIC).indexOf(1);
  cluster.produce(TOPIC, "a");
  expect(cluster.reassign(1, TOPIC, partition, 2)).toBe(0);
  const { random } = cluster.brokers.makeProcess("bucket", "client");
  cluster.addStoreRule((request) => (REQUESTS[requests](request) && random.nextFloat() < share ? { kind: "refuse" } : undefined));
  new SteadyProducer(cluster, TOPIC, { partitions: [partition] });
  cluster.run(forMs);
  return VERDICTS.flatMap((name) => listEvents(cluster, name).map(({ message }) => `${name}: ${message}`));
}

test.each([
  ["PUTs", 0.8, 4],
  ["PUTs", 0.9, 3],
  ["GETs", 0.9, 1],
] as const)(
  "if %s of all brokers are rejected with the chance %d, none is marked or taken over",
  (requests, share, seed) => expect(listVerdicts(requests, share, seed, 120_000)).toEqual([]),
  TIMEOUT_MS,
);
