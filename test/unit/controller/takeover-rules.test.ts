/** What the metadata log decides about remote sides, suspicions and takeovers, with real controllers on one store. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import type { TakeoverClaim } from "../../../src/controller/changes.ts";
import type { RegisterOptions } from "../../../src/controller/open-cluster-metadata.ts";
import { statusOf } from "../../../src/metadata/broker-status.ts";
import { getAttemptTimeoutMs } from "../../../src/metadata/takeovers/remote-wals.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { commitRange, createTopic, drive, LISTENERS, objectCommit, openCluster } from "./cluster-harness.ts";

const FIRST_SIDE = { number: 1, place: { kind: "bucket", store: "s3://express/x" } } as const;
const onPeer = (number: number, nodeId: number) => ({ number, place: { kind: "peer", nodeId } }) as const;
const CHANGED = { code: "registration-changed" };

class Cluster {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  #seed = 0;

  run<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work);
  }

  open(nodeId = 99) {
    const { store, clock } = this;
    return this.run(openCluster({ store, clock, nodeId, seed: ++this.#seed, snapshotEverySlots: 2 }));
  }

  async register(nodeId: number, options: Partial<RegisterOptions> = {}): Promise<BrokerMetadata> {
    return this.run((await this.open(nodeId)).register({ walId: `wal-${nodeId}`, rack: undefined, listeners: LISTENERS, ...options }));
  }

  async start(nodeId: number, options: Partial<RegisterOptions> = {}): Promise<BrokerMetadata> {
    const broker = await this.register(nodeId, { side: FIRST_SIDE, ...options });
    await this.run(broker.recordWalOpened(1, 0));
    return broker;
  }

  takeOver(expectedEpoch: number, claim: Partial<TakeoverClaim> = {}): Promise<BrokerMetadata> {
    const takeover = { source: { kind: "side", number: 1 }, suspicionSlot: undefined, recoveringBroker: undefined, ...claim } as const;
    return this.register(1, { listeners: [], expectedEpoch, takeover });
  }

  async readImage() {
    return (await this.open()).image;
  }
}

test("a takeover that names a side which is no longer listed fences nobody", async () => {
  const cluster = new Cluster();
  const [owner] = [await cluster.start(1), await cluster.start(2)];
  expect(await cluster.run(owner.setSide(onPeer(2, 2)))).toBeUndefined();
  await expect(cluster.takeOver(owner.brokerEpoch)).rejects.toMatchObject(CHANGED);
  await cluster.takeOver(owner.brokerEpoch, { source: { kind: "side", number: 2 } });
  await expect(cluster.run(owner.setSide(onPeer(3, 2)))).rejects.toMatchObject({ code: "broker-fenced" });
  expect((await cluster.readImage()).getRemoteWal("wal-1")).toMatchObject({ side: onPeer(2, 2), stores: ["s3://express/x"] });
});

test("side numbers rise, and a holder is another broker that runs", async () => {
  const cluster = new Cluster();
  const [owner, holder] = [await cluster.start(1), await cluster.start(2)];
  expect(await cluster.run(owner.setSide(onPeer(1, 2)))).toContain("after 1");
  for (const nodeId of [1, 7]) expect(await cluster.run(owner.setSide(onPeer(2, nodeId)))).toContain("cannot store a WAL replica");
  expect(await cluster.run(owner.setSide(onPeer(2, 2)))).toBeUndefined();
  expect(await cluster.run(holder.leave("drained"))).toContain("stores the replica of WAL wal-1");
  expect(await cluster.run(owner.setSide({ ...FIRST_SIDE, number: 3 }))).toBeUndefined();
  expect(await cluster.run(holder.leave("drained"))).toBeUndefined();
  expect((await cluster.readImage()).getRemoteWal("wal-2")?.retiredSlot).toBeDefined();
});

test("a takeover is refused once its suspicion is closed, also when another one is open", async () => {
  const cluster = new Cluster();
  const [owner, other] = [await cluster.start(1), await cluster.start(2)];
  const accuse = async (): Promise<number> => {
    expect(await cluster.run(other.suspect({ nodeId: 1, brokerEpoch: owner.brokerEpoch, reachedCount: 1 }))).toBeUndefined();
    return other.image.getSuspicion(1)!.slot;
  };
  const first = await accuse();
  expect(await accuse()).toBe(first);
  await cluster.run(owner.answerSuspicion());
  await expect(cluster.takeOver(owner.brokerEpoch, { suspicionSlot: first })).rejects.toMatchObject(CHANGED);
  const second = await accuse();
  await expect(cluster.takeOver(owner.brokerEpoch, { suspicionSlot: first })).rejects.toMatchObject(CHANGED);
  expect((await cluster.readImage()).getSuspicion(1)).toMatchObject({ slot: second, senderNodeId: 2, reachedCount: 1 });
  const evacuator = await cluster.takeOver(owner.brokerEpoch, { suspicionSlot: second });
  expect(evacuator.image.getSuspicion(1)).toBeUndefined();
});

test("a process without a registration can suspect, and only the present epoch", async () => {
  const cluster = new Cluster();
  const { brokerEpoch } = await cluster.start(1);
  const opened = await cluster.open(1);
  const accusation = { nodeId: 1, brokerEpoch, senderNodeId: 1, reachedCount: 0 };
  expect(await cluster.run(opened.suspect({ ...accusation, brokerEpoch: brokerEpoch + 1 }))).toBeUndefined();
  expect(await cluster.run(opened.suspect(accusation))).toBe(opened.image.slot);
});

test("the committed position does not move during a takeover, so a later attempt may read a shorter side", async () => {
  const cluster = new Cluster();
  const owner = await cluster.start(1);
  const topicId = await cluster.run(createTopic(owner, "orders"));
  await cluster.run(owner.commitObject(objectCommit("data/a", 5, [commitRange(topicId, 0, 0, 1)])));
  const first = await cluster.takeOver(owner.brokerEpoch, { source: { kind: "device" } });
  await cluster.run(first.commitObject(objectCommit("data/b", 12, [commitRange(topicId, 0, 1, 2)])));
  const second = await cluster.takeOver(first.brokerEpoch);
  expect(await cluster.run(second.commitObject(objectCommit("data/c", 10, [commitRange(topicId, 0, 2, 3)])))).toEqual(["accepted"]);
  expect(second.wal.committed.lsn).toBe(5);
  const late = first.commitObject(objectCommit("data/d", 12, [commitRange(topicId, 0, 3, 4)]));
  await expect(cluster.run(late)).rejects.toMatchObject({ code: "broker-fenced" });
});

test("the patience for an attempt doubles, and ends with its recovering broker's epoch", async () => {
  const cluster = new Cluster();
  const [owner, other] = [await cluster.start(1), await cluster.start(2)];
  const recoveringBroker = { nodeId: 2, brokerEpoch: other.brokerEpoch };
  const readPatienceMs = async (): Promise<number> => {
    const image = await cluster.readImage();
    return getAttemptTimeoutMs(image.getRemoteWal("wal-1")!.attempt!, (nodeId) => image.getBroker(nodeId));
  };
  const first = await cluster.takeOver(owner.brokerEpoch, { recoveringBroker });
  expect(await readPatienceMs()).toBe(10_000);
  await cluster.takeOver(first.brokerEpoch, { recoveringBroker });
  expect(await readPatienceMs()).toBe(20_000);
  await cluster.run(other.leave("drained"));
  expect(await readPatienceMs()).toBe(0);
});

test("a WAL with a remote side has one writer, and its node id gets another WAL only after it is retired", async () => {
  const cluster = new Cluster();
  const owner = await cluster.start(1);
  const topicId = await cluster.run(createTopic(owner, "orders"));
  await expect(cluster.register(1)).rejects.toMatchObject(CHANGED);
  await expect(cluster.register(1, { walId: "wal-next" })).rejects.toMatchObject({ code: "wal-unretired" });
  const evacuator = await cluster.takeOver(owner.brokerEpoch);
  await cluster.run(evacuator.signOffEmpty());
  await expect(cluster.register(1)).rejects.toMatchObject(CHANGED);
  const next = await cluster.start(1, { walId: "wal-next" });
  expect(next.image.getPartitionState(topicId, 0)).toMatchObject({ ownerWalId: "wal-next", leaderEpoch: 1 });
});

test("a WAL counts as empty without a side only while the log has not seen it opened, or no partition depends on it", async () => {
  const cluster = new Cluster();
  const owner = await cluster.register(1, { side: FIRST_SIDE });
  expect(owner.image.getRemoteWal("wal-1")?.side).toEqual(FIRST_SIDE);
  await cluster.run(owner.recordWalOpened(1, 0));
  await cluster.run(createTopic(owner, "orders"));
  await expect(cluster.takeOver(owner.brokerEpoch, { source: { kind: "none" } })).rejects.toMatchObject(CHANGED);
});

test("the partitions of a retired WAL are spread over brokers that registered before it was retired", async () => {
  const cluster = new Cluster();
  const owner = await cluster.start(1);
  const topicId = await cluster.run(createTopic(owner, "orders", 4));
  const evacuator = await cluster.takeOver(owner.brokerEpoch);
  const [second] = [await cluster.start(2), await cluster.start(3)];
  expect(await cluster.run(second.adopt(1))).toContain("has not signed off with an empty WAL");
  await cluster.run(evacuator.signOffEmpty());
  expect(await cluster.run(second.adopt(1))).toBeUndefined();
  expect([0, 1, 2, 3].map((partition) => second.image.getPartition(topicId, partition)?.ownerNodeId)).toEqual([2, 3, 2, 3]);
  expect(statusOf(second.image.getBroker(1)!)).toBe("left");
});

test("a takeover spreads each topic, also when one broker has far fewer partitions than another", async () => {
  const cluster = new Cluster();
  const owner = await cluster.start(1);
  const topicIds = [await cluster.run(createTopic(owner, "idle", 4)), await cluster.run(createTopic(owner, "busy", 4))];
  const second = await cluster.start(2);
  await cluster.run(createTopic(second, "other", 16));
  await cluster.start(3);
  const evacuator = await cluster.takeOver(owner.brokerEpoch);
  const handed = topicIds.flatMap((topicId) => [0, 1, 2, 3].map((partition) => ({ topicId, partition, leaderEpoch: 0, endOffset: 0 })));
  await cluster.run(evacuator.handOver(handed));
  const owners = handed.map(({ topicId, partition }) => evacuator.image.getPartition(topicId, partition)?.ownerNodeId);
  expect(owners).toEqual([3, 2, 3, 2, 3, 2, 3, 2]);
});
