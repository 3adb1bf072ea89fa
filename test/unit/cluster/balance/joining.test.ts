/** Brokers that join an idle cluster. */
import { expect, test } from "bun:test";
import { assignmentRecords } from "../../../../src/metadata/replica-assignments.ts";
import { ModelCluster, type ModelOptions, spread } from "./model-cluster.ts";

const start = async (brokers: number, topics: ModelOptions["topics"], more: Partial<ModelOptions> = {}): Promise<ModelCluster> => {
  const cluster = new ModelCluster({ brokers, topics, ...more });
  await cluster.pass(10);
  return cluster;
};

test("a newcomer gets its share of every topic when the cluster has been steady for 5 s", async () => {
  const cluster = await start(2, { a: spread(6, 2), b: spread(6, 2), c: spread(6, 2) });
  cluster.join(1);
  await cluster.pass(4);
  expect(cluster.moved).toEqual([]);
  await cluster.pass(2);
  for (const topic of ["a", "b", "c"]) expect(cluster.listCounts(topic)).toEqual([2, 2, 2]);
  await cluster.pass(120);
  expect(cluster.moved).toHaveLength(6);
  expect(cluster.get(3).logger.names()).toEqual(["balance.wanted", "balance.taken"]);
  expect(await cluster.get(3).read("weir_balance_partitions_total")).toBe(6);
  expect(await cluster.get(1).read('weir_balance_moves_total{reason="join"}')).toBe(3);
});

test("it waits while brokers come and go", async () => {
  const cluster = await start(1, { a: spread(6, 1) });
  cluster.join(1);
  for (const nodeId of [3, 4, 5]) {
    await cluster.pass(4);
    cluster.join(1);
    await cluster.pass(4);
    cluster.leave(nodeId);
  }
  expect(cluster.moved).toEqual([]);
  await cluster.pass(6);
  expect(cluster.listCounts()).toEqual([3, 3]);
});

test("nothing moves for little", async () => {
  for (const owners of [[1], [1, 1, 2], [...spread(96, 2), 1, 1, 1, 1]]) expect((await start(2, { a: owners })).moved).toEqual([]);
});

test("a large share comes in batches of 500", async () => {
  const cluster = await start(1, { a: spread(2400, 1) });
  cluster.join(1);
  await cluster.pass(20);
  expect([...Map.groupBy(cluster.moved, ({ atMs }) => atMs).values()].map((batch) => batch.length)).toEqual([500, 500, 200]);
});

test("partitions of coordinators are spread by number, 8 with records in a round, in a batch of their own", async () => {
  const cluster = await start(1, { a: spread(4, 1), __consumer_offsets: spread(50, 1) }, { committedEndOffset: 1 });
  cluster.join(1);
  await cluster.pass(25);
  const batches = [...Map.groupBy(cluster.moved, ({ atMs }) => atMs).values()];
  expect(batches.map((batch) => `${batch.length} ${[...new Set(batch.map(({ topicId }) => topicId))]}`)).toEqual([
    "2 a",
    ...Array(3).fill("8 __consumer_offsets"),
    "1 __consumer_offsets",
  ]);
  expect(cluster.listCounts("__consumer_offsets")).toEqual([25, 25]);
});

test("empty partitions of coordinators move in one round", async () => {
  const cluster = await start(1, { __consumer_offsets: spread(50, 1) });
  cluster.join(1);
  await cluster.pass(6);
  expect(cluster.listCounts()).toEqual([25, 25]);
});

test("assigned partitions stay with their first broker, and return to it", async () => {
  const cluster = await start(1, { a: spread(4, 1), b: spread(4, 1) });
  cluster.note(...assignmentRecords("a", 0, [[2, 1], [2], [1, 2], [2, 1]]), ...assignmentRecords("b", 0, [[1], [1], [1], [1]]));
  cluster.join(1);
  await cluster.pass(20);
  expect(cluster.owners).toEqual({ a: [2, 2, 1, 2], b: [1, 1, 1, 1] });
});

test("a newcomer that an operator has moved a partition away from is not filled", async () => {
  const cluster = await start(1, { a: spread(6, 1) });
  cluster.owners.a![0] = 2;
  cluster.get(1).owned.delete("a:0");
  cluster.join(1);
  await cluster.get(2).moves.start({ topicId: "a", partition: 0, toNodeId: 1 });
  await cluster.pass(120);
  expect(cluster.listCounts()).toEqual([6, 0]);
});

test("a broker with auto.leader.rebalance.enable=false takes nothing, and gives to a newcomer with true", async () => {
  const cluster = await start(1, { a: spread(6, 1) }, { settings: { "auto.leader.rebalance.enable": false } });
  cluster.join(1);
  await cluster.pass(60);
  expect(cluster.moved).toEqual([]);
  expect(await cluster.listRules()).toEqual(["off"]);
  cluster.join(1, { settings: { "auto.leader.rebalance.enable": true } });
  await cluster.pass(10);
  expect(cluster.listCounts()).toEqual([3, 0, 3]);
});

test("a silent broker with the most partitions does not keep the newcomer from taking some of the others", async () => {
  const cluster = await start(2, { a: [1, 1, 1, 1, 2, 2, 2, 2, 2] });
  cluster.get(2).isSilent = true;
  await cluster.pass(10);
  cluster.join(1);
  await cluster.pass(20);
  expect(cluster.listCounts()).toEqual([2, 5, 2]);
  cluster.get(2).isSilent = false;
  await cluster.pass(20);
  expect(cluster.listCounts()).toEqual([2, 4, 3]);
  expect(cluster.get(3).logger.names()).toContain("balance.taken");
});

test("a newcomer receives nothing while it has a doubt, and the balancer names it", async () => {
  const cluster = new ModelCluster({ brokers: 2, topics: { a: spread(12, 2) } });
  await cluster.pass(10);
  cluster.join(1);
  cluster.get(3).doubt = "its clients are late";
  await cluster.pass(30);
  expect(cluster.moved).toEqual([]);
  expect((await cluster.explain()).holds?.map(({ message }) => message)).toContain("broker 3 receives no partitions: its clients are late");
  cluster.get(3).doubt = undefined;
  await cluster.pass(10);
  expect(cluster.listCounts()).toEqual([4, 4, 4]);
});
