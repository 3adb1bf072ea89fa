import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { planMerge } from "../../../../src/table/commit/plan-merge.ts";
import { FULL_FILE_BYTES, TARGET_FILE_BYTES } from "../../../../src/table/files/data-file.ts";
import { getRowsEnding, makeFileName } from "../../../../src/table/files/file-names.ts";
import type { OpenFile } from "../../../../src/table/iceberg/tables.ts";
import { measureUpkeep } from "../../../bench/table-upkeep.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { CommitRig, HOUR, MINUTE, SECOND, TOPIC } from "./commit-rig.ts";

const DAY = 24 * HOUR;
const EACH_SECOND = { "weir.table.interval.ms": "1000" };
const sum = (numbers: readonly number[]) => numbers.reduce((total, each) => total + each, 0);

describe("the plan", () => {
  const location = "s3://lake/t";

  /** One file arrives each `pauseMs`, and every planned merge is done at once. A merged file remembers its oldest part. */
  function feed(
    count: number,
    pauseMs: number,
    getBytes: (random: SeededRandom) => number,
    { retentionMs = -1, schemaEvery = count } = {},
  ) {
    const random = new SeededRandom(count);
    const name = (schemaId: number) => makeFileName(location, "data", 0, getRowsEnding(schemaId), random);
    let files: (OpenFile & { schemaId: number; oldestMs: number })[] = [];
    const stats = { written: 0, rewritten: 0, mostFiles: 0, longestSpanMs: 0 };
    for (let index = 0; index < count; index++) {
      const [nowMs, schemaId, sizeBytes] = [index * pauseMs, Math.floor(index / schemaEvery), getBytes(random)];
      for (;;) {
        const merged = planMerge(files, undefined, { location, schemaId, retentionMs, nowMs }) as typeof files | undefined;
        if (merged === undefined) break;
        const bytes = sum(merged.map((file) => file.sizeBytes));
        const [oldestMs, newestRowMs] = [
          Math.min(...merged.map((file) => file.oldestMs)),
          Math.max(...merged.map((file) => file.newestRowMs!)),
        ];
        expect([merged.length > 1, bytes <= TARGET_FILE_BYTES, new Set(merged.map((file) => file.schemaId)).size]).toEqual([true, true, 1]);
        files = files.filter((file) => !merged.includes(file));
        const first = merged[0]!;
        if (bytes < FULL_FILE_BYTES)
          files.push({ ...first, path: name(first.schemaId), sizeBytes: bytes, addedAtMs: nowMs, oldestMs, newestRowMs });
        stats.rewritten += bytes;
        stats.longestSpanMs = Math.max(stats.longestSpanMs, newestRowMs - oldestMs);
      }
      files = files.filter(({ newestRowMs }) => retentionMs === -1 || newestRowMs! > nowMs - retentionMs);
      stats.mostFiles = Math.max(stats.mostFiles, files.length);
      const times = { addedAtMs: nowMs, oldestMs: nowMs, newestRowMs: nowMs };
      files.push({ path: name(schemaId), content: "rows", rowCount: 1, sizeBytes, schemaId, ...times });
      stats.written += sizeBytes;
    }
    return { ...stats, amplification: stats.rewritten / stats.written };
  }

  test("leaves at most 36 files, and rewrites a row once for each tier", () => {
    for (const getBytes of [() => 20_000, (random: SeededRandom) => Math.floor(10 ** (3 + 4.4 * random.nextFloat()))]) {
      const { mostFiles, amplification } = feed(3_000, MINUTE, getBytes);
      expect(mostFiles).toBeWithin(20, 37);
      expect(amplification).toBeWithin(1, 4);
    }
  });

  test("merges the leftovers of a slow table, but not its largest file for each new one", () => {
    const { mostFiles, amplification } = feed(1_000, 2 * HOUR, () => 20_000);
    expect(mostFiles).toBeLessThan(10);
    expect(amplification).toBeLessThan(Math.log(1_000) / Math.log(1.5));
  });

  test("leaves one file of each former schema", () => {
    expect(feed(1_000, MINUTE, () => 20_000, { schemaEvery: 99 }).mostFiles).toBeLessThanOrEqual(10 + 18);
  });

  test("keeps no row for more than a quarter longer than the retention", () => {
    const { longestSpanMs, mostFiles } = feed(3_000, MINUTE, () => 20_000, { retentionMs: 8 * HOUR });
    expect(longestSpanMs).toBeWithin(HOUR, 2 * HOUR);
    expect(mostFiles).toBeLessThan(40);
  });

  test("leaves the files of other programs alone", () => {
    const foreign = (index: number) => ({ path: `${location}/data/${index}.parquet`, rowCount: 1, sizeBytes: 1, addedAtMs: 0 });
    const files = Array.from({ length: 20 }, (_, index) => ({ ...foreign(index), content: "rows" as const }));
    expect(planMerge(files, { [files[0]!.path]: 1 }, { location, schemaId: 0, retentionMs: -1, nowMs: DAY })).toBeUndefined();
  });
});

function commitOften(rig: CommitRig, count: number, records = 10): void {
  for (let index = 0; index < count; index++) {
    rig.upload(records);
    rig.run(SECOND + 10);
  }
}

describe("an append table", () => {
  test("is merged at all brokers, in commits of their own", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.createTopic([1], EACH_SECOND);
    commitOften(rig, 30, 1_000);
    expect(rig.jobs.merges.map(({ nodeId, job }) => [nodeId, job.merged.length]).sort()).toEqual([1, 2, 3].map((nodeId) => [nodeId, 10]));
    expect(rig.lake.metadata.snapshots.filter(({ summary }) => summary.operation === "replace").length).toBe(3);
    expect([rig.listFiles().length, rig.broker().readMetric("weir_table_merged_files_total")]).toEqual([3, 30]);
    expect(rig.readRows()).toEqual([[0, 0, 30_000]]);
  });

  test("gets its records while a merge hangs", () => {
    const rig = new CommitRig();
    rig.createTopic([1], EACH_SECOND);
    rig.jobs.before = ({ job }) => job.kind === "merge" && new Promise(() => {});
    commitOften(rig, 30);
    expect([rig.jobs.merges.length, rig.rowCommits.length, rig.isCurrent()]).toEqual([1, 30, true]);
  });

  test("goes on beside a damaged file, and merges the later ones", () => {
    const rig = new CommitRig();
    rig.createTopic([1], EACH_SECOND);
    const damaged = new Trouble({ code: "table-file-damaged", message: "m", retryable: false });
    rig.jobs.before = ({ job }) =>
      job.kind === "merge" && job.merged.some(({ path }) => path === rig.jobs.log[0]?.result?.added[0]?.path) && Promise.reject(damaged);
    commitOften(rig, 25);
    expect([rig.jobs.merges.length, rig.listFiles().length, rig.describe()?.state]).toEqual([2, 16, "current"]);
    expect([rig.listLogged("table.upkeep-failed").length, rig.broker().readMetric("weir_table_upkeep_failures_total")]).toEqual([1, 1]);
  });

  test("is not merged in a catalog that maintains it", () => {
    const rig = new CommitRig({ isOutside: true });
    rig.catalog.maintains = true;
    rig.createTopic([1], EACH_SECOND);
    commitOften(rig, 12);
    rig.run(2 * HOUR);
    expect([rig.jobs.merges.length, rig.sweepsMs.length]).toEqual([0, 2]);
  });

  test("loses old rows by its retention, although it is merged", () => {
    const rig = new CommitRig();
    rig.createTopic([1], { "weir.table.retention.ms": String(4 * HOUR) });
    for (let count = 0; count < 60; count++) {
      rig.upload(1);
      rig.run(10 * MINUTE);
    }
    // A row stays for four hours, a window of one hour, and until the next sweep.
    expect(rig.readRows()[0]?.[1]).toBeWithin(60 - 36, 60 - 23);
    expect(rig.jobs.merges.length).toBeGreaterThan(5);
  });

  test("has few small files, few manifests and no orphan after many commits", () => {
    const stats = measureUpkeep({ commits: 150, mode: "append", historyMs: 10 * MINUTE });
    expect(stats.mostSmallFiles).toBeLessThanOrEqual(50);
    expect(stats.mostManifests).toBeLessThanOrEqual(30);
    expect(stats).toMatchObject({ orphans: 0, hasAllRows: true });
    expect(stats.lostAnswers).toBeGreaterThan(0);
  });
});

describe("an upsert table", () => {
  /** One file of 100 rows, of which the next commit replaces `dead`. */
  function startTable(dead: number): CommitRig {
    const rig = new CommitRig();
    rig.jobs.getKey = (offset) => offset % 100;
    rig.jobs.isTombstone = (offset) => offset >= 100;
    rig.createTopic([1], { ...EACH_SECOND, "weir.table": "upsert" });
    commitOften(rig, 1, 100);
    commitOften(rig, 1, dead);
    return rig;
  }
  const countMerged = (rig: CommitRig) => rig.jobs.merges.map(({ job }) => job.merged.length);

  test("rewrites a file with 30 % dead rows", () => {
    const rig = startTable(29);
    expect(countMerged(rig)).toEqual([]);
    commitOften(rig, 1, 1);
    expect([countMerged(rig), rig.listFiles().length, rig.readRows()]).toEqual([[1], 1, [[0, 30, 100]]]);
  });

  test("rewrites a file with one dead row after 7 days, although it is idle and has a new committer", () => {
    const rig = startTable(1);
    rig.start(1);
    rig.run(7 * DAY - MINUTE);
    expect(countMerged(rig)).toEqual([]);
    rig.run(HOUR + 2 * MINUTE);
    expect([countMerged(rig), rig.listFiles().length, rig.readRows()]).toEqual([[0, 1], 1, [[0, 1, 100]]]);
  });

  test("is merged by the owners, so a silent broker holds up no partition of another", () => {
    const rig = new CommitRig({ brokers: 3 });
    rig.jobs.getKey = (offset) => offset % 10;
    rig.broker(3).process.pause();
    rig.createTopic([1, 2], { ...EACH_SECOND, "weir.table": "upsert" });
    commitOften(rig, 6);
    expect(new Set(rig.jobs.merges.map(({ nodeId, job }) => `${job.partition} at ${nodeId}`))).toEqual(new Set(["0 at 1", "1 at 2"]));
    expect(rig.isCurrent()).toBe(true);
  });

  test("is merged in time, although its conversions follow each other without a break", () => {
    const rig = new CommitRig();
    rig.jobs.getKey = (offset) => offset;
    rig.jobs.maxRows = 5;
    rig.jobs.before = () => rig.world.clock.sleep(SECOND);
    rig.createTopic([1], { ...EACH_SECOND, "weir.table": "upsert" });
    rig.upload(1_000);
    rig.run(MINUTE);
    expect(rig.getOffsets()[0]).toBeWithin(200, 1_000);
    expect(rig.listFiles().length).toBeLessThan(22);
    expect(rig.jobs.merges.length).toBe(rig.broker().readMetric("weir_table_commits_total")! - rig.rowCommits.length);
    expect(rig.readRows()).toEqual(rig.expectRows());
  });

  test("is tried again after a stop that came while a merge waited for its turn", () => {
    const rig = new CommitRig();
    rig.jobs.getKey = (offset) => offset;
    rig.jobs.maxRows = 5;
    rig.jobs.before = async () => {
      if (rig.jobs.conversions.length !== 11) return rig.world.clock.sleep(SECOND);
      await rig.world.clock.sleep(MINUTE);
      throw new Trouble({ code: "table-file-refused", message: "m", retryable: false });
    };
    rig.createTopic([1], { ...EACH_SECOND, "weir.table": "upsert" });
    rig.upload(200);
    rig.runUntil(() => rig.listLogged("table.stopped").length > 0, 5 * MINUTE);
    rig.run(5 * MINUTE);
    expect(rig.getOffsets()).toEqual([200]);
  });
});

test("the sweeps of many tables are spread over the hour, and one that fails is repeated", () => {
  const rig = new CommitRig();
  for (let index = 0; index < 60; index++) rig.createTopic([1], {}, `t${index}`);
  rig.run(HOUR);
  expect(rig.sweepsMs.length).toBeWithin(60, 64);
  expect(new Set(rig.sweepsMs.map((atMs) => Math.floor(atMs / (5 * MINUTE)))).size).toBeGreaterThan(9);

  const failing = new CommitRig();
  failing.createTopic([1]);
  failing.runUntil(() => failing.sweepsMs.length > 0, HOUR + MINUTE);
  failing.run(55 * MINUTE);
  failing.catalog.before = () => Promise.reject(new Trouble({ code: "away", message: "m", retryable: true }));
  failing.run(6 * MINUTE);
  failing.catalog.before = () => {};
  failing.run(11 * MINUTE);
  expect([failing.sweepsMs.length, failing.listLogged("table.upkeep-failed")[0]?.fields.topic]).toEqual([2, TOPIC]);
});
