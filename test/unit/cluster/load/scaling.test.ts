/** The stats for autoscalers, as every broker exports them. */
import { expect, test } from "bun:test";
import { MB, ModelCluster, spread } from "../balance/model-cluster.ts";

const WANTED = "weir_cluster_brokers_wanted";
const settings = { "broker.capacity": 100 * MB, "scaling.window.ms": 120_000 };

async function start(workOfEach: number): Promise<ModelCluster> {
  const cluster = new ModelCluster({ brokers: 0, topics: { a: spread(30, 3) }, getWork: () => workOfEach, settings });
  for (const rack of ["x", "x", "y"]) cluster.join(1, { rack });
  await cluster.pass(200);
  return cluster;
}

test("they follow the work, whatever the processor shows, for the cluster and for each zone", async () => {
  const cluster = await start(8.99 * MB);
  for (const broker of cluster.brokers.values()) {
    expect(await broker.read("weir_cluster_use")).toBeCloseTo(0.9, 2);
    expect(await broker.read(WANTED)).toBe(5);
    expect(await broker.read('weir_zone_use{zone="y"}')).toBeCloseTo(0.9, 2);
    expect(await broker.read('weir_zone_brokers_wanted{zone="y"}')).toBe(2);
  }
});

test("the wanted machines follow from the usual number of brokers on one, which a half-started machine does not lower", async () => {
  const cluster = new ModelCluster({ brokers: 0, topics: { a: spread(35, 7) }, getWork: () => 16.9 * MB, settings });
  for (const machineId of ["a", "a", "a", "b", "b", "b"]) cluster.join(1, { rack: "x", machineId });
  cluster.join(1, { rack: "y", machineId: "c" });
  await cluster.pass(200);
  const names = [WANTED, "weir_cluster_machines_wanted", 'weir_zone_machines_wanted{zone="x"}', 'weir_zone_machines_wanted{zone="y"}'];
  const [brokers, machines, inX, inY] = await Promise.all(names.map((name) => cluster.get(2).read(name)));
  expect({ brokers, machines, inX, inY }).toEqual({ brokers: 10, machines: 4, inX: 3, inY: 2 });
});

test("the wanted number rises at once, falls after the window, and is at least 1", async () => {
  const cluster = await start(0);
  expect(await cluster.get(2).read(WANTED)).toBe(1);
  cluster.getWork = () => 7 * MB;
  await cluster.pass(30);
  expect(await cluster.get(2).read(WANTED)).toBe(4);
  cluster.getWork = () => 0;
  await cluster.pass(110);
  expect(await cluster.get(2).read(WANTED)).toBe(4);
  await cluster.pass(40);
  expect(await cluster.get(2).read(WANTED)).toBe(1);
});

test("a marked broker's capacity does not count", async () => {
  const cluster = await start(3.99 * MB);
  cluster.mark(3, "notice");
  await cluster.pass(5);
  expect(await cluster.get(1).read("weir_cluster_use")).toBeCloseTo(0.6, 2);
});

test("a hot partition asks for one broker, however hot it is", async () => {
  const cluster = await start(0);
  cluster.getWork = (_topic, partition) => (partition === 0 ? 500 * MB : 0);
  await cluster.pass(60);
  expect(await cluster.get(1).read(WANTED)).toBe(2);
});

test("they are absent while reports are missing, and never 0", async () => {
  const cluster = await start(5 * MB);
  cluster.get(3).isSilent = true;
  await cluster.pass(12);
  for (const broker of cluster.brokers.values())
    expect([await broker.read("weir_cluster_use"), await broker.read(WANTED)]).toEqual([undefined, undefined]);
  cluster.get(3).isSilent = false;
  await cluster.pass(6);
  expect(await cluster.get(3).read(WANTED)).toBe(3);
});

test("the next planner continues the window of the last one", async () => {
  const cluster = await start(9 * MB);
  cluster.getWork = () => 0;
  await cluster.pass(60);
  cluster.mark(1, "leaving");
  await cluster.pass(10);
  expect([await cluster.get(2).read("weir_balance_planner"), await cluster.get(3).read(WANTED)]).toEqual([1, 5]);
  await cluster.pass(100);
  expect(await cluster.get(3).read(WANTED)).toBe(1);
});

test("the use of those that stay counts a broker that has only just joined", async () => {
  const cluster = await start(3.99 * MB);
  for (const nodeId of [2, 3]) cluster.mark(nodeId, "leaving");
  expect(cluster.get(2).balance?.load.getUseOfStaying()).toBeCloseTo(1.2, 2);
  cluster.join(1);
  expect(cluster.get(2).balance?.load.getUseOfStaying()).toBeCloseTo(0.6, 2);
});

async function relayFor(cluster: ModelCluster, seconds: number, bytes: number, requests: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    cluster.get(3).balance!.meter.countRelayed(bytes, requests);
    await cluster.pass(1);
  }
}

test("relayed load counts for autoscalers, and the balancer and placement do not see it", async () => {
  const cluster = await start(0.99 * MB);
  await relayFor(cluster, 90, 60 * MB - 1000 * 12 * 1024, 1000);
  const planner = cluster.get(1);
  expect(await planner.read('weir_zone_use{zone="y"}')).toBeCloseTo(0.7, 2);
  expect(await planner.read('weir_zone_brokers_wanted{zone="y"}')).toBe(2);
  expect(await planner.read("weir_cluster_use")).toBeCloseTo(0.3, 2);
  expect((await cluster.get(3).read("weir_broker_relayed_work_bytes_per_second"))! / MB).toBeCloseTo(60, 0);
  expect(cluster.moved).toEqual([]);
  expect(await cluster.listRules()).toEqual(["even"]);
  expect(planner.balance!.load.getUseOfStaying()).toBeCloseTo(0.1, 2);
  await cluster.pass(90);
  expect(await planner.read('weir_zone_use{zone="y"}')).toBeCloseTo(0.1, 2);
});

test("the capacity of a saturated relay includes what it has relayed", async () => {
  const cluster = await start(0.99 * MB);
  await relayFor(cluster, 60, 85 * MB, 0);
  cluster.get(3).busyShare = 1;
  await relayFor(cluster, 30, 85 * MB, 0);
  expect(await cluster.get(3).read("weir_broker_saturated")).toBe(1);
  expect((await cluster.get(3).read("weir_broker_capacity_bytes_per_second"))! / MB).toBeCloseTo(95, 0);
});
