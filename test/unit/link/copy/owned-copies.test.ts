import { expect, test } from "bun:test";
import { patchOffsetAndEpoch } from "../../../../src/partition/batch/batch-layout.ts";
import { makeMarker } from "../../../../src/partition/batch/control-batch.ts";
import { TRANSACTIONAL_BIT } from "../../../../src/protocol/record-batch.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { CopyWorld, type CopyWorldOptions } from "./copy-world.ts";

const COMPACTED = { "cleanup.policy": "compact", "delete.retention.ms": "6000" };

/** Partition 0 has two records at both sides. */
async function following(options: CopyWorldOptions = {}): Promise<CopyWorld> {
  const world = new CopyWorld(options);
  for (const value of ["a", "b"]) world.source.write(0, value);
  await world.run(200);
  expect(world.report.endOffset).toBe(2);
  return world;
}

function listSource({ source }: CopyWorld, partition = 0): Uint8Array[] {
  return source.logs[partition]!.batches.map(({ bytes }) => bytes);
}

for (const isOld of [false, true]) {
  test(`batches keep their bytes across a change of leader and a lost session, ${isOld ? "without" : "with"} topic ids`, async () => {
    const world = await following({ partitions: 2, isOld });
    Object.assign(world.source.logs[0]!, { leaderId: 2, epoch: 1 });
    world.source.write(0, "c");
    await world.run(600);
    world.source.sessions.clear();
    for (const value of ["d", "e"]) {
      for (const partition of [0, 1]) world.source.write(partition, value);
      await world.run(200);
    }
    for (const partition of [0, 1]) expect(world.readBatches(partition)).toEqual(listSource(world, partition));
    expect(world.report).toMatchObject({ endOffset: 5, sourceEndOffset: 5, bytesLeft: 0, problem: null });
    expect(world.copies.isFollowing(world.id)).toBe(true);
  });
}

test("idle partitions are not named in fetches, and a new record waits for no timer and no earlier flush", async () => {
  const world = await following({ partitions: 50 });
  await world.run(1_000);
  expect(world.source.fetches.at(-1)?.topics).toEqual([]);
  world.storage.isDurableAtOnce = false;
  const answers: boolean[] = [];
  void world.copies.awaitCopied(world.id, 4, 1_000).then((isCopied) => answers.push(isCopied));
  for (const value of ["c", "d"]) {
    world.source.write(0, value);
    await world.clock.settle();
  }
  expect([world.logs[0]!.logEndOffset, answers]).toEqual([4, []]);
  world.storage.release();
  await world.clock.settle();
  expect(answers).toEqual([true]);
});

test("a batch that was damaged on its way is fetched again, and nothing behind it is appended before", async () => {
  const world = await following();
  world.source.falsify = ({ responses }) => {
    const records = responses[0]!.partitions[0]!.records as Uint8Array;
    records[records.length - 1]! ^= 1;
    world.source.falsify = () => {};
    world.source.write(0, "d");
  };
  world.source.write(0, "c");
  await world.run(300);
  expect(world.readBatches()).toEqual(listSource(world));
  expect([world.entry.state, world.report.endOffset]).toEqual(["copying", 4]);
});

const STOPS: [string, string, (world: CopyWorld) => unknown][] = [
  ["a damaged batch", "batch-damaged", ({ source }) => source.write(0, "c").fill(7, 62)],
  ["an old message format", "batch-format-old", ({ source }) => source.write(0, "c", { magic: 1 })],
  ["a new topic id", "source-recreated", ({ source }) => Object.assign(source, { topicId: "AnotherTopicAnotherToA" })],
  ["an offset above the source's end", "source-truncated", ({ source }) => Object.assign(source.logs[0]!, { end: 1 })],
  [
    "a new leader with other records",
    "source-truncated",
    ({ source }) => {
      Object.assign(source.logs[0]!, { batches: source.logs[0]!.batches.slice(0, 1), end: 1, epoch: 1 });
      for (const value of ["x", "y"]) source.write(0, value);
    },
  ],
];

for (const [what, code, breakSource] of STOPS) {
  test(`${what} stops the topic and keeps its records`, async () => {
    const world = await following({ partitions: 2 });
    breakSource(world);
    await world.run(1_500);
    expect(world.entry).toMatchObject({ state: "stopped", stop: { code } });
    expect(world.report).toMatchObject({ endOffset: 2, problem: { code } });
    expect(world.source.fetches.length).toBeLessThan(20);
    expect(await world.copies.awaitCopied(world.id, 3, 1_000)).toBe(false);
  });
}

test("a topic's deletion at the source is a problem, and is not copied", async () => {
  const world = await following();
  world.source.hasTopic = false;
  await world.run(2_000);
  expect([world.entry.state, world.report.endOffset, world.report.problem?.code]).toEqual(["copying", 2, "source-topic-missing"]);
});

test.each([
  { isOld: false, expected: ["copying", undefined, 3] },
  { isOld: true, expected: ["stopped", "source-recreated", 2] },
])("a topic that the source lists again is copied on only if its id proves it the same (%#)", async ({ isOld, expected }) => {
  const world = await following({ isOld });
  await world.followListing(false);
  expect(world.entry.state).toBe("copying");
  world.source.hasTopic = false;
  await world.run(2_000);
  await world.followListing(false);
  expect([world.entry.stop?.code, world.readMetric("weir_link_lag_seconds")]).toEqual(["source-deleted", 0]);
  world.source.hasTopic = true;
  world.source.write(0, "c");
  await world.followListing(true);
  expect<unknown>([world.entry.state, world.entry.stop?.code, world.report.endOffset]).toEqual(expected);
});

test("an empty partition gets the source's start, and only later deletions count as skipped", async () => {
  const world = new CopyWorld();
  Object.assign(world.source.logs[0]!, { start: 5e9, end: 5e9 });
  await world.run(200);
  expect(world.report).toMatchObject({ logStartOffset: 5e9, endOffset: 5e9, skippedOffsets: 0 });
  Object.assign(world.source.logs[0]!, { start: 5e9 + 7, end: 5e9 + 7 });
  world.source.write(0, "a");
  await world.run(300);
  expect(world.report).toMatchObject({ logStartOffset: 5e9 + 7, endOffset: 5e9 + 8, skippedOffsets: 7 });
  expect(world.readMetric("weir_link_skipped_offsets_total")).toBe(7);
  expect(world.logger.names()).toEqual(["link.offsets-skipped"]);
});

for (const [awayMs, removed, state] of [
  [8_000, 1, "stopped"],
  [8_000, 0, "copying"],
  [1_000, 1, "copying"],
] as const) {
  test(`a compacted topic is ${state} after ${awayMs} ms in which the source removed ${removed} records`, async () => {
    const world = await following({ topicConfigs: COMPACTED });
    world.source.setDown(true);
    await world.run(awayMs);
    world.source.logs[0]!.end += removed;
    world.source.write(0, "c");
    world.source.setDown(false);
    await world.run(3_000);
    expect([world.entry.state, world.report.endOffset]).toEqual([state, state === "stopped" ? 2 : 3 + removed]);
  });
}

/** Each producer has an open transaction with one copied record. The source then removes `removed`, and writes a batch for each of `later`, behind a gap of one offset. */
async function removeBehindCopy(producerIds: readonly bigint[], removed: readonly number[], later = [-1n]) {
  const world = new CopyWorld({ topicConfigs: COMPACTED });
  const [log, atSource] = [world.logs[0]!, world.source.logs[0]!];
  atSource.stableEnd = 0;
  for (const producerId of producerIds) world.source.write(0, "open", { producerId, producerEpoch: 0, attributes: TRANSACTIONAL_BIT });
  await world.run(200);
  atSource.batches = atSource.batches.filter(({ offset }) => !removed.includes(offset));
  for (const producerId of later) {
    atSource.end += 1;
    world.source.write(0, "later", { producerId, producerEpoch: 0 });
  }
  await world.run(1_000);
  const aborted = log.listAborted(0, log.logEndOffset).map(({ producerId }) => producerId);
  return { aborted, open: log.listOpenTransactions().map(({ producerId }) => producerId), stop: world.entry.stop?.code };
}

test("at a gap, a transaction is aborted only if the source has none of its copied records", async () => {
  expect(await removeBehindCopy([7n, 8n, 9n], [1])).toEqual({ aborted: [8], open: [7, 9], stop: undefined });
});

test("short gaps go to the transactions in the order of their producers' next batches", async () => {
  expect(await removeBehindCopy([7n, 8n, 9n], [0, 1, 2], [9n, -1n, 8n])).toEqual({ aborted: [9, 8, 7], open: [], stop: undefined });
});

test("a gap that is too short for the markers stops the topic", async () => {
  expect(await removeBehindCopy([7n, 8n], [0, 1])).toEqual({ aborted: [], open: [7, 8], stop: "source-markers-lost" });
});

test("the lag grows while the source is away, and a restart does not lower it", async () => {
  const world = await following();
  const followingAtMs = world.clock.wallMs();
  world.source.setDown(true);
  await world.run(6_000);
  expect(world.readMetric("weir_link_lag_seconds")).toBeGreaterThanOrEqual(6);
  expect([world.copies.isFollowing(world.id), world.report.problem?.code]).toEqual([false, "broker-unreachable"]);
  world.restart();
  await world.run(100);
  expect(world.report.lagMs).toBeNull();
  world.change({ followingAtMs });
  expect(world.report.lagMs).toBeGreaterThanOrEqual(6_100);
});

test("the time of following is stored seldom, and only while all partitions follow", async () => {
  const world = await following({ topicConfigs: COMPACTED });
  const firstMs = world.clock.wallMs();
  for (const pauseMs of [0, 1_000]) {
    await world.run(pauseMs);
    await world.storeFollowingTime();
    expect(world.entry.followingAtMs).toBe(firstMs);
  }
  world.source.setDown(true);
  await world.run(5_000);
  await world.storeFollowingTime();
  expect(world.entry.followingAtMs).toBe(firstMs);
  world.source.setDown(false);
  await world.run(3_000);
  await world.storeFollowingTime();
  expect(world.entry.followingAtMs).toBe(world.clock.wallMs());
});

test("catchUp waits for no long poll, and for what is not durable", async () => {
  const world = await following();
  const ends: number[][] = [];
  const catchUp = () => void world.copies.catchUp([world.topicId], 500).then((all) => ends.push(all.map(({ endOffset }) => endOffset)));
  catchUp();
  await world.clock.settle();
  expect(ends).toEqual([[2]]);
  world.storage.isDurableAtOnce = false;
  world.source.write(0, "c");
  catchUp();
  await world.run(600);
  catchUp();
  await world.run(100);
  world.storage.release();
  await world.clock.settle();
  expect(ends).toEqual([[2], [], [3]]);
});

test("a new leader epoch is noticed at a source whose fetch sessions do not check it", async () => {
  const world = await following({ isOld: true });
  await world.run(1_000);
  world.source.logs[0]!.epoch += 1;
  world.source.write(0, "c");
  await world.run(1_000);
  const caughtUp = world.copies.catchUp([world.topicId], 500);
  await world.run(600);
  expect((await caughtUp).map(({ endOffset }) => endOffset)).toEqual([3]);
});

test("a promoting topic with an unanswered forwarded batch does not catch up", async () => {
  const world = await following();
  world.change({ state: "promoting" });
  world.copies.beforePromotion(async () => false);
  expect(await world.copies.catchUp([world.topicId], 500)).toEqual([]);
});

test("backfill, markers and forwarded batches are no direct writes", async () => {
  const world = await following();
  const { source, copies, id } = world;
  copies.noteForwarded(id, 2, 3);
  source.write(0, "acknowledged first");
  copies.noteForwarding(id);
  source.write(0, "copied first");
  const marker = makeMarker(
    { producerId: 1, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 0 },
    1,
    false,
    tableCrc32c,
  );
  patchOffsetAndEpoch(marker, 4, 0);
  source.logs[0]!.batches.push({ offset: source.logs[0]!.end++, epoch: 0, bytes: marker });
  await world.run(100);
  expect(world.report).toMatchObject({ endOffset: 5, directWriteAgeMs: null });
  copies.noteForwarded(id, 3, 4);
  await world.run(3_000);
  expect(world.report.directWriteAgeMs).toBeNull();
  source.write(0, "direct");
  await world.clock.settle();
  await world.run(100);
  expect(world.report.directWriteAgeMs).toBe(100);
});

test("backfill keeps to its rate, takes turns, and pauses while the WAL is half full", async () => {
  const world = new CopyWorld({ partitions: 3, settings: { "link.bytes.per.second": "65536" } });
  for (let count = 0; count < 40; count++) for (const partition of [0, 1]) world.source.write(partition, "x".repeat(4_000));
  await world.run(2_000);
  expect(world.readMetric("weir_link_copied_bytes_total")).toBeWithin(100_000, 160_000);
  expect(Math.abs(world.logs[0]!.logEndOffset - world.logs[1]!.logEndOffset)).toBeLessThanOrEqual(4);
  world.wal.usedBlocks = 50;
  const before = world.logs.map(({ logEndOffset }) => logEndOffset);
  world.source.write(2, "following");
  await world.run(1_000);
  expect(world.logs.map(({ logEndOffset }) => logEndOffset)).toEqual([before[0]!, before[1]!, 1]);
  world.wal.usedBlocks = 0;
  await world.run(5_000);
  for (const partition of [0, 1]) expect(world.readBatches(partition)).toEqual(listSource(world, partition));
});

test("no fetch is sent during the source's throttle time", async () => {
  const world = await following();
  world.source.falsify = (response) => Object.assign(response, { throttleTimeMs: 1_000 });
  world.source.write(0, "c");
  const count = world.source.fetches.length;
  await world.run(900);
  expect([world.report.endOffset, world.source.fetches.length]).toEqual([3, count]);
  await world.run(200);
  expect(world.source.fetches.length).toBe(count + 1);
});

test("a frozen partition goes on after the freeze, and a promoted one leaves no connection", async () => {
  const world = await following();
  world.logs[0]!.freeze();
  world.source.write(0, "c");
  await world.run(200);
  expect(world.report.endOffset).toBe(2);
  world.logs[0]!.unfreeze();
  await world.run(600);
  expect(world.report.endOffset).toBe(3);
  world.change({ state: "promoted" });
  await world.run(1_500);
  expect([world.copies.report("old"), world.source.connections.size, world.clock.timerCount]).toEqual([[], 0, 0]);
});

test("garbage from the source is no bug, and is not stored", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed);
    const world = await following();
    world.source.falsify = (response) => {
      const row = response.responses[0]?.partitions[0];
      const lies = [
        { records: random.fillBytes(new Uint8Array(random.nextInt(200))) },
        { records: listSource(world)[0] },
        { records: null, highWatermark: -5n },
        { highWatermark: 2n ** 62n, logStartOffset: 2n ** 62n },
        { logStartOffset: 2n ** 40n, lastStableOffset: -9n },
        { partitionIndex: 77 },
        { errorCode: 999 },
      ];
      if (row !== undefined) Object.assign(row, lies[random.nextInt(lies.length)]);
    };
    world.source.write(0, "c");
    await world.run(500);
    expect(world.readBatches()).toEqual(listSource(world).slice(0, world.report.endOffset));
    expect([world.report.logStartOffset, world.source.fetches.length < 100]).toEqual([0, true]);
  }
});

test.each([
  ["latestWallMs", 86_400_000],
  ["earliestWallMs", -86_400_000],
] as const)("a clock whose %s is a day off stops no compacted topic", async (bound, offMs) => {
  const world = await following({ topicConfigs: COMPACTED });
  world.clock[bound] = () => world.clock.wallMs() + offMs;
  await world.storeFollowingTime();
  world.restart();
  world.source.logs[0]!.end += 1;
  world.source.write(0, "c");
  await world.run(3_000);
  expect([world.entry.state, world.report.endOffset]).toEqual(["copying", 4]);
});
