/** Forks in the metadata log: they refer to the source's objects, for as long as either topic lives. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { ImageCommittedRanges } from "../../../src/metadata/committed-ranges.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { commitRange, createTopic, DEADLINE_MS, drive, objectCommit, openCluster, startBroker } from "./cluster-harness.ts";

/** A topic of two partitions, with [0, 10), [10, 20) and [20, 30) in three objects and a checkpoint in the second one. */
async function startWorld() {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock }));
  const source = await drive(clock, createTopic(broker, "source", 2));
  const commit = (topicId: string, index: number, more = {}) => {
    const ranges = [0, 1].map((partition) => commitRange(topicId, partition, 10 * index, 10 * index + 10, more));
    return drive(clock, broker.commitObject(objectCommit(`data/1-${topicId}-${index}`, lsn++, ranges)));
  };
  let lsn = 1;
  for (const index of [0, 1, 2]) await commit(source, index, { hasCheckpoint: index === 1 });
  const fork = async (name: string, sourceTopicId: string, endOffsets: readonly number[], partitionCount = 2) => {
    const topic = { name, partitionCount, replicationFactor: 1, configs: new Map(), fork: { sourceTopicId, endOffsets } };
    const [outcome] = await drive(clock, broker.createTopics([topic], DEADLINE_MS));
    return outcome!;
  };
  const mustFork = async (name: string, sourceTopicId: string, endOffsets: readonly number[]): Promise<string> => {
    const outcome = await fork(name, sourceTopicId, endOffsets);
    if (outcome.kind !== "done") throw new Error(`fork ${name}: ${JSON.stringify(outcome)}`);
    return outcome.topic.topicId;
  };
  const remove = (topicId: string) => drive(clock, broker.deleteTopics([topicId], DEADLINE_MS));
  const replace = (topicId: string, objectKey: string) => {
    const stream = { topicId, partition: 0 };
    const objectKeys = [0, 1].map((index) => `data/1-${source}-${index}`);
    const replacement = { stream, baseOffset: 0, endOffset: 20, maxTimestampMs: 5, sizeBytes: 7, objectKeys, checkpointKey: undefined };
    return drive(clock, broker.replaceRanges({ objectKey, objectSizeBytes: 100, replacements: [replacement] }));
  };
  return { clock, store, broker, source, commit, fork, mustFork, remove, replace };
}

const referencesOf = (broker: BrokerMetadata): readonly number[] =>
  [...broker.image.parts.objects.values()].sort((a, b) => a.object.number - b.object.number).map(({ references }) => references);

async function expectSameAfterRestart({ clock, store, broker }: Awaited<ReturnType<typeof startWorld>>): Promise<void> {
  const { hashText } = broker.image;
  const follower = await drive(clock, openCluster({ store, clock, seed: 5 }));
  expect(follower.image.hashText).toBe(hashText);
  await drive(clock, broker.close());
  for (const snapshotEverySlots of [1, 1_000]) {
    const again = await drive(clock, startBroker({ store, clock, seed: 2 + snapshotEverySlots, snapshotEverySlots }));
    expect(referencesOf(again)).toEqual(referencesOf(broker));
    await drive(clock, again.close());
  }
}

test("a fork has the source's ranges up to its end, in a higher leader epoch, and goes on by itself", async () => {
  const world = await startWorld();
  const { broker, source, commit, mustFork } = world;
  const forked = await mustFork("fork", source, [25, 10]);
  const first = broker.image.getPartitionState(forked, 0)!;
  expect(first).toMatchObject({ leaderEpoch: 1, committedEndOffset: 25, checkpoint: { endOffset: 20 } });
  expect([...first.ranges].map(({ baseOffset, endOffset, sizeBytes }) => [baseOffset, endOffset, sizeBytes])).toEqual([
    [0, 10, 1_000],
    [10, 20, 1_000],
    [20, 25, 500],
  ]);
  expect([...broker.image.getPartitionState(forked, 1)!.ranges]).toHaveLength(1);
  // Two ranges each of the source, two checkpoints in the second object; then those of the fork.
  expect(referencesOf(broker)).toEqual([2 + 2, 4 + 1 + 2, 2 + 1]);
  await commit(source, 3);
  expect(broker.image.getPartition(forked, 0)?.committedEndOffset).toBe(25);
  const own = commitRange(forked, 0, 25, 27, { leaderEpoch: 1 });
  expect(await drive(world.clock, broker.commitObject(objectCommit("data/1-own", 50, [own])))).toEqual(["accepted"]);
  await expectSameAfterRestart(world);
});

test("ranges name the topic under which their blocks are stored, also in a fork of a fork whose sources are gone", async () => {
  const world = await startWorld();
  const { clock, broker, source, mustFork, remove, replace } = world;
  const first = await mustFork("first", source, [30, 30]);
  await drive(clock, broker.commitObject(objectCommit("data/1-own", 50, [commitRange(first, 0, 30, 40, { leaderEpoch: 1 })])));
  expect(await replace(first, "data/1-merged")).toEqual([true]);
  const second = await mustFork("second", first, [40, 30]);
  await remove(source);
  await remove(first);
  const ranges = new ImageCommittedRanges({ image: broker.image }, broker.pages);
  const storedAs = ranges.getRanges({ topicId: second, partition: 0 }).map((range) => [range.objectKey, range.storedAs?.topicId]);
  expect(storedAs).toEqual([
    ["data/1-merged", first],
    [`data/1-${source}-2`, source],
    ["data/1-own", first],
  ]);
  expect(ranges.getCheckpoint({ topicId: second, partition: 1 })).toMatchObject({ storedAs: { topicId: source, partition: 1 } });
  expect(ranges.getForkedEnd({ topicId: second, partition: 0 })).toBe(40);
  await expectSameAfterRestart(world);
});

test("a fork of a fork knows producers and transactions up to where the checkpoint's topic was forked", async () => {
  const world = await startWorld();
  const { clock, broker, source, mustFork } = world;
  const endsOf = (topicId: string): readonly number[] => {
    const ranges = new ImageCommittedRanges({ image: broker.image }, broker.pages);
    return [0, 1].map((partition) => ranges.getStateEnd({ topicId, partition }));
  };
  // The source's checkpoint ends at 20.
  expect(endsOf(source)).toEqual([20, 20]);
  const first = await mustFork("first", source, [15, 30]);
  const own = objectCommit("data/1-own", 50, [commitRange(first, 0, 15, 40, { leaderEpoch: 1 })]);
  await drive(clock, broker.commitObject(own));
  const second = await mustFork("second", first, [40, 30]);
  expect([endsOf(first), endsOf(second)]).toEqual([
    [15, 20],
    [15, 20],
  ]);
  // From its own checkpoint on, what came before does not matter.
  const later = objectCommit("data/1-later", 60, [commitRange(first, 0, 40, 50, { leaderEpoch: 1, hasCheckpoint: true })]);
  await drive(clock, broker.commitObject(later));
  const third = await mustFork("third", first, [45, 10]);
  expect([endsOf(first), endsOf(second), endsOf(third)]).toEqual([
    [50, 20],
    [15, 20],
    [45, 10],
  ]);
  await expectSameAfterRestart(world);
});

test("objects are garbage when the last of the topics is gone, in any order", async () => {
  for (const order of [
    [0, 1, 2],
    [2, 1, 0],
    [1, 2, 0],
  ]) {
    const { broker, source, mustFork, remove } = await startWorld();
    const first = await mustFork("first", source, [30, 30]);
    const topics = [source, first, await mustFork("second", first, [15, 0])];
    for (const [step, at] of order.entries()) {
      expect(broker.image.parts.garbage.size).toBeLessThan(3);
      await remove(topics[at]!);
      if (step < 2) expect(referencesOf(broker).some((references) => references > 0)).toBe(true);
    }
    expect(referencesOf(broker)).toEqual([0, 0, 0]);
  }
});

test("a merge of the source leaves the fork where it is", async () => {
  const world = await startWorld();
  const { broker, source, mustFork, replace } = world;
  const forked = await mustFork("fork", source, [30, 30]);
  const before = [...broker.image.getPartitionState(forked, 0)!.ranges];
  expect(await replace(source, "data/1-merged")).toEqual([true]);
  expect([...broker.image.getPartitionState(forked, 0)!.ranges]).toEqual(before);
  await expectSameAfterRestart(world);
});

test("a fork is refused where the source is not complete, and the first possible offset is said", async () => {
  const { clock, broker, source, fork } = await startWorld();
  const starts = [{ topicId: source, partition: 1, leaderEpoch: 0, offset: 12, releaseBelow: 0 }];
  await drive(clock, broker.advanceLogStarts(starts, DEADLINE_MS));
  const messageOf = async (...args: Parameters<typeof fork>): Promise<string> => {
    const outcome = await fork(...args);
    return outcome.kind === "invalid-fork" ? outcome.message : outcome.kind;
  };
  expect(await messageOf("f", source, [30, 11])).toContain("source-1 is no longer complete below offset 12");
  expect(await messageOf("f", source, [31, 30])).toContain("source-0 ends at offset 30");
  expect(await messageOf("f", source, [30, 30], 3)).toContain("has 2 partitions");
  expect(await messageOf("f", "AAAAAAAAAAAAAAAAAAAAAA", [30, 30])).toContain("deleted");
  const stream = { topicId: source, partition: 0 };
  const objectKeys = [0, 1].map((index) => `data/1-${source}-${index}`);
  const replacement = { stream, baseOffset: 0, endOffset: 20, maxTimestampMs: 5, sizeBytes: 7, objectKeys, checkpointKey: undefined };
  const compaction = { policy: undefined, endOffset: 20, forkLimit: 20 };
  await drive(clock, broker.replaceRanges({ objectKey: "data/1-c", objectSizeBytes: 9, replacements: [replacement], compaction }));
  expect(await messageOf("f", source, [19, 30])).toContain("source-0 is no longer complete below offset 20");
  expect(await messageOf("f", source, [20, 12])).toBe("done");
  expect(broker.getCompactedEnd({ topicId: broker.image.getTopic("f")!.topicId, partition: 0 })).toBe(20);
});

test("a topic is not forked where log compaction would leave the fork without records, also after a run that was given up", async () => {
  const world = await startWorld();
  const { clock, broker, source, fork } = world;
  const stream = { topicId: source, partition: 0 };
  const compact = (at: number, endOffset: number | undefined, forkLimit: number): Promise<readonly boolean[]> => {
    const objectKeys = [`data/1-${source}-${at}`];
    const range = { baseOffset: at * 10, endOffset: at * 10 + 10, maxTimestampMs: 5, sizeBytes: 7 };
    const compaction = { policy: undefined, endOffset, forkLimit };
    const replacements = [{ stream, ...range, objectKeys, checkpointKey: undefined }];
    return drive(clock, broker.replaceRanges({ objectKey: `data/1-c${at}`, objectSizeBytes: 9, replacements, compaction }));
  };
  expect(await compact(0, undefined, 30)).toEqual([true]);
  expect(await fork("early", source, [29, 30])).toMatchObject({ message: expect.stringContaining("complete below offset 30") });
  // What the next run must look at has not changed.
  expect(broker.getCompactedEnd(stream)).toBe(0);
  expect(await fork("late", source, [30, 30])).toMatchObject({ kind: "done" });
  // A shorter run does not bring back what the longer one has removed.
  expect(await compact(1, 20, 20)).toEqual([true]);
  expect(broker.getCompactedEnd(stream)).toBe(20);
  expect(await fork("between", source, [25, 30])).toMatchObject({ message: expect.stringContaining("complete below offset 30") });
  // Transactions that end behind the committed end.
  expect(await compact(2, 30, 35)).toEqual([true]);
  expect(await fork("open", source, [30, 30])).toMatchObject({ message: expect.stringContaining("complete below offset 35") });
  await expectSameAfterRestart(world);
});
