// Slow: `npm test` leaves this file to CI.
/** A backlog of small batches that has left the ring is read from the device once, and in order. */
import { expect, spyOn, test } from "bun:test";
import { tryReadUploadProof } from "../../../../src/storage/upload/object-keys.ts";
import { WalOrderPlanner } from "../../../../src/storage/upload/wal-order.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { BacklogWorld, IDS, KIB } from "../backlog-world.ts";
import { drive, settleTurns, type WorldOptions } from "../storage-harness.ts";

const BATCHES = 16_000;

function expectOnePass(backlog: BacklogWorld, walBytes: number): void {
  expect(backlog.readBytes).toBeWithin(walBytes / 2, walBytes);
  expect(backlog.reads.mock.calls.length).toBeLessThan(walBytes / (64 * KIB));
}

test("after an outage the WAL is read once, and is freed in steps", async () => {
  const backlog = await BacklogWorld.open();
  const { wal, metadata } = backlog.world;
  await backlog.append(BATCHES);
  const walBytes = wal.usedBlocks * WAL_BLOCK_BYTES;
  backlog.endOutage();
  await backlog.awaitEmptyWal();
  expectOnePass(backlog, walBytes);
  const positions = metadata.commits.map(({ walCommitted }) => walCommitted.lsn);
  expect(Math.max(...positions.map((lsn, at) => lsn - (positions[at - 1] ?? 0)))).toBeLessThan(wal.capacityBlocks / 8);
  await backlog.expectAllUploaded();
});

test("an upload that was planned by partition, and has left the ring while it waited, is planned again", async () => {
  const storage = { uploadSizeBytes: 128 * KIB, maxParallelUploads: 1, cutRoom: { maxBytes: 900 * KIB, ringBytes: 1 << 30 } };
  const backlog = await BacklogWorld.open({ storage });
  await backlog.append(6_000, 25);
  const walBytes = backlog.world.wal.usedBlocks * WAL_BLOCK_BYTES;
  backlog.endOutage();
  await backlog.awaitEmptyWal();
  const rangeCounts = backlog.world.metadata.commits.map(({ ranges }) => ranges.length);
  // Two of the 25 partitions had begun with objects of their own.
  expect(rangeCounts.slice(0, 3)).toEqual([1, 1, 23]);
  expectOnePass(backlog, walBytes);
  await backlog.expectAllUploaded();
});

test("the checkpoints of waiting uploads take about as much memory as one object", async () => {
  const backlog = await BacklogWorld.open();
  let takenBytes = 0;
  for (const stream of backlog.streams) {
    const takeCheckpoint = (): Uint8Array => {
      takenBytes += 2 * KIB;
      return new Uint8Array(2 * KIB);
    };
    Object.assign((stream as unknown as { log: object }).log, { checkpointSource: { takeCheckpoint } });
  }
  await backlog.append(24_000);
  // Four uploads are stuck. Without the limit, nine more cuts would wait.
  expect(takenBytes).toBeLessThanOrEqual((4 + 2) * IDS.length * 2 * KIB);
  backlog.endOutage();
  await backlog.awaitEmptyWal();
});

test("after a restart, uploads wait until the partitions are open, and read the WAL once", async () => {
  const before = await BacklogWorld.open();
  await before.append(BATCHES);
  const backlog = await before.restart();
  const { wal, clock } = backlog.world;
  const walBytes = wal.usedBlocks * WAL_BLOCK_BYTES;
  for (const id of IDS) {
    backlog.openOne(id);
    await clock.advance(50);
    await settleTurns(clock, 3);
  }
  await backlog.awaitEmptyWal();
  expectOnePass(backlog, walBytes);
  await backlog.expectAllUploaded();
});

test("a recovered partition that cannot be opened delays the others' upload for seconds only", async () => {
  const before = await BacklogWorld.open();
  await before.append(4_000);
  const backlog = await before.restart();
  const { clock, storage } = backlog.world;
  for (const id of IDS.slice(1)) backlog.openOne(id);
  for (let ms = 0; ms < 6_000; ms += 100) {
    await clock.advance(100);
    await settleTurns(clock, 10);
  }
  expect([storage.getWaitingBytes(IDS.slice(1)), storage.isRecovering(IDS[0]!)]).toEqual([0, true]);
});

test("a failed read of the backlog is retried", async () => {
  const backlog = await BacklogWorld.open();
  await backlog.append(8_000);
  backlog.reads.mockResolvedValueOnce(new Uint8Array(256 * KIB));
  backlog.endOutage();
  await backlog.awaitEmptyWal();
  expect(backlog.world.logger.names()).toContain("wal.unreadable");
  await backlog.expectAllUploaded();
});

test("a WAL is full at its limit of batches, also after a restart, and has room again after an upload", async () => {
  const wal = { maxEntries: 3_000 };
  const before = await BacklogWorld.open({ wal });
  expect(await before.append(4_000)).toBeWithin(2_900, 3_001);
  const backlog = await before.restart({ wal });
  const { storage, clock } = backlog.world;
  const reserved = storage.reserve(100, 1);
  expect(storage.state.kind).toBe("wal-full");
  for (const id of IDS) backlog.openOne(id);
  (await drive(clock, reserved)).release();
  expect(await backlog.append(2_500)).toBe(2_500);
});

test("a WAL that is full of batches says so, and has room again after the first of several uploads", async () => {
  const backlog = await BacklogWorld.open({ wal: { maxEntries: 2_000 }, storage: { uploadSizeBytes: 32 * KIB, maxParallelUploads: 1 } });
  const { storage, logger, metadata, wal } = backlog.world;
  await backlog.append(3_000);
  void storage.reserve(100, 1).then((reservation) => reservation.release());
  expect(logger.events.find(({ event }) => event === "wal.full")?.fields?.batches).toBeWithin(1_900, 2_001);
  const usedBlocks = wal.headLsn;
  backlog.endOutage();
  await backlog.awaitEmptyWal();
  const positions = metadata.commits.map(({ walCommitted }) => walCommitted.lsn);
  expect(Math.max(...positions.map((lsn, at) => lsn - (positions[at - 1] ?? 0)))).toBeLessThan(usedBlocks / 8);
});

/** The backlog of a restart, whose partitions are open. The bucket is unavailable again. */
async function restartIntoOutage(options?: WorldOptions): Promise<BacklogWorld> {
  const before = await BacklogWorld.open();
  await before.append(BATCHES);
  const backlog = await before.restart(options);
  backlog.gate.holds = true;
  for (const id of IDS) backlog.openOne(id);
  await backlog.world.clock.advance(200);
  await settleTurns(backlog.world.clock);
  return backlog;
}

test("an object of a backlog is planned only when it begins", async () => {
  using planned = spyOn(WalOrderPlanner.prototype, "planNext");
  const backlog = await restartIntoOutage();
  expect(planned).toHaveBeenCalledTimes(4);
  backlog.endOutage();
  await backlog.awaitEmptyWal();
  expect(planned.mock.calls.length).toBeGreaterThan(10);
});

test("only the last object of a backlog moves the WAL's position, and tells a backup that its cut is whole", async () => {
  const backlog = await restartIntoOutage();
  backlog.endOutage();
  await backlog.awaitEmptyWal();
  const seen = backlog.world.metadata.commits.map(({ objectKey, walCommitted }) => [
    walCommitted.lsn > 0,
    tryReadUploadProof(objectKey)?.endsCut,
  ]);
  expect(seen).toEqual(seen.map((_, at) => [at === seen.length - 1, at === seen.length - 1]));
});

test("a hand-over of a backlog is sent with its last object", async () => {
  const before = await BacklogWorld.open();
  await before.append(BATCHES);
  const backlog = await before.restart();
  const { storage, metadata, clock } = backlog.world;
  for (const id of IDS) backlog.openOne(id);
  const commitCounts: number[] = [];
  using commits = spyOn(metadata, "commitObject");
  await drive(
    clock,
    storage.flushStreams(IDS, () => commitCounts.push(commits.mock.calls.length), new AbortController().signal),
  );
  expect(commitCounts).toEqual([metadata.commits.length]);
  expect(metadata.commits.length).toBeGreaterThan(10);
});

test("after a second crash, the recovered batches that were uploaded count against the limit of their index", async () => {
  const first = await restartIntoOutage();
  const { gate, world } = first;
  while (world.metadata.commits.length < 8) {
    if (gate.held.length > 0) gate.let(0);
    await world.clock.advance(5);
    await settleTurns(world.clock);
  }
  const backlog = await first.restart({ storage: { retainedIndexBytes: 0 } });
  for (const id of IDS) backlog.openOne(id);
  for (const { localStartOffset, committedEndOffset } of backlog.streams) expect(localStartOffset).toBe(Math.max(committedEndOffset, 1));
  await backlog.awaitEmptyWal();
  await backlog.expectAllUploaded();
});
