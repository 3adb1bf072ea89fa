/** Partitions change brokers when everything of them is in the bucket: the pause, the failures, and the way back. */
import { describe, expect, test } from "bun:test";
import { createTopic } from "../controller/cluster-harness.ts";
import { checkedBatch, type MovingBroker, MovingCluster, tryAppend } from "./moving-harness.ts";

async function startTwo(partitionCount = 4) {
  const cluster = new MovingCluster();
  const a = await cluster.start(1);
  const topicId = await cluster.drive(createTopic(a.metadata, "t", partitionCount));
  const b = await cluster.start(2);
  await cluster.drive(a.metadata.reach(b.metadata.image.slot));
  return { cluster, a, b, topicId, ids: Array.from({ length: partitionCount }, (_, partition) => ({ topicId, partition })) };
}

async function write(cluster: MovingCluster, broker: MovingBroker, topicId: string, partition: number, sequence: number): Promise<number> {
  const log = await cluster.drive(broker.open(topicId, partition));
  const outcome = tryAppend(broker, log, checkedBatch(7, sequence, `v${sequence}`));
  if (outcome?.kind !== "appended") throw new Error(`not appended: ${outcome?.kind}`);
  await cluster.drive(broker.storage.whenDurable());
  return outcome.baseOffset;
}

describe("a hand-over", () => {
  test("uploads what is in the WAL alone, and names the new owner in the same slot", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo();
    expect(await write(cluster, a, topicId, 0, 0)).toBe(0);
    const { slot } = a.metadata.image;
    const result = await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2 }));
    expect(result).toMatchObject({ moved: ids, kept: [] });
    expect(a.metadata.image.slot).toBe(slot + 1);
    expect(a.partitions.find(topicId, 0)).toBe("not-owner");
    await cluster.drive(b.metadata.reach(slot + 1));
    expect(await write(cluster, b, topicId, 0, 1)).toBe(1);
    expect(b.ownership.leaderEpochOf(topicId, 0)).toBe(1);
  });

  test("costs one slot and no object when everything was uploaded before; what was never opened moves too", async () => {
    const { cluster, a, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 0, 0);
    await cluster.drive(a.storage.flushToObjects());
    const { slot, parts } = a.metadata.image;
    expect((await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2 }))).moved).toEqual(ids);
    expect([a.metadata.image.slot, a.metadata.image.parts.objects.size]).toEqual([slot + 1, parts.objects.size]);
  });

  test("leaves the new owner a checkpoint, and no batch to read", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo();
    for (let sequence = 0; sequence < 50; sequence++) await write(cluster, a, topicId, 1, sequence);
    await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2 }));
    await cluster.drive(b.metadata.reach(a.metadata.image.slot));
    const log = await cluster.drive(b.open(topicId, 1));
    expect([log.logEndOffset, log.knowsProducer(7)]).toEqual([50, true]);
    const opened = b.logger.events.find(({ event }) => event === "partition.opened");
    expect(opened?.fields).toMatchObject({ partition: 1, batches: 0 });
  });

  test("opens at the new owner what clients write to, and leaves the empty ones until somebody asks", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 1, 0);
    await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2 }));
    await cluster.drive(b.metadata.reach(a.metadata.image.slot));
    await cluster.drive(cluster.clock.sleep(100));
    expect(ids.map(({ partition }) => typeof b.partitions.find(topicId, partition))).toEqual([
      "undefined",
      "object",
      "undefined",
      "undefined",
    ]);
  });

  test("of partitions that no client uses runs several times at once, each with an object and a slot", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo();
    for (const { partition } of ids) await write(cluster, a, topicId, partition, 0);
    const { slot } = a.metadata.image;
    const results = await cluster.drive(Promise.all([ids.slice(0, 2), ids.slice(2)].map((wave) => a.handOver.handOverIdle(wave))));
    expect(results.flatMap(({ moved }) => moved)).toEqual(ids);
    expect(a.metadata.image.slot).toBe(slot + 2);
    await cluster.drive(b.metadata.reach(slot + 2));
    for (const { partition } of ids) expect(await write(cluster, b, topicId, partition, 1)).toBe(1);
  });

  test("uploads before the pause until little is left, or until an upload does not halve a fair rest", async () => {
    const { cluster, a, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 0, 0);
    const { storage, partitions } = a;
    const count = storage.getWaitingBytes.bind(storage);
    const freeze = partitions.freeze.bind(partitions);
    /** MiB that producers have written when each upload ends. */
    const countUploads = async (partition: number, lefts: readonly number[]): Promise<number> => {
      let uploads = 0;
      storage.flushToObjects = async () => void uploads++;
      storage.getWaitingBytes = () => (lefts[uploads] ?? 0) * 1024 * 1024;
      partitions.freeze = (frozen) => {
        storage.getWaitingBytes = count;
        return freeze(frozen);
      };
      expect((await cluster.drive(a.handOver.handOver(ids.slice(partition, partition + 1), { toNodeId: 2 }))).moved).toHaveLength(1);
      return uploads;
    };
    expect(await countUploads(0, [0.9, 0.1])).toBe(0);
    expect(await countUploads(1, [60, 0.9, 0.1])).toBe(1);
    expect(await countUploads(2, [60, 50, 20, 6, 4, 3, 2])).toBe(4);
    expect(await countUploads(3, Array(100).fill(60))).toBe(12);
  });

  test("that nobody can take leaves the partitions here, and they are served", async () => {
    const { cluster, a, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 0, 0);
    expect(await cluster.drive(a.handOver.handOver(ids, { toNodeId: 9 }))).toMatchObject({ moved: [], kept: ids });
    expect(await write(cluster, a, topicId, 0, 1)).toBe(1);
  });

  test("that cannot upload gives up after a while, and appends go on here", async () => {
    const { cluster, a, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 0, 0);
    cluster.isBucketAway = true;
    const moving = a.handOver.handOver(ids, { toNodeId: 2 });
    await expect(cluster.drive(moving)).rejects.toMatchObject({ code: "hand-over-slow", retryable: true });
    expect(await write(cluster, a, topicId, 0, 1)).toBe(1);
    cluster.isBucketAway = false;
    expect((await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2 }))).moved).toEqual(ids);
  });

  test("of a broker that stops outlasts seconds without the bucket", async () => {
    const { cluster, a, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 0, 0);
    cluster.isBucketAway = true;
    cluster.clock.schedule(4_000, () => {
      cluster.isBucketAway = false;
    });
    expect((await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2, freezeLimitMs: 10_000 }))).moved).toEqual(ids);
  });

  test("that was sent waits for its outcome, however long the bucket is away: nothing is appended here meanwhile", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo(1);
    await write(cluster, a, topicId, 0, 0);
    const log = await cluster.drive(a.open(topicId, 0));
    const send = a.metadata.handOver.bind(a.metadata);
    a.metadata.handOver = (...parameters) => {
      cluster.isBucketAway = true;
      return send(...parameters);
    };
    const moving = a.handOver.handOver(ids, { toNodeId: 2 });
    await cluster.drive(cluster.clock.sleep(60_000));
    expect(tryAppend(a, log, checkedBatch(7, 1, "v1"))?.kind).toBe("not-owner");
    cluster.isBucketAway = false;
    expect((await cluster.drive(moving)).moved).toEqual(ids);
    await cluster.drive(b.metadata.reach(a.metadata.image.slot));
    expect(await write(cluster, b, topicId, 0, 1)).toBe(1);
  });

  test("that was sent and not answered yet: readers are told nothing either, because the new owner may have changed it", async () => {
    const { cluster, a, topicId, ids } = await startTwo(1);
    await write(cluster, a, topicId, 0, 0);
    const log = await cluster.drive(a.open(topicId, 0));
    const sent = Promise.withResolvers<void>();
    const answer = Promise.withResolvers<void>();
    const send = a.metadata.handOver.bind(a.metadata);
    let readBeforeSending: unknown;
    a.metadata.handOver = async (...parameters) => {
      sent.resolve();
      await answer.promise;
      return send(...parameters);
    };
    const upload = a.storage.flushStreams.bind(a.storage);
    a.storage.flushStreams = (...parameters) => {
      readBeforeSending = a.partitions.find(topicId, 0);
      return upload(...parameters);
    };
    const moving = a.handOver.handOver(ids, { toNodeId: 9 });
    await cluster.drive(sent.promise);
    expect(await cluster.drive(a.partitions.open(topicId, 0))).toBe("not-owner");
    expect(readBeforeSending).toBe(log);
    expect({ found: a.partitions.find(topicId, 0), isServing: log.isServing }).toEqual({ found: undefined, isServing: false });
    answer.resolve();
    // Nobody could take it.
    expect((await cluster.drive(moving)).kept).toEqual(ids);
    expect(a.partitions.find(topicId, 0)).toBe(log);
  });

  test("keeps what recovery has found and cannot be opened", async () => {
    const { cluster, a, topicId, ids } = await startTwo(2);
    await write(cluster, a, topicId, 1, 0);
    cluster.kill(1);
    const again = await cluster.start(1, { opensRecovered: false });
    again.partitions.close();
    expect(await cluster.drive(again.handOver.handOver(ids, { toNodeId: 2 }))).toMatchObject({ moved: [ids[0]], kept: [ids[1]] });
  });

  test("opens and uploads what recovery has found first", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo();
    await write(cluster, a, topicId, 2, 0);
    cluster.kill(1);
    const again = await cluster.start(1, { opensRecovered: false });
    expect((await cluster.drive(again.handOver.handOver(ids, { toNodeId: 2 }))).moved).toEqual(ids);
    await cluster.drive(b.metadata.reach(again.metadata.image.slot));
    expect(await write(cluster, b, topicId, 2, 1)).toBe(1);
  });
});

describe("entries of an earlier ownership in the WAL", () => {
  test("do not count after a partition went away and came back, and its owner was killed", async () => {
    const { cluster, a, b, topicId, ids } = await startTwo(1);
    for (let sequence = 0; sequence < 5; sequence++) await write(cluster, a, topicId, 0, sequence);
    await cluster.drive(a.handOver.handOver(ids, { toNodeId: 2 }));
    await cluster.drive(b.metadata.reach(a.metadata.image.slot));
    for (let sequence = 5; sequence < 9; sequence++) await write(cluster, b, topicId, 0, sequence);
    await cluster.drive(b.handOver.handOver(ids, { toNodeId: 1 }));
    await cluster.drive(a.metadata.reach(b.metadata.image.slot));
    expect(await write(cluster, a, topicId, 0, 9)).toBe(9);
    cluster.kill(1);
    const again = await cluster.start(1);
    expect(again.found).toEqual(ids);
    expect(await write(cluster, again, topicId, 0, 10)).toBe(10);
  });

  test("do not hold the WAL when the partition is elsewhere now", async () => {
    const { cluster, a, topicId, ids } = await startTwo(2);
    const [staying, moving] = ids;
    await write(cluster, a, topicId, 0, 0);
    await write(cluster, a, topicId, 1, 0);
    await cluster.drive(a.handOver.handOver([moving!], { toNodeId: 2 }));
    cluster.kill(1);
    const again = await cluster.start(1);
    expect(again.found).toEqual([staying!]);
    await write(cluster, again, topicId, 0, 1);
    await cluster.drive(again.storage.flushToObjects());
    expect(again.metadata.wal.committed.lsn).toBeGreaterThan(0);
  });
});
