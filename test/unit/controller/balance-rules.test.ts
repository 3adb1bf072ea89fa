/** What the metadata log decides about marks, pins and placement by use, with real controllers on one store. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import type { MoveCause } from "../../../src/controller/changes.ts";
import { listMarks, type Mark } from "../../../src/metadata/balance/marks.ts";
import { PINS } from "../../../src/metadata/balance/pins.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { createTopic, DEADLINE_MS, drive, openCluster, startBroker } from "./cluster-harness.ts";

const MB = 1_000_000;
const RACKS: Readonly<Record<number, string>> = { 1: "a", 2: "b", 3: "b" };

/** Broker 1 has all partitions of one topic. Two more have joined. */
class Cluster {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  readonly brokers = new Map<number, BrokerMetadata>();
  topicId = "";
  #seed = 0;

  static async create(partitions: number): Promise<Cluster> {
    const cluster = new Cluster();
    await cluster.start(1);
    cluster.topicId = await cluster.run(createTopic(cluster.get(1), "t", partitions));
    for (const nodeId of [2, 3]) await cluster.start(nodeId);
    return cluster;
  }

  run<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work);
  }

  get(nodeId: number): BrokerMetadata {
    return this.brokers.get(nodeId)!;
  }

  async start(nodeId: number): Promise<void> {
    const { store, clock } = this;
    this.brokers.set(
      nodeId,
      await this.run(startBroker({ store, clock, nodeId, seed: ++this.#seed, snapshotEverySlots: 2, rack: RACKS[nodeId] })),
    );
  }

  /** From the snapshots and the log. */
  async readImage() {
    return (await this.run(openCluster({ store: this.store, clock: this.clock, nodeId: 99, seed: ++this.#seed }))).image;
  }

  mark(nodeId: number, mark: Mark): Promise<string | undefined> {
    return this.run(this.get(1).mark({ nodeId, brokerEpoch: this.get(nodeId).brokerEpoch }, mark, DEADLINE_MS));
  }

  /** Answers the owners afterwards. */
  async handOver(partitions: readonly number[], toNodeId?: number, cause?: MoveCause, works: readonly number[] = []): Promise<number[]> {
    const { topicId } = this;
    const before = await this.readImage();
    const handed = partitions.map((partition, at) => ({
      topicId,
      partition,
      leaderEpoch: before.getPartition(topicId, partition)!.leaderEpoch,
      endOffset: 0,
      work: works[at],
    }));
    await this.run(this.get(before.getPartition(topicId, partitions[0]!)!.ownerNodeId).handOver(handed, toNodeId, cause));
    const after = await this.readImage();
    return partitions.map((partition) => after.getPartition(topicId, partition)!.ownerNodeId);
  }

  /** It becomes the topic of `handOver`. Answers the owners. */
  async createInZone(zone: string, partitionCount: number, owners?: readonly number[]): Promise<number[]> {
    const name = `zoned-${++this.#seed}`;
    const chosen = owners && { owners, assignments: owners.map((owner) => [owner]) };
    const topic = { name, partitionCount, replicationFactor: 1, configs: new Map([["weir.zone", zone]]), ...chosen };
    await this.run(this.get(1).createTopics([topic], DEADLINE_MS));
    this.topicId = this.get(1).image.getTopic(name)!.topicId;
    return this.listOwners();
  }

  async listOwners(): Promise<number[]> {
    const topic = [...(await this.readImage()).topics()].find(({ topicId }) => topicId === this.topicId)!;
    return topic.partitions.map(({ ownerNodeId }) => ownerNodeId);
  }

  async listOwnersOfNewTopic(): Promise<number[]> {
    const topicId = await this.run(createTopic(this.get(1), `new-${++this.#seed}`, 4));
    return [0, 1, 2, 3].map((partition) => this.get(1).image.getPartition(topicId, partition)!.ownerNodeId).sort();
  }
}

const BALANCER = { kind: "balancer", nowMs: 1_000 } as const;

test("a leaving broker receives nothing, whoever asks", async () => {
  const cluster = await Cluster.create(4);
  await cluster.mark(2, "leaving");
  expect(await cluster.handOver([0], 2)).toEqual([1]);
  expect(await cluster.handOver([0, 1])).toEqual([3, 3]);
  expect(await cluster.listOwnersOfNewTopic()).toEqual([1, 1, 3, 3]);
  await cluster.mark(3, "leaving");
  expect(await cluster.handOver([2])).toEqual([1]);
});

test("an avoided broker receives from an operator, and what nobody else can take, but nothing from the balancer", async () => {
  const cluster = await Cluster.create(6);
  await cluster.mark(2, "operator");
  expect(await cluster.handOver([0], 2, BALANCER)).toEqual([1]);
  expect(await cluster.handOver([0, 1])).toEqual([3, 3]);
  expect(await cluster.listOwnersOfNewTopic()).toEqual([1, 1, 3, 3]);
  expect(await cluster.handOver([2], 2, { kind: "operator", pinUntilMs: 5_000 })).toEqual([2]);
  await cluster.mark(3, "leaving");
  expect(await cluster.handOver([3])).toEqual([2]);
});

test("a mark ends with its registration, and a late one is refused", async () => {
  const cluster = await Cluster.create(1);
  const former = { nodeId: 2, brokerEpoch: cluster.get(2).brokerEpoch };
  await cluster.mark(2, "slow");
  expect(listMarks(await cluster.readImage(), former)).toEqual(["slow"]);
  const again = await cluster.run(openCluster({ store: cluster.store, clock: cluster.clock, nodeId: 2, seed: 77 }));
  await cluster.run(again.register({ walId: "wal-2", rack: undefined, listeners: [] }));
  expect(await cluster.run(cluster.get(1).mark(former, "slow", DEADLINE_MS))).toContain("has stopped or restarted");
  expect([...(await cluster.readImage()).configuredResources(OwnResourceType.BROKER_MARK)]).toEqual([]);
});

test("the slot of a manual move pins the partition against the balancer until its time, and not against a drain", async () => {
  const cluster = await Cluster.create(2);
  expect(await cluster.handOver([0, 1], 2, { kind: "operator", pinUntilMs: 5_000 })).toEqual([2, 2]);
  expect(await cluster.handOver([0], 1, BALANCER)).toEqual([2]);
  expect(await cluster.handOver([0], 1, { kind: "balancer", nowMs: 5_000 })).toEqual([1]);
  expect(await cluster.handOver([1])).toEqual([3]);
  expect([...(await cluster.readImage()).configuredResources(OwnResourceType.PIN)]).toEqual([]);
});

test("an owner pins only its own partitions, and pins go with their topic", async () => {
  const cluster = await Cluster.create(2);
  const { topicId } = cluster;
  await cluster.handOver([1], 2);
  await cluster.run(
    cluster.get(1).pin(
      [0, 1].map((partition) => ({ topicId, partition })),
      5_000,
      DEADLINE_MS,
    ),
  );
  const image = await cluster.readImage();
  expect([0, 1].map((partition) => PINS.get(image, [topicId, partition]))).toEqual([5_000, undefined]);
  await cluster.run(cluster.get(1).deleteTopics([topicId], DEADLINE_MS));
  expect([...(await cluster.readImage()).configuredResources(OwnResourceType.PIN)]).toEqual([]);
});

test("the balancer's move of a topic with weir.balance=false is refused", async () => {
  const cluster = await Cluster.create(1);
  const sets = [{ name: "weir.balance", expected: undefined, value: "false" }];
  await cluster.run(cluster.get(1).alterConfigs([{ resource: { kind: "topic", topicId: cluster.topicId }, sets }], DEADLINE_MS));
  expect(await cluster.handOver([0], 2, BALANCER)).toEqual([1]);
});

test.each([
  ["to an equal use", [60, 40, 0], [10, 10, 10, 10, 10, 10], [1, 5]],
  ["by the work of each partition", [60, 0, 0], [30, 6, 6, 6, 6, 6], [1, 5]],
  ["past a broker that is above the rest", [60, 90, 0], [10, 10, 10, 10, 10, 10], [0, 6]],
  ["by number if the giver has little work", [0.06, 90, 0], [0.01, 0.01, 0.01, 0.01, 0.01, 0.01], [3, 3]],
])("a drain places partitions %s", async (_how, loads, works, counts) => {
  const cluster = await Cluster.create(6);
  cluster.get(1).placeBy(() => new Map(loads.map((work, index) => [index + 1, { work: work * MB, capacity: 100 * MB }])));
  const owners = await cluster.handOver(
    [0, 1, 2, 3, 4, 5],
    undefined,
    undefined,
    works.map((work) => work * MB),
  );
  expect([2, 3].map((nodeId) => owners.filter((owner) => owner === nodeId).length)).toEqual(counts);
});

test("new partitions of a topic with weir.zone go round that zone, and round all brokers while it has none", async () => {
  const cluster = await Cluster.create(1);
  expect(await cluster.createInZone("b", 4)).toEqual([2, 3, 2, 3]);
  await cluster.run(cluster.get(1).createPartitions([{ topicId: cluster.topicId, totalCount: 8 }], DEADLINE_MS));
  expect(await cluster.listOwners()).toEqual([2, 3, 2, 3, 2, 3, 2, 3]);
  expect((await cluster.createInZone("nowhere", 3)).sort()).toEqual([1, 2, 3]);
  expect(await cluster.createInZone("b", 2, [1, 3])).toEqual([1, 3]);
});

test.each([
  ["slow", 3],
  ["operator", 1],
  ["leaving", 1],
] as const)("if the zone's other broker is marked %s, a drain gives the topic to broker %d", async (mark, owner) => {
  const cluster = await Cluster.create(1);
  await cluster.createInZone("b", 4);
  await cluster.mark(3, mark);
  expect(await cluster.handOver([0, 2])).toEqual([owner, owner]);
});

test("a drain keeps the topic in its zone although other zones have more room", async () => {
  const cluster = await Cluster.create(1);
  await cluster.createInZone("b", 4);
  const loads = new Map([0, 20, 90].map((work, index) => [index + 1, { work: work * MB, capacity: 100 * MB }]));
  for (const broker of cluster.brokers.values()) broker.placeBy(() => loads);
  expect(await cluster.handOver([0, 2], undefined, undefined, [10 * MB, 10 * MB])).toEqual([3, 3]);
});

test("the balancer's move out of the zone is refused, and an operator's is not", async () => {
  const cluster = await Cluster.create(1);
  await cluster.createInZone("b", 4);
  expect(await cluster.handOver([0], 1, BALANCER)).toEqual([2]);
  expect(await cluster.handOver([0], 3, BALANCER)).toEqual([3]);
  expect(await cluster.handOver([0], 1, { kind: "operator", pinUntilMs: 5_000 })).toEqual([1]);
  for (const nodeId of [2, 3]) await cluster.mark(nodeId, "operator");
  expect(await cluster.handOver([1], 1, BALANCER)).toEqual([1]);
});

test("the balancer may return a partition to its assigned broker outside the zone", async () => {
  const cluster = await Cluster.create(1);
  await cluster.createInZone("b", 1, [1]);
  expect(await cluster.handOver([0])).toEqual([2]);
  expect(await cluster.handOver([0], 1, BALANCER)).toEqual([1]);
});
