// Slow: `npm test` leaves this file to CI.
/** Consumers that are behind during an outage, and whose small batches only the device has. */
import { expect, test } from "bun:test";
import { orderByAge } from "../../../../src/api/fetch/cold-rotation.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { MemoryWalDevice } from "../../../../src/storage/wal/memory-wal-device.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { BATCH_BYTES, BacklogWorld, IDS, KIB } from "../backlog-world.ts";
import { drive, expectBatches, NO_LIMIT } from "../storage-harness.ts";

const BATCHES = 16_000;

async function openBacklog() {
  const backlog = await BacklogWorld.open({ wal: { readCacheBytes: 4 << 20 } });
  await backlog.append(BATCHES);
  return backlog;
}

/** Each fetch reads 16 partitions, and the next one names them from one partition later, as librdkafka does. */
async function consume(backlog: BacklogWorld, partitions: readonly number[], fromOffset = 0): Promise<void> {
  const reads = partitions.map((partition) => {
    const [log, model] = [backlog.streams[partition]!, backlog.models[partition]!];
    return { log, model, fromOffset, seenEnd: model.length, target: { maxBytes: 1 << 20 } };
  });
  for (let left = reads; left.length > 0; left = left.filter(({ fromOffset, seenEnd }) => fromOffset < seenEnd)) {
    left.push(left.shift()!);
    const cold = [...left];
    orderByAge(cold);
    const readOne = async (read: (typeof reads)[number]): Promise<void> => {
      read.fromOffset += await expectBatches(await read.log.read(read.fromOffset, NO_LIMIT), read.model, read.fromOffset);
    };
    await drive(backlog.world.clock, Promise.all(cold.slice(0, 16).map(readOne)));
  }
}

const ALL = IDS.map(({ partition }) => partition);

test("a consumer of all partitions reads the WAL about once, with few reads", async () => {
  const backlog = await openBacklog();
  await consume(backlog, ALL);
  expect(backlog.reads.mock.calls.length).toBeLessThan(BATCHES / 50);
  expect(backlog.readBytes).toBeLessThan(1.5 * backlog.world.wal.usedBlocks * WAL_BLOCK_BYTES);
});

test("the members of a group share their reads", async () => {
  const backlog = await openBacklog();
  await Promise.all([0, 1, 2, 3, 4].map((member) => consume(backlog, ALL.slice(40 * member, 40 * member + 40))));
  expect(backlog.reads.mock.calls.length).toBeLessThan(BATCHES / 50);
});

test("a consumer of one partition reads only its own batches", async () => {
  const backlog = await openBacklog();
  await consume(backlog, [7]);
  expect(backlog.readBytes).toBeWithin(50 * BATCH_BYTES, 80 * (BATCH_BYTES + 64));
});

test.each([
  { fault: "cannot be read", read: () => Promise.reject(new Trouble({ code: "wal-device-io", message: "a bad block", retryable: true })) },
  { fault: "arrives damaged", read: async (lengthBytes: number) => new Uint8Array(lengthBytes) },
])("if a chunk $fault, its batches are read by themselves", async ({ read }) => {
  const backlog = await openBacklog();
  const { device } = backlog.world;
  let chunkReads = 0;
  backlog.reads.mockImplementation((offset, lengthBytes) => {
    if (lengthBytes < 256 * KIB) return MemoryWalDevice.prototype.read.call(device, offset, lengthBytes);
    chunkReads += 1;
    return read(lengthBytes);
  });
  await consume(backlog, ALL.slice(0, 20));
  expect(chunkReads).toBeWithin(20, 50);
});

test("a cached chunk is not taken for the same place in the next pass over the device", async () => {
  const backlog = await BacklogWorld.open({ deviceBlocks: 700, ringBlocks: 64, wal: { readCacheBytes: 16 << 20 } });
  backlog.endOutage();
  for (let pass = 0; pass < 4; pass++) {
    await backlog.append(4_000);
    await consume(backlog, ALL, 20 * pass);
  }
  expect(backlog.world.wal.headLsn).toBeGreaterThan(2 * 700);
  expect(backlog.gate.rangedReads).toBe(0);
});

test("the cache is freed when nobody reads", async () => {
  const backlog = await openBacklog();
  await consume(backlog, ALL);
  const buffers = await Promise.all(backlog.reads.mock.results.map(({ value }) => value as Promise<Uint8Array>));
  const countHeld = (): number => buffers.filter(({ length }) => length > 0).length;
  expect(countHeld()).toBe(16);
  await backlog.world.clock.advance(20_000);
  expect(countHeld()).toBe(0);
});
