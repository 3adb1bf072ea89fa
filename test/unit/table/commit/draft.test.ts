import { expect, test } from "bun:test";
import type { TableMode } from "../../../../src/config/table-config.ts";
import { findResultError } from "../../../../src/table/commit/check-result.ts";
import { Draft, type EndedJob } from "../../../../src/table/commit/draft.ts";
import type { DataFile } from "../../../../src/table/files/data-file.ts";
import { getNamePrefix } from "../../../../src/table/files/file-names.ts";
import type { TableVersion } from "../../../../src/table/iceberg/tables.ts";
import type { JobResult, JobTable } from "../../../../src/table/jobs/table-job.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";

const PLACE = { location: "s3://lake/t", access: {}, uuid: "uuid", schema: FIRST_SCHEMA, sequenceNumber: 9 };
const NOTHING: JobResult = { partitions: [], added: [], removed: [], gaps: [], errorRows: 0 };

/** A table whose partition 0 is at offset 10 and has one file. */
function makeScene(mode: TableMode) {
  const partition = mode === "append" ? undefined : 0;
  const table: JobTable = { ...PLACE, topicId: "topic", mode };
  let count = 0;
  const makeFile = (sequenceNumber = 9): DataFile => {
    const path = `${getNamePrefix(PLACE.location, "data", sequenceNumber)}-${String(count++).padStart(24, "0")}-s0.parquet`;
    return { path, content: "rows", partition, rowCount: 1, sizeBytes: 1, splitOffsets: [], columns: [] };
  };
  const old = makeFile(1);
  const version = { ...PLACE, origin: { topicId: "topic", mode }, floor: 5, offsets: new Map([[0, 10]]) } as unknown as TableVersion;
  const draft = new Draft(version, new Map([[partition, [old]]]));
  const convert = (from: number | undefined, to: number, result: Partial<JobResult> = {}, given: Partial<JobTable> = {}): EndedJob => ({
    job: { kind: "convert", table: { ...table, ...given }, partitions: [{ partition: 0, from }], files: draft.listFiles(0) },
    result: { ...NOTHING, partitions: [{ partition: 0, from, to, hasMore: false }], added: [makeFile()], ...result },
    startedMs: 0,
  });
  const merge = (merged: readonly DataFile[]): EndedJob => ({
    job: { kind: "merge", table, partition, merged, files: draft.listFiles(0) },
    result: { ...NOTHING, added: [makeFile()], removed: merged.map(({ path }) => path) },
    startedMs: 0,
  });
  return { draft, old, makeFile, convert, merge };
}

test("a job's result must begin at the draft's offset, so a repeated one is dropped", () => {
  const { draft, convert } = makeScene("append");
  const [first, second] = [convert(10, 20), convert(20, 30)];
  const offered = [second, convert(undefined, 20), convert(9, 20), first, first, second, second];
  expect(offered.map((ended) => draft.offer(ended))).toEqual([
    "offsets",
    "offsets",
    "offsets",
    "accepted",
    "offsets",
    "accepted",
    "offsets",
  ]);
  expect(draft.toChange()).toMatchObject({ offsets: new Map([[0, 30]]), added: [...first.result.added, ...second.result.added] });
});

test("one wrong partition, or another table or topic, drops the whole result", () => {
  const { draft, convert } = makeScene("append");
  const partitions = [0, 1].map((partition) => ({ partition, from: 10, to: 20, hasMore: false }));
  const offered = [convert(10, 20, { partitions }), convert(10, 20, {}, { uuid: "other" }), convert(10, 20, {}, { topicId: "other" })];
  expect(offered.map((ended) => draft.offer(ended))).toEqual(["offsets", "offsets", "offsets"]);
  expect(draft.toChange()).toMatchObject({ offsets: undefined, added: [] });
});

test("two jobs that did not know of each other may add only the same forms of keys", () => {
  const { draft, convert } = makeScene("upsert");
  const toKeys = (layout: string) => ({ forms: [{ name: "Key", layout, before: "", after: "" }] });
  expect(draft.offer(convert(10, 20, { keys: toKeys("a") }))).toBe("accepted");
  expect(["b", "a"].map((layout) => draft.offer(convert(20, 30, { keys: toKeys(layout) })))).toEqual(["keys", "accepted"]);
  expect([draft.offer(convert(30, 40)), draft.toChange().keys]).toEqual(["accepted", toKeys("a")]);
});

test("of two merges that replace the same file, the second is dropped", () => {
  const { draft, old, merge } = makeScene("append");
  expect([merge([old]), merge([old])].map((ended) => draft.offer(ended))).toEqual(["accepted", "files"]);
});

test("a merge and a conversion that have read the same files of an upsert table exclude each other", () => {
  for (const isMergeFirst of [true, false]) {
    const { draft, old, convert, merge } = makeScene("upsert");
    const both = [convert(10, 20), merge([old])];
    expect((isMergeFirst ? both.toReversed() : both).map((ended) => draft.offer(ended))).toEqual(["accepted", "files"]);
  }
});

test("a result is dropped if the sweep may have deleted its file, which is below the table's floor", () => {
  const { draft, convert, makeFile } = makeScene("append");
  expect([4, 5].map((sequenceNumber) => draft.offer(convert(10, 20, { added: [makeFile(sequenceNumber)] })))).toEqual([
    "floor",
    "accepted",
  ]);
});

test("a file that a later result replaces is neither added nor removed", () => {
  const { draft, old, convert } = makeScene("upsert");
  const first = convert(10, 20, { removed: [old.path], errorRows: 1 });
  draft.offer(first);
  const second = convert(20, 30, { removed: [first.result.added[0]!.path], errorRows: 2 });
  draft.offer(second);
  expect(draft.toChange()).toMatchObject({ added: second.result.added, removed: [old.path], errorRows: 3 });
});

test("a result that could be accepted twice, or that is not its job's, never reaches a draft", () => {
  const { old, convert, merge, makeFile } = makeScene("append");
  const progress = { partition: 0, from: 10, to: 20, hasMore: false };
  const merged = merge([old]);
  const wrong = [
    convert(10, 10),
    convert(10, 9),
    convert(10, 20.5),
    convert(10, 20, { partitions: [progress, progress] }),
    convert(10, 20, { partitions: [{ ...progress, from: 11 }] }),
    convert(10, 20, { partitions: [{ ...progress, partition: 1, from: undefined }] }),
    convert(10, 20, { removed: [old.path] }),
    convert(10, 20, { added: [makeFile(8)] }),
    convert(10, 20, { added: [{ ...makeFile(), partition: 0 }] }),
    merge([]),
    { ...merged, result: { ...merged.result, removed: [] } },
    { ...merged, result: { ...merged.result, partitions: [progress] } },
  ];
  expect(wrong.findIndex(({ job, result }) => findResultError(job, result) === undefined)).toBe(-1);
  expect([convert(10, 20), merged].map(({ job, result }) => findResultError(job, result))).toEqual([undefined, undefined]);
});
