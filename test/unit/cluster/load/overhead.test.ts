/** What autoscalers and the balancer make of requests without records. */
import { expect, test } from "bun:test";
import { MB, type ModelBroker, ModelCluster, spread } from "../balance/model-cluster.ts";

const OVERHEAD = "weir_broker_overhead_ratio";
const WANTED = "weir_cluster_brokers_wanted";
const CROWD = { busyShare: 0.8, requestsPerSecond: 20_000 };
const CALM = { busyShare: 0, requestsPerSecond: 0 };
const settings = { "broker.capacity": 100 * MB, "scaling.window.ms": 120_000 };

async function start(): Promise<ModelCluster> {
  const cluster = new ModelCluster({ brokers: 3, topics: { a: spread(30, 3) }, settings });
  await cluster.pass(130);
  return cluster;
}

function setAll(cluster: ModelCluster, state: Partial<ModelBroker>): void {
  for (const broker of cluster.brokers.values()) Object.assign(broker, state);
}

/** Gives work to the partitions that broker 1 had at first, and returns the brokers that then receive some. */
async function listReceivers(cluster: ModelCluster): Promise<number[]> {
  cluster.getWork = (_topic, partition) => (partition % 3 === 0 ? 3 * MB : 0);
  await cluster.pass(120);
  return [...new Set(cluster.moved.map(({ to }) => to))].sort();
}

test("idle clients ask for more brokers, and a new broker is filled", async () => {
  const cluster = await start();
  setAll(cluster, CROWD);
  await cluster.pass(80);
  const broker = cluster.get(2);
  expect(await broker.read("weir_cluster_use")).toBeCloseTo(0.8, 2);
  expect(await broker.read("weir_broker_use")).toBeCloseTo(0, 2);
  expect(await broker.read(WANTED)).toBe(5);
  cluster.join(1);
  await cluster.pass(30);
  expect(cluster.owners.a!.filter((owner) => owner === 4).length).toBeGreaterThan(5);
  setAll(cluster, CALM);
  await cluster.pass(20);
  expect(await broker.read(OVERHEAD)).toBe(0);
});

test("a storm of 40 s asks for no broker", async () => {
  const cluster = await start();
  setAll(cluster, CROWD);
  await cluster.pass(40);
  setAll(cluster, CALM);
  await cluster.pass(40);
  expect(await cluster.get(1).read(WANTED)).toBe(1);
});

test.each([
  { cause: "records", batches: 20_000, requestsPerSecond: 2_000, overhead: 0 },
  { cause: "records and other requests", batches: 2_000, requestsPerSecond: 6_000, overhead: 0.6 },
  { cause: "a neighbour", batches: 0, requestsPerSecond: 100, overhead: 0 },
])("a loop that is 80 % busy because of $cause has an overhead of $overhead", async ({ batches, requestsPerSecond, overhead }) => {
  const cluster = new ModelCluster({ brokers: 1, topics: { a: [1] }, getWork: () => batches * 12 * 1024 });
  setAll(cluster, { busyShare: 0.8, requestsPerSecond });
  await cluster.pass(80);
  expect(await cluster.get(1).read(OVERHEAD)).toBe(overhead);
});

test("the overhead of a saturated broker does not count twice", async () => {
  const cluster = await start();
  cluster.getWork = () => 3 * MB;
  await cluster.pass(60);
  setAll(cluster, { ...CROWD, busyShare: 1 });
  await cluster.pass(80);
  expect(await cluster.get(1).read("weir_cluster_use")).toBeCloseTo(1, 1);
});

test("one of three brokers that idle clients saturate is a third of the cluster's use", async () => {
  const cluster = await start();
  Object.assign(cluster.get(3), CROWD, { busyShare: 1 });
  await cluster.pass(80);
  expect(await cluster.get(1).read("weir_cluster_use")).toBeCloseTo(1 / 3, 2);
});

test("a broker that is busy with idle clients neither gives partitions away nor receives any", async () => {
  const cluster = await start();
  Object.assign(cluster.get(3), CROWD);
  await cluster.pass(150);
  expect(cluster.moved).toEqual([]);
  expect(await listReceivers(cluster)).toEqual([2]);
});

test.each([
  ["as busy", 0.75],
  ["of unknown overhead", Number.NaN],
])("a busy broker receives partitions if the others are %s", async (_title, busyShare) => {
  const cluster = await start();
  setAll(cluster, { ...CROWD, busyShare });
  Object.assign(cluster.get(3), CROWD);
  await cluster.pass(80);
  expect(await listReceivers(cluster)).toEqual([2, 3]);
});
