/** Reads of ranges that lie below pages. */
import { expect, spyOn, test } from "bun:test";
import { findCachedRange, resolveRange } from "../../../../src/storage/stream/paged-ranges.ts";
import type { RecordsSlice } from "../../../../src/storage/types.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import { findRanges } from "../../../../src/zones/lanes/stored-batches.ts";
import { GateStore } from "../gate-store.ts";
import { pageOut, readPagesFrom } from "../paged-stream.ts";
import {
  drive,
  expectBatches,
  type ModelBatch,
  makeBatch,
  NO_LIMIT,
  openStream,
  openWorld,
  STREAM_A,
  settleTurns,
  tryAppendBatch,
} from "../storage-harness.ts";

const ONE_BATCH = { ...NO_LIMIT, maxBytes: 1 };

/** Object N holds the offsets from 6 N on in three batches, with the timestamps 100 N, 100 N + 50 and 100 N + 2. A page has two members. */
async function openPaged(objects: number, depth: number) {
  const writer = await openWorld({ streams: [STREAM_A], makeStore: (clock) => new GateStore(clock) });
  const from = openStream(writer, STREAM_A);
  const model: ModelBatch[] = [];
  for (let object = 0; object < objects; object += 1) {
    for (const time of [0, 50, 2]) {
      model.push(makeBatch(from.nextOffset, 2, object * 100 + time, 200));
      expect(tryAppendBatch(writer, from, model.at(-1)!)).toBe(true);
    }
    await drive(writer.clock, writer.storage.flushToObjects());
  }
  const partition = writer.metadata.get(STREAM_A);
  const leaves = partition.ranges;
  if (depth > 0) await pageOut(writer, STREAM_A, 2, depth);
  const world = await openWorld({ from: writer, wal: { getCommittedPosition: () => undefined } });
  const metrics = new PrometheusMetrics();
  readPagesFrom(world, metrics);
  const stream = openStream(world, STREAM_A);
  const run = <Value>(work: Promise<Value>): Promise<Value> => drive(world.clock, work);
  const read = async (offset: number): Promise<number> => expectBatches(await run(stream.read(offset, ONE_BATCH)), model, offset);
  return { world, gate: world.store as GateStore, stream, model, partition, leaves, metrics, run, read };
}

type Paged = Awaited<ReturnType<typeof openPaged>>;

test("a consumer reads every batch through five levels of pages, and each page once", async () => {
  const { stream, model, metrics, run } = await openPaged(32, 5);
  for (let offset = 0; offset < 192;) {
    const slice = await run(stream.read(offset, NO_LIMIT));
    const { nextOffset } = slice;
    expect(await expectBatches(slice, model, offset)).toBeGreaterThan(0);
    offset = nextOffset;
  }
  expect(await metrics.render()).toContain('weir_page_reads_total{outcome="read"} 31\n');
  expect(await metrics.render()).toMatch(/^weir_page_cache_bytes [1-9]/m);
});

// Four levels of 32 ranges of 8 MiB hold 8 TiB. One of 1,000 partitions with 600 TB has 0.6 TB.
test.each<[string, (paged: Paged) => Promise<unknown>, unknown]>([
  ["an offset", ({ read }) => read(117), 1],
  ["a time", ({ stream, run }) => run(stream.findBatchByTimestamp(1_910, 0, 192)), 116],
  ["the greatest time", ({ stream, run }) => run(stream.findMaxTimestampBatch(0, 192)), { baseOffset: 188, maxTimestampMs: 3_150 }],
  ["a border", ({ world, run }) => run(world.storage.findBorder(STREAM_A, 117)), 116],
])("four levels of pages cost four more GETs for %s", async (_, find, expected) => {
  const counts: number[] = [];
  for (const depth of [0, 4]) {
    const paged = await openPaged(32, depth);
    paged.gate.rangedReads = 0;
    expect(await find(paged)).toEqual(expected);
    counts.push(paged.gate.rangedReads);
  }
  expect(counts).toEqual([1, 5]);
});

test("lookups by time keep to bounds that lie within pages", async () => {
  const { stream, model, run } = await openPaged(8, 2);
  for (let from = 0; from < 48; from += 10) {
    for (let end = from + 2; end <= 48; end += 8) {
      const within = model.filter(({ baseOffset }) => baseOffset >= from && baseOffset < end);
      const { baseOffset, maxTimestampMs } = within.toSorted((a, b) => b.maxTimestampMs - a.maxTimestampMs)[0]!;
      expect(await run(stream.findMaxTimestampBatch(from, end))).toEqual({ baseOffset, maxTimestampMs });
      expect(await run(stream.findBatchByTimestamp(310, from, end))).toBe(within.find((batch) => batch.maxTimestampMs >= 310)?.baseOffset);
    }
  }
});

test("a fork's range that ends within a page has none of the later members", async () => {
  const { world, partition, run } = await openPaged(4, 2);
  partition.ranges = [{ ...partition.ranges[0]!, endOffset: 14 }];
  expect(await run(resolveRange(world.metadata, STREAM_A, 13))).toMatchObject({ baseOffset: 12, endOffset: 14 });
  expect(await run(resolveRange(world.metadata, STREAM_A, 14))).toBeUndefined();
});

test("the index of a member is asked for with the size of its object", async () => {
  const { world, gate, leaves, read } = await openPaged(2, 1);
  const getTail = spyOn(gate, "getTail");
  await read(0);
  expect<unknown[] | undefined>(getTail.mock.calls[0]).toContainEqual({
    objectBytes: world.metadata.describeObject(leaves[0]!.objectKey)!.sizeBytes,
  });
});

test("a sequential consumer finds the next page in memory", async () => {
  const { world, read } = await openPaged(4, 1);
  for (const offset of [0, 2, 4]) await read(offset);
  await settleTurns(world.clock);
  expect(findCachedRange(world.metadata, STREAM_A, 12)).toMatchObject({ baseOffset: 12, endOffset: 18 });
});

test.each<[string, (paged: Paged) => Promise<unknown>, unknown]>([
  ["a read", ({ read }) => read(14), 1],
  ["a lookup by time", ({ stream, run }) => run(stream.findBatchByTimestamp(210, 0, 24)), 14],
  ["the greatest time", ({ stream, run }) => run(stream.findMaxTimestampBatch(0, 24)), { baseOffset: 20, maxTimestampMs: 350 }],
])("%s takes the newest image when its page is paged in and deleted meanwhile", async (_, find, expected) => {
  const paged = await openPaged(4, 2);
  const get = paged.gate.get.bind(paged.gate);
  paged.gate.get = async (key, ...rest) => {
    if (key !== "pages/0/1/1") return get(key, ...rest);
    paged.partition.ranges = paged.leaves;
    return undefined;
  };
  expect(await find(paged)).toEqual(expected);
  expect(paged.partition.ranges).toBe(paged.leaves);
});

test("a cached page does not lead to a member that was replaced and deleted", async () => {
  const { gate, partition, leaves, read } = await openPaged(2, 1);
  await read(0);
  const { objectKey } = leaves[1]!;
  await gate.put("data/replacement", (await gate.get(objectKey))!);
  await gate.delete([objectKey]);
  await expect(read(6)).rejects.toMatchObject({ code: "segment-missing" });
  const getTail = gate.getTail.bind(gate);
  gate.getTail = (...call) => {
    partition.ranges = [leaves[0]!, { ...leaves[1]!, objectKey: "data/replacement" }];
    return getTail(...call);
  };
  expect(await read(6)).toBe(1);
});

test.each<[string, string, (gate: GateStore) => Promise<unknown>]>([
  ["missing", "page-missing", (gate) => gate.delete(["pages/0/1/1"])],
  ["damaged", "page-damaged", (gate) => gate.put("pages/0/1/1", new Uint8Array(100))],
  ["damaged", "page-damaged", async (gate) => gate.put("pages/0/1/1", (await gate.get("pages/0/1/0"))!)],
])("a %s page fails its own offsets only, and is never skipped", async (outcome, code, spoil) => {
  const { world, gate, stream, metrics, run, read } = await openPaged(8, 2);
  const bytes = (await gate.get("pages/0/1/1"))!;
  await spoil(gate);
  await expect(read(12)).rejects.toMatchObject({ code });
  expect(await metrics.render()).toContain(`weir_page_reads_total{outcome="${outcome}"} 1\n`);
  await expect(run(stream.findBatchByTimestamp(210, 0, 48))).rejects.toMatchObject({ code });
  await expect(run(stream.findMaxTimestampBatch(0, 24))).rejects.toMatchObject({ code });
  await expect(run(world.storage.findBorder(STREAM_A, 13))).rejects.toMatchObject({ code });
  expect([await read(24), await run(stream.findBatchByTimestamp(410, 0, 48))]).toEqual([1, 26]);
  const before = await run(stream.read(6, NO_LIMIT));
  expect(before.nextOffset).toBe(12);
  before.release();
  await settleTurns(world.clock);
  await gate.put("pages/0/1/1", bytes);
  expect(await read(12)).toBe(1);
});

test("while the bucket is down, old offsets get a retriable error and the tail needs no page", async () => {
  const { world, gate, stream, model, metrics, run, read } = await openPaged(2, 1);
  gate.failReads = 1_000;
  await expect(read(0)).rejects.toMatchObject({ code: "store-unavailable", retryable: true });
  model.push(makeBatch(12, 2, 900, 200));
  expect(tryAppendBatch(world, stream, model.at(-1)!)).toBe(true);
  await settleTurns(world.clock);
  expect(await read(12)).toBe(1);
  expect(await run(stream.findBatchByTimestamp(800, 0, 14))).toBe(12);
  expect(await run(stream.findMaxTimestampBatch(0, 14))).toMatchObject({ baseOffset: 12 });
  expect(await metrics.render()).toContain('weir_page_reads_total{outcome="failed"} 1\n');
  gate.failReads = 0;
  expect(await read(0)).toBe(1);
});

test("a GET of a page that hangs does not hold up later readers", async () => {
  const { world, gate, read } = await openPaged(2, 1);
  const get = spyOn(gate, "get").mockImplementationOnce(() => new Promise(() => {}));
  void resolveRange(world.metadata, STREAM_A, 0);
  void resolveRange(world.metadata, STREAM_A, 6);
  expect(get).toHaveBeenCalledTimes(1);
  await world.clock.advance(2_000);
  expect(await read(0)).toBe(1);
});

test("an owner names a tiny range to a relay only if its object has few others", async () => {
  const { world, run } = await openPaged(2, 1);
  await run(resolveRange(world.metadata, STREAM_A, 0));
  const name = (references: number) => {
    const committed = Object.assign(world.metadata, { countReferences: () => references });
    return findRanges(committed, STREAM_A, { firstOffset: 0, nextOffset: 12 } as RecordsSlice)?.length;
  };
  expect([name(64), name(65)]).toEqual([2, undefined]);
});

test("an owner names no page to a relay", async () => {
  const { world, leaves, run } = await openPaged(4, 1);
  const name = () =>
    findRanges(world.metadata, STREAM_A, { firstOffset: 0, nextOffset: 12 } as RecordsSlice)?.map(({ objectKey }) => objectKey);
  expect(name()).toBeUndefined();
  await run(resolveRange(world.metadata, STREAM_A, 0));
  expect(name()).toEqual(leaves.slice(0, 2).map(({ objectKey }) => objectKey));
});
