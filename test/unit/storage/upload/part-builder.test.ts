/** What zstd cannot make much smaller is stored as it is, and then only tried now and then, stream by stream. */
import { expect, test } from "bun:test";
import type { BlockJobs } from "../../../../src/base/jobs.ts";
import type { Stream } from "../../../../src/storage/types.ts";
import {
  drive,
  makeBatch,
  openStream,
  openWorld,
  STREAM_A,
  STREAM_B,
  settleTurns,
  syncJobs,
  tryAppendBatch,
  type World,
} from "../storage-harness.ts";

/** "Compresses" to the share of the length that the test sets. */
class SharingJobs implements BlockJobs {
  share = 1;
  calls = 0;
  cpuMs = 0;
  readonly unpackBlock = syncJobs.unpackBlock;
  readonly copySpans = syncJobs.copySpans;

  async zstdCompressBlocks(_bytes: Uint8Array, spans: Uint32Array, _level: number, maxShare: number): Promise<number> {
    this.calls += 1;
    if (this.share < maxShare) spans[1] = Math.floor(spans[1]! * this.share);
    return this.cpuMs;
  }
}

/** One block an object; answers how many compressions each took. */
async function upload(world: World, jobs: SharingJobs, stream: Stream, count: number): Promise<number[]> {
  const tried: number[] = [];
  for (let i = 0; i < count; i += 1) {
    const before = jobs.calls;
    expect(tryAppendBatch(world, stream, makeBatch(stream.nextOffset, 1, 1, 1000))).toBe(true);
    await world.clock.advance(1_000);
    await settleTurns(world.clock);
    tried.push(jobs.calls - before);
  }
  return tried;
}

test("a stream that does not compress is tried once in sixteen blocks, until it does", async () => {
  const jobs = new SharingJobs();
  const world = await openWorld({ blockJobs: jobs, storage: { isBatchCompressed: () => false } });
  world.metadata.add(STREAM_A);
  world.metadata.add(STREAM_B);
  const a = openStream(world, STREAM_A);
  const b = openStream(world, STREAM_B);
  const once = [1, ...new Array<number>(15).fill(0)];
  expect(await upload(world, jobs, a, 33)).toEqual([...once, ...once, 1]);
  jobs.share = 0.97;
  expect(await upload(world, jobs, b, 2)).toEqual([1, 0]);
  jobs.share = 0.5;
  expect(await upload(world, jobs, a, 18)).toEqual([...new Array<number>(15).fill(0), 1, 1, 1]);
});

test("at level 0 nothing is compressed", async () => {
  const jobs = new SharingJobs();
  const world = await openWorld({ blockJobs: jobs, storage: { isBatchCompressed: () => false, segmentZstdLevel: 0 } });
  world.metadata.add(STREAM_A);
  expect(await upload(world, jobs, openStream(world, STREAM_A), 3)).toEqual([0, 0, 0]);
});

test("small blocks of many streams share one job, and several jobs only while somebody waits for the upload", async () => {
  const blockCounts: number[] = [];
  const zstdCompressBlocks: BlockJobs["zstdCompressBlocks"] = (bytes, spans, ...rest) => {
    blockCounts.push(spans.length / 2);
    return syncJobs.zstdCompressBlocks(bytes, spans, ...rest);
  };
  const ids = Array.from({ length: 40 }, (_, partition) => ({ ...STREAM_A, partition }));
  const world = await openWorld({
    streams: ids,
    blockJobs: { ...syncJobs, zstdCompressBlocks },
    storage: { isBatchCompressed: () => false },
  });
  for (const id of ids.slice(0, 20)) expect(tryAppendBatch(world, openStream(world, id), makeBatch(0, 1, 1, 100))).toBe(true);
  await drive(world.clock, world.clock.sleep(3_000));
  expect([blockCounts.splice(0), world.metadata.commits.length]).toEqual([[20], 1]);
  for (const id of ids.slice(20)) expect(tryAppendBatch(world, openStream(world, id), makeBatch(0, 1, 1, 100))).toBe(true);
  await drive(world.clock, world.storage.flushToObjects());
  expect([blockCounts, world.metadata.commits.length]).toEqual([[5, 5, 5, 5], 2]);
});

test("uploads that stay uncompressed for many seconds are logged once, and so is the end of that", async () => {
  const jobs = new SharingJobs();
  jobs.share = 0.5;
  // Compression is granted 0.1 cores, so 4 s of processor time are paid off after about 40 s.
  jobs.cpuMs = 4_000;
  const yieldsTo = { readCores: () => 1, readUsedMs: () => 0, readIdleMs: () => 0 };
  const world = await openWorld({ blockJobs: jobs, streams: [STREAM_A], storage: { yieldsTo } });
  const stream = openStream(world, STREAM_A);
  const eventsAfter = async (seconds: number): Promise<string[]> => {
    await upload(world, jobs, stream, seconds);
    jobs.cpuMs = 0;
    return world.logger.names().filter((name) => name.startsWith("upload.compression"));
  };
  expect(await eventsAfter(2)).toEqual([]);
  expect(await eventsAfter(23)).toEqual(["upload.compression-skipped"]);
  expect(await eventsAfter(55)).toEqual(["upload.compression-skipped", "upload.compression-resumed"]);
});
