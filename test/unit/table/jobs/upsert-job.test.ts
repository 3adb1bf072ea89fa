// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { loadParquetFiles } from "../../../../src/table/parquet/load-parquet.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { JobRig, large, type Sent, TIME_MS } from "./job-rig.ts";

const DAY_MS = 86_400_000;
const pairs = (text: string): Sent[] => text.split(" ").map((pair) => [pair[0]!, pair.slice(1) || null]);
const show = (rig: JobRig): string => rig.rows.map(({ key, value }) => `${key}${value}`).join(" ");
const listRowFiles = (rig: JobRig) => rig.files.filter(({ content }) => content === "rows");

async function convert(rig: JobRig, text: string) {
  await rig.produce(pairs(text));
  return rig.run();
}

test("one file of deletes replaces the earlier one, and stays while no row dies", async () => {
  const rig = new JobRig("upsert");
  const first = await convert(rig, "a1 b1 a2 c1 d1 c");
  const [rows, deletes] = first.added;
  expect(first).toMatchObject({
    added: [
      { rowCount: 5, partition: 0 },
      { content: "deletes", rowCount: 2, partition: 0 },
    ],
    scanMs: 0,
  });
  expect(first.deadRows).toEqual({ [rows!.path]: 2 });
  expect(await convert(rig, "e1 x")).toMatchObject({ added: [{ content: "rows" }], removed: [], deadRows: { [rows!.path]: 2 } });
  expect(await convert(rig, "b2")).toMatchObject({ added: [{ rowCount: 1 }, { rowCount: 3 }], removed: [deletes!.path] });
  expect(show(rig)).toBe("a2 d1 e1 b2");
});

test("each file of deletes names one file of rows, and only those with new dead rows are written again", async () => {
  const rig = new JobRig("upsert");
  for (const text of ["a1 b1 c1", "d1 e1 f1"]) await convert(rig, text);
  const { added } = await convert(rig, "a d");
  const named = added.map((file) => {
    const read = (start: number, end: number) => rig.stored.get(file.path)!.subarray(start, end);
    return [
      ...loadParquetFiles()
        .readDeletes({ ...file, read })
        .keys(),
    ];
  });
  expect(named).toEqual(listRowFiles(rig).map(({ path }) => [path]));
  expect(await convert(rig, "e")).toMatchObject({ added: [{ content: "deletes", rowCount: 2 }], removed: [added[1]!.path] });
  expect(show(rig)).toBe("b1 c1 f1");
});

test("a file whose rows are all dead is removed with its entries, and a new one is not uploaded", async () => {
  const rig = new JobRig("upsert");
  const { added } = await convert(rig, "a1 a2 b1");
  const result = await convert(rig, "a c1 b c");
  expect(result).toMatchObject({ added: [], removed: added.map(({ path }) => path), partitions: [{ to: 7 }] });
  expect(result.deadRows).toEqual({});
  expect(rig.stored.size).toBe(2);
});

test("several files of deletes become one, without entries for files that are gone", async () => {
  const rig = new JobRig("upsert");
  const { path } = (await convert(rig, "a1 b1 c1")).added[0]!;
  for (const [name, entries] of Object.entries({ x: { [path]: [0], gone: [4] }, y: { [path]: [0, 1, 7] } })) {
    const { bytes, ...stats } = loadParquetFiles().writeDeletes(
      new Map(Object.entries(entries).map(([of, at]) => [of, Uint32Array.from(at)])),
    );
    rig.stored.set(name, bytes);
    rig.files.push({ ...stats, path: name, content: "deletes" });
  }
  expect(await convert(rig, "d1")).toMatchObject({ removed: ["x", "y"], added: [{}, { content: "deletes", rowCount: 2 }] });
  expect(show(rig)).toBe("c1 d1");
});

test("a record without a key is an error row that stays", async () => {
  const rig = new JobRig("upsert");
  await rig.produce(["lone", ["", "empty key"]]);
  expect(await rig.run()).toMatchObject({ errorRows: 1, lastError: expect.stringContaining("key") });
  await rig.produce(["lone too", ["", "again"]]);
  await rig.run();
  expect(rig.values).toEqual(["lone", "lone too", "again"]);
});

test("a job ends at the bound on keys", async () => {
  const rig = new JobRig("upsert", { parts: { limits: { memoryBytes: 1024 ** 2, recordMs: 5_000 } } });
  await convert(rig, "a1 b1");
  await rig.produce([...Array.from({ length: 300 }, (_, index): Sent => [`${index}`.padEnd(1000), null]), ...pairs("a")]);
  expect((await rig.catchUp()).length).toBeGreaterThan(2);
  expect(show(rig)).toBe("b1");
});

test("a merge drops dead rows and their entries, and the job that counts changes nothing", async () => {
  const rig = new JobRig("upsert");
  for (const text of ["a1 b1", "c1 d1", "e1 f1", "a c e"]) await convert(rig, text);
  const [first, second, third] = listRowFiles(rig);
  const counted = await rig.merge([]);
  expect(counted).toMatchObject({ added: [], removed: [], deadRows: { [first!.path]: 1, [second!.path]: 1, [third!.path]: 1 } });
  const merged = await rig.merge([first!, second!]);
  expect(merged.added).toMatchObject([{ rowCount: 2, partition: 0 }]);
  expect([merged.removed.length, merged.deadRows]).toEqual([4, { [third!.path]: 1 }]);
  await rig.merge([third!]);
  expect(rig.files.map(({ content }) => content)).toEqual(["rows", "rows"]);
  expect(show(rig)).toBe("b1 d1 f1");
});

test("a merge of an append table keeps the schema id of its files, and reads large ones in ranges", async () => {
  const random = new SeededRandom(1);
  const rig = new JobRig();
  for (let count = 0; count < 18; count++) {
    await rig.produce([[null, random.fillBytes(new Uint8Array(count === 3 ? 3_000_000 : 9)).fill(9, 0, 1)]]);
    await rig.run();
  }
  const paths = rig.files.map(({ path }) => path);
  rig.table = { ...rig.table, schema: { ...rig.table.schema, "schema-id": 4 } };
  const result = await rig.merge(rig.files);
  expect(result).toMatchObject({ partitions: [], removed: paths, added: [{ rowCount: 18, path: expect.stringMatching(/-s0\.parquet$/) }] });
  expect([result.deadRows, result.added[0]!.partition]).toEqual([undefined, undefined]);
});

test("a damaged file makes the table wait", async () => {
  const rig = new JobRig("upsert");
  const { path } = (await convert(rig, "a1")).added[0]!;
  await rig.produce(pairs("a2"));
  for (const bytes of [rig.stored.get(path)!.with(-1, 0), new Uint8Array(9)]) {
    rig.stored.set(path, bytes);
    expect(await rig.fail()).toMatchObject({ code: "table-file-damaged", retryable: true });
  }
});

test.each([1, 2, 3])("updates, tombstones and merges leave each key's last value (seed %d)", async (seed) => {
  const random = new SeededRandom(seed);
  const pick = (count: number): number => Math.floor(random.nextFloat() * count);
  const rig = new JobRig("upsert");
  const model = new Map<string, string>();
  for (let round = 0; round < 30; round++) {
    const sent = Array.from({ length: 1 + pick(8) }, (_, at) => [`k${pick(20)}`, pick(4) === 0 ? null : `${round}.${at}`] as const);
    for (const [key, value] of sent) value === null ? model.delete(key) : model.set(key, value);
    await rig.produce(sent);
    await rig.run();
    if (pick(4) === 0) await rig.merge(listRowFiles(rig).filter(() => pick(2) === 0));
    expect(rig.rows.map(({ key, value }) => `${key} ${value}`).sort()).toEqual([...model].map((entry) => entry.join(" ")).sort());
    expect(rig.files.length).toBeLessThanOrEqual(2 * listRowFiles(rig).length);
  }
});

function compactTo(rig: JobRig, completeFromOffset: number): void {
  rig.api.metadata.setPartition(rig.table.topicId, 0, { compaction: { completeFromOffset, purgedEndOffset: 0 } });
}

test("a gap stops an upsert table that has rows", async () => {
  const rig = new JobRig("upsert");
  await convert(rig, "a1");
  await rig.produce(pairs("a b1"));
  rig.api.metadata.setPartition(rig.table.topicId, 0, { logStartOffset: 2 });
  expect(await rig.fail()).toMatchObject({
    code: "table-changes-lost",
    retryable: false,
    remedy: expect.stringContaining("`weir table drop t`"),
  });
  rig.files = [];
  expect((await rig.run()).gaps).toEqual([{ partition: 0, from: 1, to: 2 }]);
});

test("an upsert table stops if log compaction has passed it for long enough to remove a tombstone", async () => {
  for (const waitMs of [DAY_MS / 4, DAY_MS]) {
    const rig = new JobRig("upsert");
    await convert(rig, "a1");
    await rig.produce(pairs("a b1"));
    compactTo(rig, 3);
    await rig.api.clock.advance(waitMs);
    if (waitMs === DAY_MS) expect(await rig.fail()).toMatchObject({ code: "table-changes-lost", retryable: false });
    else expect(await rig.run().then(() => show(rig))).toBe("b1");
  }
});

test("after `weir table resume`, a table that log compaction has passed gets a gap and keeps its rows", async () => {
  const rig = new JobRig("upsert", { configs: { "delete.retention.ms": "0" } });
  await convert(rig, "a1");
  await rig.produce(pairs("b1 c1"));
  compactTo(rig, 3);
  rig.accepted = { partitionCount: 1, endOffset: 2 };
  expect(await rig.fail()).toMatchObject({ code: "table-changes-lost" });
  rig.accepted = { partitionCount: 1, endOffset: 3 };
  expect([(await rig.run()).gaps, show(rig)]).toEqual([[{ partition: 0, from: 1, to: 3 }], "a1 b1 c1"]);
});

test("a first conversion of compacted records goes on over many jobs and days, until compaction passes it", async () => {
  const rig = new JobRig("upsert", { parts: { limits: { memoryBytes: 256 * 1024, recordMs: 5_000 } } });
  for (const key of "abcde") await rig.produce([[key.padEnd(40_000), "1"]]);
  compactTo(rig, 4);
  for (const to of [1, 2]) {
    expect((await rig.run()).partitions).toMatchObject([{ to, mark: [4, TIME_MS] }]);
    await rig.api.clock.advance(2 * DAY_MS);
  }
  compactTo(rig, 5);
  expect(await rig.fail()).toMatchObject({ code: "table-changes-lost" });
});

test("a compaction that ends at the table's offset, inside a transaction, does not stop the table", async () => {
  const rig = new JobRig("upsert", { configs: { "delete.retention.ms": "0" } });
  await convert(rig, "a1");
  await rig.produce(pairs("a b1"));
  rig.api.metadata.setPartition(rig.table.topicId, 0, { compaction: { completeFromOffset: 3, endOffset: 1, purgedEndOffset: 0 } });
  expect(await rig.run().then(() => show(rig))).toBe("b1");
});

test("log compaction that passes a running job is noticed", async () => {
  const rig = new JobRig("upsert", { configs: { "delete.retention.ms": "0" } });
  for (const key of "abc") await rig.produce([[key, large("1")]]);
  await rig.duringRead(2, () => compactTo(rig, 3));
  expect(await rig.fail()).toMatchObject({ code: "table-changes-lost" });
});

test.each([
  [2, "b1"],
  [12, "table-changes-lost"],
])("a quiet upsert table is judged by when log compaction passed it, %d hours ago", async (hours, expected) => {
  const rig = new JobRig("upsert");
  await convert(rig, "a1");
  await rig.api.clock.advance(3 * DAY_MS);
  await rig.produce(pairs("a b1"));
  compactTo(rig, 3);
  const passedMs = rig.api.clock.wallMs();
  rig.api.metadata.findPassedMs = (offset) => (offset < 3 ? passedMs : undefined);
  await rig.api.clock.advance((hours * DAY_MS) / 24);
  const outcome = await rig.run().then(
    () => show(rig),
    ({ code }) => code,
  );
  expect(outcome).toBe(expected);
});

test("an append table gets one gap where log compaction has passed it", async () => {
  const rig = new JobRig();
  await convert(rig, "a1");
  await rig.produce(pairs("a2 a3"));
  compactTo(rig, 3);
  expect((await rig.run()).gaps).toEqual([{ partition: 0, from: 1, to: 3 }]);
  expect(await convert(rig, "a4").then(({ gaps }) => [gaps, rig.starts[0]!.mark])).toEqual([[], undefined]);
});

test.each([
  [undefined, []],
  [[0, 0] as const, [{ partition: 0, from: 0, to: 3 }]],
])("the first conversion of compacted records is a gap only if the append table is older: mark %j", async (mark, gaps) => {
  const rig = new JobRig("append", { parts: { limits: { memoryBytes: 2 * 1024 ** 2, recordMs: 5_000 } } });
  const random = new SeededRandom(1);
  for (const key of "abc") await rig.produce([[key, random.fillBytes(new Uint8Array(300_000)).fill(9, 0, 1)]]);
  compactTo(rig, 3);
  rig.starts[0] = { partition: 0, from: undefined, mark };
  const results = await rig.catchUp();
  expect([results.length > 1, results.flatMap((result) => result.gaps)]).toEqual([true, [...gaps]]);
});
