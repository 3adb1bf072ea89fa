// Slow: `npm test` leaves this file to CI.
/** The way back from log compaction in the metadata log: what is kept, for how long, and what a restored topic refers to. */
import { expect, test } from "bun:test";
import { countUncleanedReferences, describeReference, findReferences } from "../../../src/audit/references.ts";
import { findLastExpired } from "../../../src/controller/gc/uncleaned-expiry.ts";
import type { UncleanedStep } from "../../../src/metadata/entities.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { commitRange, createTopic, DEADLINE_MS, drive, objectCommit, openCluster, startBroker } from "./cluster-harness.ts";

const HOUR_MS = 3_600_000;

async function startWorld(more: { readonly snapshotEverySlots?: number } = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock, garbageGraceMs: HOUR_MS, ...more }));
  const topicId = await drive(clock, createTopic(broker, "source"));
  const rangesOf = (id = topicId) => [...broker.image.getPartitionState(id, 0)!.ranges];
  let count = 0;
  /** Ten more offsets. Answers the object's key, as `replace` does. */
  const upload = async (): Promise<string> => {
    const end = broker.image.getPartition(topicId, 0)!.committedEndOffset;
    const key = `data/1-${++count}`;
    await drive(clock, broker.commitObject(objectCommit(key, count, [commitRange(topicId, 0, end, end + 10, { hasCheckpoint: true })])));
    return key;
  };
  const replace = async (how: "merge" | "clean", baseOffset: number, endOffset: number): Promise<string> => {
    const objectKeys = rangesOf().flatMap((range) =>
      range.baseOffset >= baseOffset && range.endOffset <= endOffset ? [range.object.key] : [],
    );
    const replacement = {
      stream: { topicId, partition: 0 },
      baseOffset,
      endOffset,
      maxTimestampMs: 5,
      sizeBytes: 7,
      objectKeys,
      checkpointKey: undefined,
    };
    const compaction = how === "clean" ? { compaction: { policy: undefined, endOffset, forkLimit: endOffset } } : {};
    const objectKey = `data/1-${++count}`;
    expect(
      await drive(clock, broker.replaceRanges({ objectKey, objectSizeBytes: 100, replacements: [replacement], ...compaction })),
    ).toEqual([true]);
    return objectKey;
  };
  const tryRestore = async () => {
    const fork = { sourceTopicId: topicId, endOffsets: [broker.image.getPartition(topicId, 0)!.committedEndOffset], isUncleaned: true };
    const topic = { name: `restored-${++count}`, partitionCount: 1, replicationFactor: 1, configs: new Map(), fork };
    return (await drive(clock, broker.createTopics([topic], DEADLINE_MS)))[0]!;
  };
  /** What a restored topic is made of. It is deleted again. */
  const restore = async () => {
    const outcome = await tryRestore();
    if (outcome.kind !== "done") throw new Error(JSON.stringify(outcome));
    const id = outcome.topic.topicId;
    const found = { keys: rangesOf(id).map(({ object }) => object.key), compaction: broker.image.getPartition(id, 0)!.compaction };
    await drive(clock, broker.deleteTopics([id], DEADLINE_MS));
    return found;
  };
  const wait = (hours: number) => drive(clock, clock.sleep(hours * HOUR_MS), HOUR_MS / 4);
  const purgedEnd = () => broker.image.getPartition(topicId, 0)!.compaction?.purgedEndOffset;
  return { clock, store, broker, topicId, rangesOf, upload, replace, tryRestore, restore, wait, purgedEnd };
}

test("a restore undoes the runs of the last day, and aborted transactions are forgotten only below them", async () => {
  const { broker, upload, replace, tryRestore, restore, wait, purgedEnd } = await startWorld();
  const old = [await upload(), await upload()];
  const cleaned = await replace("clean", 0, 20);
  await wait(12);
  const newer = [await upload(), await upload()];
  await replace("clean", 0, 30);
  expect(await restore()).toEqual({ keys: [...old, ...newer], compaction: undefined });
  expect(purgedEnd()).toBe(0);
  await wait(18);
  expect(await restore()).toEqual({ keys: [cleaned, ...newer], compaction: { completeFromOffset: 20, purgedEndOffset: 20 } });
  expect(purgedEnd()).toBe(20);
  expect(old.map((key) => broker.describeObject(key))).toEqual([undefined, undefined]);
  await wait(12);
  expect(await tryRestore()).toMatchObject({ kind: "invalid-fork", message: expect.stringContaining("was not compacted within") });
  expect([purgedEnd(), broker.image.parts.objects.size]).toEqual([30, 2]);
});

test("the steps tell when log compaction has passed an offset, until they are released", async () => {
  const { clock, broker, topicId, upload, replace, wait } = await startWorld();
  const findHoursAgo = () =>
    [5, 10, 15].map((offset) => {
      const atMs = broker.image.findCompactionMs(topicId, 0, offset);
      return atMs && Math.round((clock.wallMs() - atMs) / HOUR_MS);
    });
  for (const endOffset of [10, 20]) {
    await upload();
    await replace("clean", 0, endOffset);
    await wait(10);
  }
  expect(findHoursAgo()).toEqual([20, 10, 10]);
  await wait(10);
  expect(findHoursAgo()).toEqual([undefined, 20, 20]);
});

test("the cleaned end does not fall when a former owner ends a shorter run", async () => {
  const { broker, topicId, upload, replace } = await startWorld();
  for (let count = 0; count < 2; count++) await upload();
  await replace("clean", 10, 20);
  await replace("clean", 0, 10);
  expect(broker.getCompactedEnd({ topicId, partition: 0 })).toBe(20);
});

test("an audit says that only a restore needs a replaced object", async () => {
  const { broker, upload, replace } = await startWorld();
  const key = await upload();
  await upload();
  await replace("clean", 0, 10);
  const references = findReferences(broker.image, new Set([key])).get(key);
  expect(references?.map(describeReference)).toEqual(["source-0 offsets 0 to 9 as they were before log compaction"]);
  expect([...countUncleanedReferences(broker.image)]).toEqual([[broker.describeObject(key)!.number, 1]]);
});

test("random uploads, merges, runs and log starts: a restore has nothing that a recent run has written, and no reference is left over", async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new SeededRandom(seed);
    const { clock, store, broker, topicId, rangesOf, upload, replace, restore, wait } = await startWorld({ snapshotEverySlots: 17 });
    /** By object: the newest run that its content has been through. */
    const compactedAtMs = new Map<string, number>();
    const isRecent = (key: string): boolean => clock.wallMs() - (compactedAtMs.get(key) ?? Number.NEGATIVE_INFINITY) < 24 * HOUR_MS;
    for (let round = 0; round < 25; round++) {
      for (let count = 0; count < 2; count++) await upload();
      const all = rangesOf();
      const some = all.slice(random.nextInt(all.length)).slice(0, 1 + random.nextInt(3));
      const how = random.pick(["merge", "clean"] as const);
      const inheritedMs = Math.max(...some.map(({ object }) => compactedAtMs.get(object.key) ?? Number.NEGATIVE_INFINITY));
      compactedAtMs.set(await replace(how, some[0]!.baseOffset, some.at(-1)!.endOffset), how === "clean" ? clock.wallMs() : inheritedMs);
      const start = { topicId, partition: 0, leaderEpoch: 0, offset: random.nextInt(all.at(-1)!.endOffset), releaseBelow: 0 };
      if (random.chance(15)) await drive(clock, broker.advanceLogStarts([start], DEADLINE_MS));
      if (random.chance(25)) await wait(10);
      if ([...compactedAtMs.keys()].some(isRecent)) expect((await restore()).keys.filter(isRecent)).toEqual([]);
    }
    const { image } = await drive(clock, openCluster({ store, clock, seed: 99 }));
    expect(image.getPartitionState(topicId, 0)!.uncleaned).toEqual(broker.image.getPartitionState(topicId, 0)!.uncleaned);
    await drive(clock, broker.deleteTopics([topicId], DEADLINE_MS));
    expect(broker.image.parts.garbage.size).toBe(broker.image.parts.objects.size);
  }
}, 300_000);

test("steps go early when 1,000 small ranges of recent records follow them", () => {
  const stepsOf = (sizeBytes: number, maxTimestampMs: number) =>
    [1, 2, 3, 4].map(
      (slot) => ({ slot, replacedAtMs: 200, ranges: Array(500).fill({ sizeBytes, maxTimestampMs }) }) as unknown as UncleanedStep,
    );
  expect(findLastExpired(stepsOf(1_000, 150), 100)?.slot).toBe(2);
  expect(findLastExpired(stepsOf(2 ** 20, 150), 100)).toBeUndefined();
  expect(findLastExpired(stepsOf(1_000, 50), 100)).toBeUndefined();
  expect(findLastExpired(stepsOf(1_000, 50), 200)?.slot).toBe(4);
});
