import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { makeEmptyBatch } from "../../../../src/partition/batch/empty-batch.ts";
import { Codec } from "../../../../src/protocol/compression.ts";
import { getTableTag, parseFileName } from "../../../../src/table/files/file-names.ts";
import { JOB_MS } from "../../../../src/table/jobs/convert-attempt.ts";
import { createRowBuilder } from "../../../../src/table/rows/create-row-builder.ts";
import type { RecordView } from "../../../../src/table/rows/row-builder.ts";
import { IDLE_MS } from "../../../../src/table/worker/worker-pool.ts";
import { makeBatch as makeOddBatch } from "../../support/record-batches.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { interceptRecords } from "./intercept.ts";
import { JobRig, large, makeBatch, strip, TIME_MS } from "./job-rig.ts";

test("the records of several partitions become one file with the broker's name", async () => {
  const rig = new JobRig("append", { partitions: 3 });
  await rig.produce(["a", ["k", null]], 0);
  await rig.produce([["", "c"]], 2);
  const { partitions, added, ...rest } = await rig.run();
  expect(partitions.map(({ partition, from, to, hasMore }) => [partition, from, to, hasMore])).toEqual([
    [0, undefined, 2, false],
    [1, undefined, 0, false],
    [2, undefined, 1, false],
  ]);
  expect(rest).toEqual({ removed: [], gaps: [], errorRows: 0 });
  expect(added).toMatchObject([{ content: "rows", rowCount: 3, sizeBytes: rig.stored.get(added[0]!.path)!.length }]);
  expect(parseFileName(rig.table.location, added[0]!.path)).toEqual({ sequenceNumber: 7, tag: getTableTag(rig.table.uuid), schemaId: 0 });
  expect(rig.rows.map(({ partition, key, value }) => [partition, key, value])).toEqual([
    [0, null, "a"],
    [0, "k", null],
    [2, "", "c"],
  ]);
  expect(rig.api.storage.streams.has(`${rig.table.topicId}-1`)).toBe(false);
});

test("every codec is read, with the times of records or of their batch", async () => {
  const rig = new JobRig();
  for (const [name, codec] of Object.entries(Codec)) await rig.store(makeBatch([name, [null, name, { timestamp: 5n }]], {}, codec));
  await rig.store(makeBatch(["appended"], { logAppendTimeMs: 77n }));
  await rig.upload();
  await rig.run();
  const expected = Object.keys(Codec).flatMap((name) => [`${name} ${TIME_MS}`, `${name} 5`]);
  expect(rig.rows.map(({ value, timestampMs }) => `${value} ${timestampMs}`)).toEqual([...expected, "appended 77"]);
});

test("the builder gets every header", async () => {
  const rig = new JobRig();
  const many = Array.from({ length: 40 }, (_, index) => ({ key: `h${index}`, value: index % 2 === 0 ? null : Buffer.from(`${index}`) }));
  const seen: unknown[] = [];
  interceptRecords(rig, ({ offset, bytes, headerCount, headerBounds: at }: RecordView) => {
    const cut = (index: number) => (at[index]! < 0 ? null : Buffer.from(bytes.subarray(at[index], at[index + 1])));
    seen[offset] = Array.from({ length: headerCount }, (_, index) => ({ key: String(cut(4 * index)), value: cut(4 * index + 2) }));
  });
  await rig.produce([[null, "a", { headers: many }], "b", [null, "c", { headers: many.slice(3, 4) }]]);
  await rig.run();
  expect(seen).toEqual([many, [], many.slice(3, 4)]);
});

test("a job begins inside a compacted batch, and passes holes and empty batches to the end", async () => {
  const rig = new JobRig();
  await rig.store(makeBatch([0, 3, 4, 9].map((offsetDelta) => [null, `v${offsetDelta}`, { offsetDelta }])));
  await rig.store(makeBatch(["v30"]), 0, 20);
  await rig.store(makeEmptyBatch({ baseOffset: 31, offsets: 100, leaderEpoch: 0 }, tableCrc32c));
  await rig.upload();
  rig.starts[0] = { partition: 0, from: 4 };
  expect((await rig.run()).partitions).toEqual([{ partition: 0, from: 4, to: 131, hasMore: false }]);
  expect(rig.rows.map(({ offset, value }) => `${offset} ${value}`)).toEqual(["4 v4", "9 v9", "30 v30"]);
});

test("a job stops inside a batch before a record that needs columns, and the next one goes on there", async () => {
  const rig = new JobRig();
  const wider = { id: 99, name: "n", required: false, type: "long" } as const;
  rig.tools.createRowBuilder = (options) => {
    const { schema } = options;
    const builder = createRowBuilder(options);
    const add = builder.add.bind(builder);
    const needs = (record: RecordView): boolean => record.offset === 2 && schema.fields.at(-1)!.name !== "n";
    builder.add = (record) => (needs(record) ? { ...schema, fields: [...schema.fields, wider] } : add(record));
    return builder;
  };
  await rig.produce(["a", "b", "c", "d"]);
  const [first, second] = await rig.catchUp();
  expect(first).toMatchObject({ partitions: [{ to: 2, hasMore: true }], added: [{ rowCount: 2 }] });
  expect(first!.wantedSchema!.fields.at(-1)).toEqual(wider);
  expect(second!.added[0]!.path).toEndWith("-s1.parquet");
  expect(rig.values).toEqual(["a", "b", "c", "d"]);
});

test("the partition that has asked for columns is named, and comes first in the next job", async () => {
  const rig = new JobRig("append", { partitions: 6 });
  rig.tools.createRowBuilder = (options) => {
    const { schema } = options;
    const builder = createRowBuilder(options);
    const add = builder.add.bind(builder);
    builder.add = (record) => {
      const own = { id: 100 + record.partition, name: `p${record.partition}`, required: false, type: "long" } as const;
      return schema.fields.some(({ name }) => name === own.name) ? add(record) : { ...schema, fields: [...schema.fields, own] };
    };
    return builder;
  };
  for (let partition = 0; partition < 6; partition++) await rig.produce(["a"], partition);
  const results = await rig.catchUp();
  expect(results.map(({ added }) => added.length)).toEqual([0, 1, 1, 1, 1, 1, 1]);
  expect(results.map(({ wantedBy }) => wantedBy)).toEqual([0, 1, 2, 3, 4, 5, undefined]);
});

test("markers and aborted records alone start no worker, and leave no lag", async () => {
  const rig = new JobRig();
  await rig.produceInTransaction(5, ["x"]);
  await rig.endTransaction(5, false);
  await rig.upload();
  expect(await rig.run()).toMatchObject({ partitions: [{ to: 2, hasMore: false }], added: [] });
  expect(await rig.run()).toMatchObject({ partitions: [{ from: 2, to: 2, hasMore: false }] });
  expect(rig.startCount).toBe(0);
});

test.each([1, 2, 3, 4, 5])("interleaved transactions give exactly the committed records (seed %d)", async (seed) => {
  const random = new SeededRandom(seed);
  const pick = (count: number): number => Math.floor(random.nextFloat() * count);
  const rig = new JobRig();
  const open = new Map<number, number[]>();
  const committed: number[] = [];
  const end = async (producerId: number, isCommit: boolean): Promise<void> => {
    if (isCommit) committed.push(...open.get(producerId)!);
    open.delete(producerId);
    await rig.endTransaction(producerId, isCommit);
  };
  for (let step = 0; step < 150; step++) {
    const producerId = pick(4);
    if (open.has(producerId) && pick(2) === 0) await end(producerId, pick(2) === 0);
    else {
      (producerId === 0 ? committed : open.getOrInsert(producerId, [])).push(step);
      await (producerId === 0 ? rig.store(makeBatch([`${step}`])) : rig.produceInTransaction(producerId, [`${step}`]));
    }
    if (pick(5) === 0) await rig.upload();
    if (pick(8) === 0) await rig.run();
  }
  for (const producerId of open.keys()) await end(producerId, false);
  await rig.upload();
  await rig.catchUp();
  expect(rig.values).toEqual(committed.sort((left, right) => left - right).map(String));
  expect(rig.starts[0]!.from).toBe((await rig.open()).log.logEndOffset);
  expect((await rig.open()).stream.slices.every(({ releases }) => releases === 1)).toBe(true);
});

test("records and markers count only when they are uploaded", async () => {
  const rig = new JobRig();
  await rig.produce(["a"]);
  await rig.produceInTransaction(5, ["b"]);
  await rig.produce(["c"]);
  await rig.endTransaction(5, true);
  await rig.store(makeBatch(["d"]));
  expect((await rig.open()).log.lastStableOffset).toBe(5);
  expect((await rig.run()).partitions).toMatchObject([{ to: 1, hasMore: false }]);
  await rig.upload();
  await rig.store(makeBatch(["e"]));
  await rig.run();
  expect(rig.values).toEqual(["a", "b", "c", "d"]);
});

test("a read is repeated if log compaction purges its aborted transactions meanwhile", async () => {
  const rig = new JobRig();
  await rig.produceInTransaction(5, ["aborted"]);
  await rig.endTransaction(5, false);
  await rig.produce(["a"]);
  const { log, stream } = await rig.open();
  await rig.duringRead(1, () => {
    stream.batches.shift();
    log.forgetAborted(2);
  });
  await rig.run();
  expect(rig.values).toEqual(["a"]);
});

test("a read is discarded if the log start passes its aborted transactions meanwhile", async () => {
  const rig = new JobRig();
  await rig.produceInTransaction(5, ["aborted"]);
  await rig.endTransaction(5, false);
  await rig.produce(["a"]);
  rig.starts[0] = { partition: 0, from: 0 };
  await rig.duringRead(1, () => rig.api.metadata.setPartition(rig.table.topicId, 0, { logStartOffset: 2 }));
  expect((await rig.catchUp()).flatMap(({ gaps }) => gaps)).toEqual([{ partition: 0, from: 0, to: 2 }]);
  expect(rig.values).toEqual(["a"]);
});

test("a log start above the table's offset is a gap, also inside a batch, but not in the first job", async () => {
  for (const from of [1, undefined]) {
    const rig = new JobRig();
    await rig.produce(["a", "b", "c", "d"]);
    rig.api.metadata.setPartition(rig.table.topicId, 0, { logStartOffset: 3 });
    rig.starts[0] = { partition: 0, from };
    const { partitions, gaps } = await rig.run();
    expect(partitions).toEqual([{ partition: 0, from, to: 4, hasMore: false }]);
    expect(gaps).toEqual(from === undefined ? [] : [{ partition: 0, from, to: 3 }]);
    expect(rig.values).toEqual(["d"]);
  }
});

test("a table that is ahead of its log stops, but only when the metadata is known to be current", async () => {
  const rig = new JobRig();
  await rig.produce(["a"]);
  rig.starts[0] = { partition: 0, from: 9 };
  rig.api.metadata.onReadOn = () => false;
  expect(await rig.fail()).toMatchObject({ retryable: true });
  rig.api.metadata.onReadOn = () => true;
  expect(await rig.fail()).toMatchObject({
    code: "table-ahead-of-log",
    retryable: false,
    remedy: expect.stringContaining("`weir table drop t`"),
  });
  rig.api.metadata.onReadOn = () =>
    rig.api.metadata.setPartition(rig.table.topicId, 0, { ownerNodeId: 2, leaderEpoch: 1, committedEndOffset: 9 });
  expect((await rig.run()).partitions).toEqual([]);
});

test("a move ends the partition's part of a job with a valid result", async () => {
  const rig = new JobRig("append", { partitions: 2 });
  for (const value of ["a", "b", "c"]) await rig.produce([large(value)]);
  await rig.produce(["other"], 1);
  await rig.duringRead(2, () => rig.api.metadata.setPartition(rig.table.topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 }));
  expect((await rig.run()).partitions).toMatchObject([
    { partition: 0, to: 1, hasMore: true },
    { partition: 1, to: 1, hasMore: false },
  ]);
  expect(rig.values.map(strip)).toEqual(["a", "other"]);
  expect((await rig.run()).partitions).toMatchObject([{ partition: 1 }]);
});

test("a frozen partition is read without a wait, and one that is not open is opened", async () => {
  const rig = new JobRig("append", { partitions: 2 });
  const { topicId } = rig.table;
  await rig.produce(["frozen"]);
  rig.api.partitions.freeze([{ topicId, partition: 0 }]);
  rig.api.storage.stored.set(`${topicId}-1`, [{ baseOffset: 0, lastOffset: 0, maxTimestampMs: TIME_MS, bytes: makeBatch(["closed"]) }]);
  rig.api.metadata.setPartition(topicId, 1, { committedEndOffset: 1 });
  await rig.run();
  expect(rig.values).toEqual(["frozen", "closed"]);
});

test.each([
  ["a wrong CRC", () => makeBatch(["bad"]).with(-2, 0x41)],
  ["a flipped control bit", () => makeBatch(["bad"]).fill(0x20, 22, 23)],
  ["a wrong length", () => makeBatch(["bad"]).fill(0x7f, 9, 10)],
  ["a payload that its codec refuses", () => makeOddBatch({ attributes: Codec.lz4 })],
  ["too few records", () => makeOddBatch({ records: [], count: 1, lastOffsetDelta: 0 })],
  ["an offset outside it", () => makeOddBatch({ records: [{ value: "bad", offsetDelta: 3 }], lastOffsetDelta: 0 })],
])("a batch with %s makes the table wait, and no error row", async (_, make) => {
  const rig = new JobRig("append", { partitions: 2 });
  await rig.produce(["a"]);
  await rig.produce(["placeholder"]);
  await rig.produce(["other"], 1);
  const { batches } = (await rig.open()).stream;
  batches[1] = { ...batches[1]!, bytes: make().fill(1, 7, 8) };
  expect(await rig.catchUp().catch((error: unknown) => error)).toMatchObject({ code: "table-batch-damaged", retryable: true });
  expect(rig.rows.map(({ value, error }) => value ?? error)).toEqual(["a", "other"]);
  expect(rig.starts[0]!.from).toBe(1);
});

test("while the bucket is unavailable, jobs fail as retryable", async () => {
  const rig = new JobRig();
  const away = new Trouble({ code: "store-denied", message: "denied", remedy: "Allow it.", retryable: false });
  await rig.produce(["a"]);
  const { stream } = await rig.open();
  stream.readFailure = away;
  expect(await rig.fail()).toMatchObject({ code: "store-denied", retryable: true, remedy: "Allow it." });
  stream.readFailure = undefined;
  rig.onStore = () => Promise.reject(away);
  expect(await rig.fail()).toMatchObject({ code: "store-denied", retryable: true });
  rig.onStore = () => {};
  expect(await rig.run()).toMatchObject({ errorRows: 0, added: [{ rowCount: 1 }] });
});

test("partitions take turns within a job, and the next job goes on with the next partition", async () => {
  const rig = new JobRig("append", { partitions: 3 });
  const batch = makeBatch(["v".repeat(3_000_000)]);
  for (const [partition, count] of [7, 7, 1].entries()) {
    for (let index = 0; index < count; index++) await rig.store(batch, partition);
    await rig.upload(partition);
  }
  const { stream } = await rig.open();
  const [read, ends] = [stream.read.bind(stream), [] as number[]];
  stream.read = (from, limits) => {
    ends.push(limits.endOffset);
    return read(from, limits);
  };
  await rig.duringRead(3, () => rig.api.clock.standStill(JOB_MS), 1);
  const running = rig.run();
  const [first, second, third] = (await running).partitions;
  expect([first!.to > 0 && first!.to < 7, second!.to > 0, third!.to]).toEqual([true, true, 0]);
  expect([first!.hasMore, second!.hasMore, third!.hasMore]).toEqual([true, true, true]);
  // So storage reads no further ahead than the turn goes.
  expect(ends.at(-1)).toBe(first!.to);
  const order: number[] = [];
  await rig.api.clock.advance(IDLE_MS);
  interceptRecords(rig, ({ partition }) => void (order.at(-1) !== partition && order.push(partition)));
  await rig.catchUp();
  expect(order).toEqual([2, 0, 1]);
  expect(rig.rows).toHaveLength(15);
});

test("a file has several row groups, and ends at its size inside a batch", async () => {
  const random = new SeededRandom(1);
  const rig = new JobRig("append", { parts: { limits: { memoryBytes: 1024 ** 2, recordMs: 5_000 } } });
  await rig.produce(Array.from({ length: 400 }, () => [null, random.fillBytes(new Uint8Array(1000).fill(9)).fill(9, 0, 1)]));
  const results = await rig.catchUp();
  expect(results.length).toBeGreaterThan(1);
  expect(results[0]!.added[0]!.splitOffsets.length).toBeGreaterThan(1);
  expect(results[0]!.added[0]!.sizeBytes).toBeWithin(96 * 1024, 160 * 1024);
  expect(rig.rows.map(({ offset }) => offset)).toEqual([...Array(400).keys()]);
});

test("a job asks storage to read ahead only after it has waited for the store", async () => {
  const rig = new JobRig();
  for (const value of "abcd") await rig.produce([large(value)]);
  await rig.duringRead(2, () => rig.api.clock.standStill(50));
  const { stream } = await rig.open();
  const [read, hasShares] = [stream.read, [] as boolean[]];
  stream.read = (from, limits) => {
    hasShares.push(limits.streamsInRotation! < 100);
    return read(from, limits);
  };
  await rig.run();
  expect(hasShares).toEqual([false, false, true, true]);
});
