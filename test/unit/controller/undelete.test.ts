/** Hidden forks in the metadata log: what they refer to, when they are made, and when they end. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { listSurplus, MAX_HIDDEN_PARTITIONS, MAX_HIDDEN_TOPICS } from "../../../src/controller/gc/hidden-expiry.ts";
import type { HiddenTopic } from "../../../src/metadata/cluster-metadata.ts";
import { findSourceId } from "../../../src/metadata/edits/topic-fork.ts";
import { TABLE_BINDINGS, type TableBinding } from "../../../src/metadata/maps/table-bindings.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../support/manual-clock.ts";
import {
  commitRange,
  createTopic,
  DEADLINE_MS,
  drive,
  type HarnessOptions,
  objectCommit,
  openCluster,
  startBroker,
} from "./cluster-harness.ts";

const LONG = { policy: "delete", ms: "-1", bytes: "-1" };
const SHORT = { ...LONG, ms: "1" };
const undelete = { keptMs: 1e12, getRetention: () => LONG };

/** A topic with [0, 10) and [10, 20) in two objects. */
async function startWorld(more: Partial<HarnessOptions> = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock, undelete, ...more }));
  const topicId = await drive(clock, createTopic(broker, "source"));
  for (const at of [0, 1]) {
    const range = commitRange(topicId, 0, 10 * at, 10 * at + 10, { hasCheckpoint: true });
    await drive(clock, broker.commitObject(objectCommit(`data/1-${at}`, at + 1, [range])));
  }
  const remove = (id: string) => drive(clock, broker.deleteTopics([id], DEADLINE_MS));
  const shorten = (id: string) => drive(clock, broker.noteRetentions([{ topicId: id, retention: SHORT, isShortened: true }], DEADLINE_MS));
  const tryFork = async (name: string, sourceTopicId: string, isHidden: boolean) => {
    const endOffsets = broker.image.getTopicOrHidden(sourceTopicId)?.partitions.map((each) => each.committedEndOffset) ?? [0];
    const fork = { sourceTopicId, endOffsets, ...(isHidden && { hiddenSource: "removed" as const }) };
    const topic = { name, partitionCount: endOffsets.length, replicationFactor: 1, configs: new Map(), fork };
    return (await drive(clock, broker.createTopics([topic], DEADLINE_MS)))[0]!.kind;
  };
  const expectSameImage = async (): Promise<void> =>
    expect((await drive(clock, openCluster({ store, clock, seed: 5 }))).image.hashText).toBe(broker.image.hashText);
  return { clock, broker, topicId, remove, shorten, tryFork, expectSameImage };
}

const listHidden = ({ image }: BrokerMetadata) => [...image.hiddenTopics()];
const referencesOf = ({ image }: BrokerMetadata): readonly number[] => [0, 1].map((at) => image.getObject(`data/1-${at}`)!.references);

for (const snapshotEverySlots of [1, 1_000]) {
  test(`hidden forks keep their objects through a chain of undeletions, with a snapshot every ${snapshotEverySlots} slots`, async () => {
    const { clock, broker, topicId, remove, shorten, tryFork, expectSameImage } = await startWorld({ snapshotEverySlots });
    await shorten(topicId);
    // A second owner asks for the same fork.
    await shorten(topicId);
    const [copy] = listHidden(broker);
    expect(listHidden(broker)).toMatchObject([{ name: "source", hidden: { cause: "retention", sizeBytes: 2_000 } }]);
    expect(copy!.configs.get("retention.ms")).toBe("-1");
    await remove(topicId);
    expect(referencesOf(broker)).toEqual([2, 4]);
    expect([broker.image.getTopic("source"), broker.image.hasPartitionsOf("wal-1")]).toEqual([undefined, false]);
    await expectSameImage();

    expect(await tryFork("plain", topicId, false)).toBe("invalid-fork");
    expect(await tryFork("first", copy!.topicId, true)).toBe("done");
    expect(await tryFork("twice", copy!.topicId, true)).toBe("invalid-fork");
    const first = broker.image.getTopic("first")!.topicId;
    expect(await tryFork("live", first, true)).toBe("invalid-fork");
    await remove(first);
    expect(await tryFork("second", first, true)).toBe("done");
    const second = broker.image.getTopicOrHidden(broker.image.getTopic("second")!.topicId)!;
    expect(findSourceId(second, second.partitions[0]!.ranges.get(0).object)).toBe(topicId);
    await drive(clock, broker.removeHidden([topicId, second.topicId], DEADLINE_MS));
    expect(referencesOf(broker)).toEqual([1, 2]);
    await expectSameImage();
  });
}

test("a compacted topic comes back without its steps, also if its fork limit lies above the committed end", async () => {
  const { clock, broker, topicId, remove, tryFork, expectSameImage } = await startWorld({ snapshotEverySlots: 1 });
  const range = { stream: { topicId, partition: 0 }, baseOffset: 0, endOffset: 10, maxTimestampMs: 5, sizeBytes: 7 };
  const replacements = [{ ...range, objectKeys: ["data/1-0"], checkpointKey: undefined }];
  const compaction = { policy: undefined, endOffset: 10, forkLimit: 25 };
  await drive(clock, broker.replaceRanges({ objectKey: "data/1-2", objectSizeBytes: 9, replacements, compaction }));
  await remove(topicId);
  expect(referencesOf(broker)).toEqual([0, 2]);
  await expectSameImage();
  expect(await tryFork("back", topicId, true)).toBe("done");
  const back = broker.image.getTopic("back")!.topicId;
  expect(broker.image.getPartitionState(back, 0)).toMatchObject({ compactedEndOffset: 10, forkLimitOffset: 20 });
  await expectSameImage();
});

test("nothing is kept of an internal topic", async () => {
  const { clock, broker, remove } = await startWorld();
  for (const name of ["__consumer_offsets", "empty"]) await remove(await drive(clock, createTopic(broker, name)));
  expect(listHidden(broker).map(({ name }) => name)).toEqual(["empty"]);
});

test("a topic that a broker with a fast clock has deleted is not kept longer for it", async () => {
  const HOUR_MS = 3_600_000;
  const { clock, broker, topicId, remove } = await startWorld({ undelete: { ...undelete, keptMs: HOUR_MS } });
  clock.wallOffsetMs = 365 * 24 * HOUR_MS;
  await remove(topicId);
  clock.wallOffsetMs = 0;
  await drive(clock, clock.sleep(0.9 * HOUR_MS), 1_000);
  expect(listHidden(broker)).toHaveLength(1);
  await drive(clock, clock.sleep(0.2 * HOUR_MS), 1_000);
  expect(listHidden(broker)).toEqual([]);
});

test.each([
  ["stays with a table that has rows whose records the topic has lost, until the table is dropped", 10, 1],
  ["expires with a table whose rows can all be rebuilt", 0, 0],
])("a deleted topic %s", async (_, logStartOffset, keptCount) => {
  const { clock, broker, topicId, remove } = await startWorld({ undelete: { ...undelete, keptMs: 60_000 } });
  const bind = (binding: TableBinding | undefined) =>
    drive(clock, broker.alterConfigs([TABLE_BINDINGS.change(broker.image, topicId, [[topicId, binding]])], DEADLINE_MS));
  const countLater = async (): Promise<number> => {
    await drive(clock, clock.sleep(600_000), 1_000);
    return listHidden(broker).length;
  };
  await bind({ name: "source", mode: "append", catalog: "built-in", boundAtMs: 0, wholeFrom: 0, uncompactedFrom: 0 });
  await drive(
    clock,
    broker.advanceLogStarts([{ topicId, partition: 0, leaderEpoch: 0, offset: logStartOffset, releaseBelow: 0 }], DEADLINE_MS),
  );
  await remove(topicId);
  expect(await countLater()).toBe(keptCount);
  await bind(undefined);
  expect(await countLater()).toBe(0);
});

test("a deletion is rejected if the topic has accepted records again since its last upload", async () => {
  const { clock, broker, topicId } = await startWorld();
  const deletion = broker.deleteTopics([topicId], DEADLINE_MS, false, new Map([[topicId, "7"]]));
  await expect(drive(clock, deletion)).rejects.toMatchObject({ code: "topic-not-stopped", retryable: true });
  expect(broker.image.getTopic("source")).toBeDefined();
});

test("above a limit the smallest go, the oldest of them first, and never the newest", () => {
  const make = (slot: number, sizeBytes: number, partitionCount = 1) => ({ partitionCount, hidden: { slot, sizeBytes } }) as HiddenTopic;
  const listSlots = (topics: readonly HiddenTopic[]) => listSurplus(topics, new Set(["with-table"])).map(({ hidden }) => hidden.slot);
  const many = Array.from({ length: MAX_HIDDEN_TOPICS + 2 }, (_, slot) => make(slot, slot === 0 ? 1e12 : 0));
  expect(listSlots(many.toReversed())).toEqual([1, 2]);
  expect(listSlots(many.with(1, { ...many[1]!, topicId: "with-table" }))).toEqual([2, 3]);
  expect(listSlots(many.slice(2))).toEqual([]);
  const half = MAX_HIDDEN_PARTITIONS / 2;
  expect(listSlots([make(1, 9, half), make(2, 5, half), make(3, 0, half)])).toEqual([2]);
});
