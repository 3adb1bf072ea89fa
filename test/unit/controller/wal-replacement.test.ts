/** A broker that comes back with another WAL: its partitions follow only when nothing of them lies in the old one alone. */
import { expect, spyOn, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";
import { createTopic, drive, startBroker } from "./cluster-harness.ts";

class Bucket {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  readonly logger = new RecordingLogger();
  #seed = 0;

  start(walId: string): Promise<BrokerMetadata> {
    const { store, clock, logger } = this;
    return this.drive(startBroker({ store, clock, logger, nodeId: 1, walId, seed: ++this.#seed, allowSeveralBrokers: false }));
  }

  /** With another node id, in a cluster of many. */
  startOther(): Promise<BrokerMetadata> {
    const { store, clock } = this;
    return this.drive(startBroker({ store, clock, nodeId: 2, walId: "wal-2", seed: ++this.#seed }));
  }

  drive<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work);
  }
}

const CLEAN = { signOff: true, isWalEmpty: true };

test("after a clean stop all partitions continue with the new WAL under the next leader epoch, and go back the same way", async () => {
  const bucket = new Bucket();
  const first = await bucket.start("wal-a");
  const topicId = await bucket.drive(createTopic(first, "orders", 2));
  await bucket.drive(first.close(CLEAN));
  for (const [leaderEpoch, walId] of [
    [1, "wal-b"],
    [2, "wal-a"],
    [2, "wal-a"],
  ] as const) {
    const broker = await bucket.start(walId);
    for (const partition of [0, 1])
      expect(broker.image.getPartitionState(topicId, partition)).toMatchObject({ ownerNodeId: 1, ownerWalId: walId, leaderEpoch });
    await bucket.drive(broker.close(CLEAN));
  }
});

test("a stop that cannot be recorded says that its WAL is still needed", async () => {
  const bucket = new Bucket();
  const warnings = () => bucket.logger.events.filter(({ event }) => event === "broker.wal-needed");
  await bucket.drive((await bucket.start("wal-a")).close(CLEAN));
  expect(warnings()).toHaveLength(0);
  const broker = await bucket.start("wal-a");
  const topicId = await bucket.drive(createTopic(broker, "orders"));
  const outage = spyOn(bucket.store, "createOnce").mockImplementation(async () => {
    throw new Trouble({ code: "store-unavailable", message: "503", retryable: true });
  });
  await bucket.drive(broker.close(CLEAN));
  outage.mockRestore();
  expect(warnings()).toHaveLength(1);
  expect((await bucket.start("wal-b")).image.getPartitionState(topicId, 0)).toMatchObject({ ownerWalId: "wal-a" });
});

test("after a kill, or a stop that left records in the WAL, the partitions wait for it", async () => {
  for (const end of [{}, { signOff: true }]) {
    const bucket = new Bucket();
    const first = await bucket.start("wal-a");
    const topicId = await bucket.drive(createTopic(first, "orders"));
    await bucket.drive(first.close(CLEAN));
    // What the clean stop said is over with the next start.
    await bucket.drive((await bucket.start("wal-a")).close(end));
    const other = await bucket.start("wal-b");
    expect(other.image.getPartitionState(topicId, 0)).toMatchObject({ ownerWalId: "wal-a", leaderEpoch: 0 });
    expect(other.image.getPartition(topicId, 0)?.ownerNodeId).toBe(-1);
    await bucket.drive(other.close(CLEAN));
    expect((await bucket.start("wal-a")).image.getPartition(topicId, 0)?.ownerNodeId).toBe(1);
  }
});

test("what the last broker left in the object store is found by the next one to start, also with another node id", async () => {
  const bucket = new Bucket();
  const first = await bucket.start("wal-a");
  const topicId = await bucket.drive(createTopic(first, "orders"));
  await bucket.drive(first.close(CLEAN));
  const other = await bucket.startOther();
  expect(other.image.getPartitionState(topicId, 0)).toMatchObject({ ownerNodeId: 2, ownerWalId: "wal-2", leaderEpoch: 1 });
});

test("what lies in the WAL of another broker waits for it", async () => {
  for (const end of [{}, { signOff: true }]) {
    const bucket = new Bucket();
    const first = await bucket.start("wal-a");
    const topicId = await bucket.drive(createTopic(first, "orders"));
    await bucket.drive(first.close(end));
    expect((await bucket.startOther()).image.getPartitionState(topicId, 0)).toMatchObject({ ownerWalId: "wal-a", leaderEpoch: 0 });
  }
});

test("a lost WAL is abandoned by its own broker under another one, and by nobody else", async () => {
  const bucket = new Bucket();
  const first = await bucket.start("wal-a");
  const topicId = await bucket.drive(createTopic(first, "orders"));
  await expect(bucket.drive(first.abandonWal("wal-a"))).rejects.toMatchObject({ code: "wal-not-lost" });
  await bucket.drive(first.close());
  const other = await bucket.start("wal-b");
  await expect(bucket.drive(other.abandonWal("wal-x"))).rejects.toMatchObject({ code: "wal-not-lost" });
  await bucket.drive(other.abandonWal("wal-a"));
  expect(other.image.getPartitionState(topicId, 0)).toMatchObject({ ownerNodeId: 1, ownerWalId: "wal-b", leaderEpoch: 1 });
});
