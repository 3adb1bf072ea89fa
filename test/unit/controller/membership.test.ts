// Slow: `npm test` leaves this file to CI.
/** Several brokers in one metadata log: who gets partitions, and how a broker gives them away and goes. */
import { describe, expect, test } from "bun:test";
import type { Trouble } from "../../../src/base/trouble.ts";
import { BrokerChannel } from "../../../src/controller/broker-channel.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { catchUp } from "../../../src/controller/catch-up.ts";
import type { Change, HandedPartition, Request } from "../../../src/controller/changes.ts";
import { Controller } from "../../../src/controller/controller.ts";
import { migrate } from "../../../src/controller/registration.ts";
import { hasLeft } from "../../../src/metadata/broker-status.ts";
import { NEWEST_FORMAT, SERVED_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { ClusterImage, emptyParts } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import { MEMBER_NOTES } from "../../../src/metadata/maps/broker-notes.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { CLUSTER_ID, propose, registered, topicCreated } from "../metadata/metadata-harness.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";
import {
  commitRange,
  countRequests,
  createTopic,
  DEADLINE_MS,
  drive,
  type HarnessOptions,
  LISTENERS,
  MEMBER,
  objectCommit,
  startBroker,
} from "./cluster-harness.ts";

class Bucket {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  #seed = 0;

  start(nodeId: number, options: Partial<HarnessOptions> = {}): Promise<BrokerMetadata> {
    return this.drive(startBroker({ store: this.store, clock: this.clock, nodeId, seed: ++this.#seed, ...options }));
  }

  async startAll(...nodeIds: number[]): Promise<BrokerMetadata[]> {
    const brokers: BrokerMetadata[] = [];
    for (const nodeId of nodeIds) brokers.push(await this.start(nodeId));
    for (const broker of brokers) await this.drive(broker.reach(brokers.at(-1)!.image.slot));
    return brokers;
  }

  /** The log without a broker: old records are written through it, and what a remote controller sees. */
  async openLog(clusterId: string) {
    const store = new ScopedStore(this.store, clusterId);
    const deps = { store, clock: this.clock, random: new SeededRandom(++this.#seed), logger: new RecordingLogger(), crc32c: tableCrc32c };
    return { ...deps, log: await this.drive(MetadataLog.open(clusterId, false, deps)) };
  }

  async findLargestSlot(clusterId: string): Promise<number> {
    const { objects } = await new ScopedStore(this.store, clusterId).list("meta/log/");
    return Math.max(...objects.map(({ sizeBytes }) => sizeBytes));
  }

  drive<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work);
  }
}

const LARGE_SLOT_BYTES = 1_100_000;

function ownersOf(broker: BrokerMetadata, topicId: string): readonly number[] {
  return broker.image.parts.topicsById.get(topicId)!.partitions.map(({ ownerNodeId }) => ownerNodeId);
}

/** As for a hand-over; nothing was written to them. */
function listOwn(broker: BrokerMetadata, topicId: string, walId: string): readonly HandedPartition[] {
  const { partitions } = broker.image.parts.topicsById.get(topicId)!;
  return partitions.flatMap(({ ownerWalId, leaderEpoch }, partition) =>
    ownerWalId === walId ? [{ topicId, partition, leaderEpoch, endOffset: 0 }] : [],
  );
}

test("the cluster format does not rise above what a running broker reads", async () => {
  const bucket = new Bucket();
  const [first] = await bucket.startAll(1, 2);
  expect(await bucket.drive(first!.raiseFormat(NEWEST_FORMAT + 1, DEADLINE_MS))).toBe(false);
  expect(first!.image.formatLevel).toBe(NEWEST_FORMAT);
});

test("the migration from format 1 turns a current note about a broker's process into a record, and drops an outdated one", () => {
  const draft = new ImageDraft(new ClusterImage(emptyParts(CLUSTER_ID)));
  const note = (nodeId: number, brokerEpoch: number) =>
    MEMBER_NOTES.record(nodeId, { nodeId, brokerEpoch, member: { ...MEMBER, formatLevel: 5 } });
  for (const record of [registered(1), note(1, draft.slot), registered(2), note(2, draft.slot - 1)]) draft.apply(record);
  migrate({ draft, add: (record) => draft.apply(record), moveToWal: () => {} });
  const image = draft.done();
  expect([image.formatLevel, image.getMember(1)?.formatLevel, image.getMember(2)]).toEqual([SERVED_FORMAT, 5, undefined]);
  expect([...MEMBER_NOTES.resources(image)]).toEqual([]);
});

test("the migration from format 1 ends the former node ids that look as if they were running, unless they have partitions", () => {
  let image = new ClusterImage(emptyParts(CLUSTER_ID));
  const running = (nodeId: number) => ({ ...registered(nodeId), listeners: LISTENERS }) as ReturnType<typeof registered>;
  for (const record of [running(1), topicCreated(1), running(2), running(3)]) {
    const draft = new ImageDraft(image);
    draft.apply(record);
    image = draft.done();
  }
  const draft = new ImageDraft(image);
  migrate({ draft, add: (record) => draft.apply(record), moveToWal: () => {} });
  expect(draft.done().brokers().map(hasLeft)).toEqual([false, true, false]);
});

test("a log of a cluster format that only a newer release knows is refused", async () => {
  const bucket = new Bucket();
  const { clusterId } = (await bucket.start(1)).image;
  const { log } = await bucket.openLog(clusterId);
  await bucket.drive(propose(log, 1, { type: "cluster-format", level: NEWEST_FORMAT + 1 }));
  await expect(bucket.start(1)).rejects.toMatchObject({ code: "metadata-format-unknown", exitCode: 2 });
});

test("a cluster with a second registration that is left over from format 1 is as quiet as any other with one broker", async () => {
  const bucket = new Bucket();
  const { log } = await bucket.openLog((await bucket.start(1)).image.clusterId);
  for (const nodeId of [2, 1]) {
    const old = { ...registered(nodeId), listeners: LISTENERS } as ReturnType<typeof registered>;
    expect(await bucket.drive(propose(log, nodeId, old))).toBe("won");
  }
  const counted = countRequests(bucket.store);
  const broker = await bucket.start(1, { store: counted.store, allowSeveralBrokers: false });
  expect(broker.image.brokers()).toHaveLength(2);
  await bucket.clock.advance(120_000);
  counted.requests = 0;
  await bucket.clock.advance(3_600_000);
  expect(counted.requests).toBeWithin(11, 61);
  await bucket.drive(broker.close());
});

describe("partitions", () => {
  test("go to the living brokers with the fewest, one after the other", async () => {
    const bucket = new Bucket();
    const [first, second] = await bucket.startAll(1, 2, 3);
    const wide = await bucket.drive(createTopic(first!, "wide", 7));
    expect(ownersOf(first!, wide)).toEqual([1, 2, 3, 1, 2, 3, 1]);
    expect(ownersOf(first!, await bucket.drive(createTopic(first!, "narrow")))).toEqual([2]);
    const many = ownersOf(second!, await bucket.drive(createTopic(second!, "many", 10_000)));
    for (const nodeId of [1, 2, 3]) expect(Math.abs(many.filter((owner) => owner === nodeId).length - 3_333)).toBeLessThan(60);
  });

  test("go where a client wants them; those of a broker that has left go to the one with the fewest", async () => {
    const bucket = new Bucket();
    const [first, , third] = await bucket.startAll(1, 2, 3);
    expect(await bucket.drive(third!.leave("drained"))).toBeUndefined();
    const topic = { name: "chosen", partitionCount: 4, replicationFactor: 1, configs: new Map(), owners: [2, 2, 1, 3] };
    const [outcome] = await bucket.drive(first!.createTopics([topic], DEADLINE_MS));
    const topicId = outcome?.kind === "done" ? outcome.topic.topicId : "";
    expect(ownersOf(first!, topicId)).toEqual([2, 2, 1, 1]);
    await bucket.drive(first!.createPartitions([{ topicId, totalCount: 6, owners: [1, 2] }], DEADLINE_MS));
    expect(ownersOf(first!, topicId).slice(4)).toEqual([1, 2]);
  });

  test("are handed over only by the owner's WAL, at its leader epoch, with everything committed", async () => {
    const bucket = new Bucket();
    const first = await bucket.start(1);
    const topicId = await bucket.drive(createTopic(first, "t", 3));
    await bucket.drive(first.commitObject(objectCommit("data/1-a", 1, [commitRange(topicId, 0, 0, 10)])));
    const ends = [10, 0, 0].map((endOffset, partition) => ({ topicId, partition, leaderEpoch: 0, endOffset }));
    // Nobody else is there.
    expect(await bucket.drive(first.handOver(ends))).toEqual([false, false, false]);
    const second = await bucket.start(2);
    expect(await bucket.drive(second.handOver(ends))).toEqual([false, false, false]);
    const wrong = [
      { ...ends[0]!, endOffset: 11 },
      { ...ends[1]!, leaderEpoch: 1 },
      { ...ends[2]!, partition: 3 },
    ];
    expect(await bucket.drive(first.handOver(wrong))).toEqual([false, false, false]);
    expect(await bucket.drive(first.handOver(ends, 9))).toEqual([false, false, false]);
    expect(await bucket.drive(first.handOver(ends, 2))).toEqual([true, true, true]);
    expect(await bucket.drive(first.handOver(ends, 2))).toEqual([false, false, false]);
    const { ownerNodeId, ownerWalId, leaderEpoch, committedEndOffset } = first.image.getPartitionState(topicId, 0)!;
    expect([ownerNodeId, ownerWalId, leaderEpoch, committedEndOffset]).toEqual([2, "wal-2", 1, 10]);
  });

  test("go to no broker that is absent: neither new ones nor those that are handed over", async () => {
    const bucket = new Bucket();
    const absent = new Set<number>();
    const first = await bucket.start(1, { isAbsent: ({ nodeId }) => absent.has(nodeId) });
    for (const nodeId of [2, 3]) await bucket.start(nodeId);
    absent.add(2);
    const topicId = await bucket.drive(createTopic(first, "t", 4));
    expect(ownersOf(first, topicId)).toEqual([1, 3, 1, 3]);
    const own = [0, 2].map((partition) => ({ topicId, partition, leaderEpoch: 0, endOffset: 0 }));
    expect(await bucket.drive(first.handOver(own, 2))).toEqual([false, false]);
    absent.add(3);
    expect(await bucket.drive(first.handOver(own))).toEqual([false, false]);
    expect(ownersOf(first, await bucket.drive(createTopic(first, "alone", 2)))).toEqual([1, 1]);
    absent.delete(2);
    expect(await bucket.drive(first.handOver(own))).toEqual([true, true]);
    expect(ownersOf(first, topicId)).toEqual([2, 3, 2, 3]);
  });

  test("go to a ready broker of which the controller learns only while it asks the others", async () => {
    const bucket = new Bucket();
    const first: BrokerMetadata = await bucket.start(1, { checkPresence: () => first.catchUp().then(() => true) });
    await bucket.start(2);
    await bucket.drive(first.catchUp());
    await bucket.start(3);
    expect(first.image.getBroker(3)).toBeUndefined();
    expect(ownersOf(first, await bucket.drive(createTopic(first, "t", 3)))).toEqual([1, 2, 3]);
  });

  test("are not given away by their owner when it comes back without the WAL that they depend on", async () => {
    const bucket = new Bucket();
    const [first] = await bucket.startAll(1, 2);
    const topicId = await bucket.drive(createTopic(first!, "t", 2));
    const partition = ownersOf(first!, topicId).indexOf(1);
    const blank = await bucket.start(1, { walId: "wal-blank" });
    expect(await bucket.drive(blank.handOver([{ topicId, partition, leaderEpoch: 0, endOffset: 0 }]))).toEqual([false]);
    expect(blank.image.getPartitionState(topicId, partition)?.ownerWalId).toBe("wal-1");
  });

  test("hold their owner until they are handed over; then it leaves, can be forgotten, and comes back with its WAL", async () => {
    const bucket = new Bucket();
    const [first, second, third] = await bucket.startAll(1, 2, 3);
    const topicId = await bucket.drive(createTopic(first!, "t", 6));
    expect(await bucket.drive(first!.leave("drained"))).toContain("wal-1");
    expect(await bucket.drive(second!.removeBroker(1, DEADLINE_MS))).toContain("has not left");
    const own = ownersOf(first!, topicId).flatMap((owner, partition) =>
      owner === 1 ? [{ topicId, partition, leaderEpoch: 0, endOffset: 0 }] : [],
    );
    expect(await bucket.drive(first!.handOver(own))).toEqual([true, true]);
    expect(ownersOf(first!, topicId).toSorted()).toEqual([2, 2, 2, 3, 3, 3]);
    expect(await bucket.drive(first!.leave("drained"))).toBeUndefined();
    await bucket.drive(third!.reach(first!.image.slot));
    expect(third!.image.getBroker(1)?.isFenced).toBe(true);
    // It gets nothing more, and says nothing more.
    expect(ownersOf(third!, await bucket.drive(createTopic(third!, "later", 2)))).toEqual([2, 3]);
    expect(await bucket.drive(first!.leave("drained").catch((error: Trouble) => error.code))).toBe("broker-fenced");
    expect(await bucket.drive(second!.removeBroker(1, DEADLINE_MS))).toBeUndefined();
    expect(second!.image.brokers().map(({ nodeId }) => nodeId)).toEqual([2, 3]);
    expect(await bucket.drive(second!.removeBroker(1, DEADLINE_MS))).toContain("not registered");
    const again = await bucket.start(1);
    expect(ownersOf(again, await bucket.drive(createTopic(again, "last")))).toEqual([1]);
  });

  test("of a topic that is created in the request in which their owner leaves keep it in the cluster", async () => {
    const bucket = new Bucket();
    const [first] = await bucket.startAll(1, 2);
    const [refusal, topicId] = await bucket.drive(Promise.all([first!.leave("drained"), createTopic(first!, "t", 2)]));
    expect([0, 1].map((partition) => first!.image.getPartition(topicId, partition)?.ownerNodeId)).toEqual([1, 2]);
    expect(refusal).toContain("wal-1");
  });
});

test("a broker is not removed by the request in which it leaves", async () => {
  const bucket = new Bucket();
  const [first] = await bucket.startAll(1, 2);
  const refusals = await bucket.drive(Promise.all([first!.leave("drained"), first!.removeBroker(1, DEADLINE_MS)]));
  expect(refusals).toEqual([undefined, "broker 1 has not left the cluster"]);
});

describe("brokers that write one slot each, in turn", () => {
  test("follow each other within 250 ms, and one of them takes the snapshots", async () => {
    const bucket = new Bucket();
    const options = { snapshotEverySlots: 10 };
    const brokers = [await bucket.start(1, options), await bucket.start(2, options)];
    await bucket.drive(brokers[0]!.reach(brokers[1]!.image.slot));
    for (let round = 0; round < 60; round++) {
      const [writer, follower] = round % 2 === 0 ? brokers : brokers.toReversed();
      await bucket.drive(createTopic(writer!, `t${round}`));
      await bucket.drive(bucket.clock.sleep(260));
      expect(follower!.image.slot).toBe(writer!.image.slot);
    }
    const { log } = await bucket.openLog(brokers[0]!.image.clusterId);
    expect(log.image.slot).toBeGreaterThan(60);
    expect(log.image.slot - log.snapshots.newestSlot).toBeLessThan(12);
  });

  test.each([
    [1, false],
    [2, true],
  ])("of %d brokers, a snapshot is due within 60 slots: %p", async (count, isDue) => {
    const bucket = new Bucket();
    let writer = await bucket.start(1);
    if (count > 1) writer = await bucket.start(2);
    for (let round = 0; round < 60; round++) await bucket.drive(createTopic(writer, `t${round}`));
    const { log } = await bucket.openLog(writer.image.clusterId);
    expect(log.snapshots.newestSlot > 0).toBe(isDue);
  });
});

describe("a cluster of three", () => {
  test("has one image by hash, whoever wrote the snapshots that a new reader begins with", async () => {
    const bucket = new Bucket();
    const options = { snapshotEverySlots: 3 };
    const brokers = [await bucket.start(1, options), await bucket.start(2, options)];
    const topicId = await bucket.drive(createTopic(brokers[0]!, "t", 4));
    const snapshotsRead = new Set<number>();
    for (let round = 0; round < 12; round++) {
      // What only several brokers write: members, new owners, brokers that leave, return and are forgotten.
      const guest = await bucket.start(3, options);
      const [from, to] = round % 2 === 0 ? [1, 2] : [2, 1];
      const [giver, taker] = [brokers[from - 1]!, brokers[to - 1]!];
      await bucket.drive(giver.reach(guest.image.slot));
      const own = listOwn(giver, topicId, `wal-${from}`);
      expect(await bucket.drive(giver.handOver(own, to))).not.toContain(false);
      expect(await bucket.drive(guest.leave("drained"))).toBeUndefined();
      if (round % 3 === 0) expect(await bucket.drive(taker.removeBroker(3, DEADLINE_MS))).toBeUndefined();
      const { log } = await bucket.openLog(giver.image.clusterId);
      for (const broker of brokers) {
        await bucket.drive(broker.reach(log.image.slot));
        expect({ slot: broker.image.slot, hash: broker.image.hashText }).toEqual({ slot: log.image.slot, hash: log.image.hashText });
      }
      snapshotsRead.add(log.snapshots.newestSlot);
    }
    expect(snapshotsRead.size).toBeGreaterThan(5);
  });

  test("writes no large slot when a broker with 10,000 partitions gets another WAL, or gives them away", async () => {
    const bucket = new Bucket();
    const [first, second] = await bucket.startAll(1, 2, 3);
    const topicId = await bucket.drive(createTopic(first!, "wide", 30_000));
    await bucket.drive(first!.close({ signOff: true, isWalEmpty: true }));
    const again = await bucket.start(1, { walId: "wal-new" });
    const own = listOwn(again, topicId, "wal-new");
    expect(own.length).toBeGreaterThan(9_900);
    expect(await bucket.drive(again.handOver(own))).not.toContain(false);
    await bucket.drive(second!.reach(again.image.slot));
    expect(second!.image.hashText).toBe(again.image.hashText);
    expect(await bucket.findLargestSlot(again.image.clusterId)).toBeLessThan(LARGE_SLOT_BYTES);
  }, 300_000);

  test("creates and deletes 10,000 topics by requests to each broker", async () => {
    const bucket = new Bucket();
    const brokers = await bucket.startAll(1, 2, 3);
    const topicsOf = (nodeId: number) =>
      Array.from({ length: 3_334 }, (_, index) => ({
        ...{ name: `topic-${nodeId}-${index}`, partitionCount: 1, replicationFactor: 1, configs: new Map<string, string>() },
      }));
    const created = await bucket.drive(Promise.all(brokers.map((broker, index) => broker.createTopics(topicsOf(index), DEADLINE_MS))));
    const ids = created.flat().map((outcome) => (outcome.kind === "done" ? outcome.topic.topicId : outcome.kind));
    const slot = Math.max(...brokers.map(({ image }) => image.slot));
    for (const broker of brokers) {
      await bucket.drive(broker.reach(slot));
      const owners = ids.map((topicId) => broker.image.getPartition(topicId, 0)?.ownerNodeId);
      for (const nodeId of [1, 2, 3]) expect(owners.filter((owner) => owner === nodeId).length).toBeWithin(3_333, 3_335);
    }
    const deleted = await bucket.drive(
      Promise.all(brokers.map((broker, index) => broker.deleteTopics(ids.slice(index * 3_334, (index + 1) * 3_334), DEADLINE_MS))),
    );
    expect(new Set(deleted.flat().map(({ kind }) => kind))).toEqual(new Set(["done"]));
    expect(await bucket.findLargestSlot(brokers[0]!.image.clusterId)).toBeLessThan(LARGE_SLOT_BYTES);
  }, 300_000);
});

/** A broker whose controller is another process. */
describe("a remote controller", () => {
  const registration = {
    nodeId: 7,
    incarnation: "aW5jYXJuYXRpb24tdGVzdA",
    walId: "wal-7",
    rack: undefined,
    listeners: LISTENERS,
    member: MEMBER,
  };
  const take: Change = { kind: "take-producer-ids", count: 10 };

  async function openTwo() {
    const bucket = new Bucket();
    const { image } = await bucket.start(1);
    const open = async (nodeId: number) => {
      const deps = await bucket.openLog(image.clusterId);
      return {
        ...deps,
        controller: new Controller({ ...deps, nodeId, metrics: NO_METRICS, allowSeveralBrokers: true }),
      };
    };
    return { bucket, own: await open(7), remote: await open(8) };
  }

  test("has answered only when the asker's own image shows the change", async () => {
    const { bucket, own, remote } = await openTwo();
    const channel = new BrokerChannel(
      (request) => remote.controller.submit(request),
      registration,
      (slot, signal) => catchUp(own, signal, slot),
    );
    await bucket.drive(channel.register());
    expect(own.log.image.getBroker(7)?.brokerEpoch).toBe(channel.brokerEpoch);
    await bucket.drive(channel.submit(take));
    expect(own.log.image.parts.counters.nextProducerId).toBe(10);
  });

  test("reads on when the asker knows later slots, and outlives late and repeated requests", async () => {
    const { bucket, own, remote } = await openTwo();
    const submit = (to: typeof own, request: Request) => bucket.drive(to.controller.submit(request));
    const registeredAnswer = await submit(own, { kind: "register", registration });
    const brokerEpoch = registeredAnswer.slot;
    const request = (sequence: number): Request => ({ kind: "changes", nodeId: 7, brokerEpoch, sequence, changes: [take] });
    expect(remote.log.image.getBroker(7)).toBeUndefined();
    const answers = [await submit(remote, request(1)), await submit(own, request(2))];
    // The remote one has not seen 2 yet.
    answers.push(await submit(remote, request(3)));
    expect(answers.map(({ kind }) => kind)).toEqual(["outcomes", "outcomes", "outcomes"]);
    for (const late of [1, 2]) expect((await submit(remote, request(late))).kind).toBe("stale");
    expect((await submit(remote, request(9))).kind).toBe("stale");
    expect(await submit(own, request(3))).toEqual({ ...answers[2]!, slot: own.log.image.slot });
    expect(own.log.image.parts.counters.nextProducerId).toBe(30);
  });

  test("gives two processes with one node id different epochs", async () => {
    const { bucket, remote } = await openTwo();
    const incarnations = ["aW5jYXJuYXRpb24tdGVzdA", "aW5jYXJuYXRpb24tdHdvMg"];
    const submits = incarnations.map((incarnation) =>
      remote.controller.submit({ kind: "register", registration: { ...registration, incarnation } }),
    );
    const epochs = (await bucket.drive(Promise.all(submits))).map((answer) =>
      answer.kind === "registered" ? answer.brokerEpoch : undefined,
    );
    expect(epochs[1]).toBe(epochs[0]! + 1);
  });
});
