// Slow: `npm test` leaves this file to CI.
import { describe, expect, test } from "bun:test";
import { ROUND_FILES } from "../../../../src/table/iceberg/sweep.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { committed, FULL, HOUR, LATER, Lake, MINUTE, NAME, NEVER_ABORTED, troubleOf, withTimes } from "./lake.ts";

const DAY = 24 * HOUR;

/** Its next sweep deletes a merged file and the file of a failed job. */
async function createLitteredLake() {
  const lake = await Lake.create();
  const full = await lake.append(FULL);
  const litter = [lake.upload(), await lake.append()];
  await lake.merge([litter[1]!]);
  await lake.append({}, LATER);
  return { lake, full, litter };
}

describe("the sweep", () => {
  test("spares files of other engines, of other tables and at the floor", async () => {
    const { lake, litter } = await createLitteredLake();
    const spared = [
      { path: lake.uploadOutside().data_file.file_path },
      lake.upload({}, { ...lake.version, sequenceNumber: 0, uuid: "a renamed table in the same folder" }),
      lake.upload({}, { ...lake.version, sequenceNumber: lake.version.floor }),
    ];
    await lake.maintain();
    expect(litter.filter((file) => lake.has(file))).toEqual([]);
    expect(spared.filter((file) => !lake.has(file))).toEqual([]);
    expect(await lake.audit()).toEqual([spared[1]!.path]);
  });

  test("deletes old metadata files, also with the names of earlier releases, and spares those of other engines", async () => {
    const { lake } = await createLitteredLake();
    const folder = `${lake.version.location}/metadata`;
    const first = [...lake.files.stored.keys()].find((path) => path.startsWith(`${folder}/0000000000-`))!;
    const earlier = `${folder}/weir-000000000000-${"0".repeat(24)}.metadata.json`;
    const foreign = `${folder}/0000000000-${first.slice(-50, -42)}-0000-4000-8000-000000000000.metadata.json`;
    for (const path of [earlier, foreign]) lake.files.stored.set(path, new Uint8Array(1));
    for (let count = 0; count < 10; count++) await lake.append({}, LATER);
    await lake.maintain();
    expect([first, earlier, foreign].map((path) => lake.files.stored.has(path))).toEqual([false, false, true]);
  });

  test("an idle table of an earlier release gets a metadata file with a version", async () => {
    const lake = await Lake.create();
    await lake.append();
    const loaded = lake.catalog.tables.get(NAME)!;
    const metadataLocation = `${lake.version.location}/metadata/weir-000000000000-${"0".repeat(24)}.metadata.json`;
    lake.catalog.tables.set(NAME, { ...loaded, metadataLocation });
    await lake.reload();
    await lake.maintain();
    expect([lake.catalog.tables.get(NAME)!.metadataLocation, lake.metadata.snapshots.length]).toEqual([
      expect.stringContaining("/0000000002-"),
      1,
    ]);
  });

  test("spares a file whose folder another engine spells differently", async () => {
    const { lake, full } = await createLitteredLake();
    const respell = (path: string) => path.replace("s3:", "s3a:");
    const entries = await lake.readEntries();
    await lake.commitOutside(
      "replace",
      entries.map((each) => ({ ...each, data_file: { ...each.data_file, file_path: respell(each.data_file.file_path) } })),
    );
    await lake.reload();
    await lake.append();
    await lake.append({}, LATER);
    expect(await lake.maintain()).toBeGreaterThan(0);
    expect(lake.has(full)).toBe(true);
  });

  test.each([
    ["missing", () => undefined],
    ["empty", () => new Uint8Array(0)],
    ["cut after its header", (bytes: Buffer) => bytes.subarray(0, bytes.indexOf(bytes.subarray(-16)) + 16)],
    ["changed in one bit", (bytes: Buffer) => bytes.map((byte, at) => (at === bytes.length - 30 ? byte ^ 1 : byte))],
  ])("deletes nothing if a list or a manifest is %s", async (_, spoil) => {
    for (const pick of ["list", "manifest"]) {
      const { lake } = await createLitteredLake();
      const path = pick === "list" ? lake.metadata.snapshots[0]!["manifest-list"] : (await lake.readManifests()).at(-1)!.manifest_path;
      const spoiled = spoil(Buffer.from(lake.files.stored.get(path)!));
      if (spoiled === undefined) lake.files.stored.delete(path);
      else lake.files.stored.set(path, spoiled);
      expect((await troubleOf(lake.maintain())).message).toContain(path);
      expect(lake.files.calls.delete).toBe(0);
    }
  });

  test("ends when it is aborted", async () => {
    const { lake } = await createLitteredLake();
    const abort = new AbortController();
    lake.files.before = (call) => (call === "list" ? abort.abort(new Error("stop")) : undefined);
    await expect(lake.tables.maintain(lake.version, lake.lifetimes, abort.signal)).rejects.toThrow("stop");
    expect(lake.files.calls.delete).toBe(0);
  });

  test.each(["commit", "evolve"])("spares what a paused %s has written", async (paused) => {
    const { lake } = await createLitteredLake();
    const { version, lifetimes } = lake;
    lake.catalog.before = async (call) => {
      if (call === "commit")
        expect((await lake.startCommitter().maintain(version, lifetimes, NEVER_ABORTED)).deletedFiles).toBeGreaterThan(0);
    };
    const wider = { ...FIRST_SCHEMA, fields: [...FIRST_SCHEMA.fields, { id: 11, name: "a", required: false, type: "int" } as const] };
    await (paused === "commit" ? lake.append() : lake.tables.evolve(version, wider).then(committed));
    await lake.audit();
  });

  test("an idle table is not changed, and then costs no request", async () => {
    const { lake } = await createLitteredLake();
    lake.lifetimes = { historyMs: HOUR, retentionMs: 1_000 * DAY };
    await lake.maintain(DAY);
    expect(lake.version.sequenceNumber).toBe(4);
    const calls = structuredClone([lake.files.calls, lake.catalog.calls]);
    lake.clock.standStill(DAY);
    expect(await lake.tables.maintain(lake.version, lake.lifetimes, NEVER_ABORTED)).toEqual({ deletedFiles: 0 });
    expect([lake.files.calls, lake.catalog.calls]).toEqual(calls);
  });

  test("of a large table looks at its changes, and at one part of the rest each time", async () => {
    const lake = await Lake.create();
    lake.files.pageSize = 4_000;
    const leftover = await lake.append();
    const early = lake.version;
    for (let count = 0; count < 4; count++)
      await lake.commit({ offsets: new Map(), added: Array.from({ length: ROUND_FILES }, () => lake.upload(FULL)) });
    await lake.append();
    await lake.append({}, LATER);
    await lake.maintain();

    const [late, recent] = [lake.upload({}, early), lake.upload()];
    await lake.merge([leftover]);
    const { readBytes, calls } = lake.files;
    const lists = calls.list;
    await lake.maintain(LATER);
    expect([lake.has(leftover), lake.has(recent)]).toEqual([false, false]);
    expect(calls.list - lists).toBeLessThan(8);
    const allBytes = (await lake.readManifests()).reduce((sum, manifest) => sum + manifest.manifest_length, 0);
    expect(lake.files.readBytes - readBytes).toBeLessThan(0.6 * allBytes);

    for (let count = 0; count < 5 && lake.has(late); count++) await lake.append().then(() => lake.maintain());
    expect(await lake.audit()).toEqual([]);
  });
});

describe("retention", () => {
  async function createLake() {
    const lake = await Lake.create();
    lake.lifetimes = { historyMs: HOUR, retentionMs: DAY };
    return { lake, nowMs: lake.clock.wallMs() };
  }

  test("removes files by their newest row, and the history can still read them", async () => {
    const { lake, nowMs } = await createLake();
    const old = [
      lake.upload(withTimes(nowMs - 9 * DAY, nowMs - DAY - 1)),
      lake.upload({ ...FULL, ...withTimes(nowMs - 9 * DAY, nowMs - 2 * DAY) }),
    ];
    const young = lake.upload({ ...FULL, ...withTimes(nowMs - 9 * DAY, nowMs - DAY) });
    await lake.commit({ offsets: new Map([[0, 30]]), added: [...old, young] });
    await lake.maintain();
    expect(await lake.readPaths()).toEqual([young.path]);
    expect(lake.head.summary).toMatchObject({ operation: "delete", "deleted-records": "20", "total-records": "10" });
    expect(lake.logger.events).toMatchObject([{ event: "table.retention-applied", fields: { table: NAME, files: 2, rows: 20 } }]);
    expect([lake.version.offsets.get(0), ...old.map((file) => lake.has(file))]).toEqual([30, true, true]);
    await lake.maintain(LATER);
    expect([...old, young].map((file) => lake.has(file))).toEqual([false, false, true]);
  });

  test("counts rows without a plausible timestamp from their commit, and keeps rows of the future", async () => {
    const { lake, nowMs } = await createLake();
    const future = await lake.append(withTimes(nowMs, nowMs + 1_000 * DAY));
    for (const details of [{}, withTimes(nowMs / 1_000, nowMs / 1_000), withTimes(nowMs - 9 * DAY, nowMs - 9 * DAY, 1)])
      await lake.append(details);
    const unknown = lake.uploadOutside();
    await lake.commitOutside("append", [...(await lake.readEntries()), unknown]);
    await lake.reload();
    await lake.maintain(DAY - MINUTE);
    expect((await lake.readPaths()).length).toBe(5);
    await lake.maintain(2 * MINUTE);
    expect(await lake.readPaths()).toEqual([unknown.data_file.file_path, future.path]);
  });

  test("does not believe a clock that is doubted", async () => {
    const { lake, nowMs } = await createLake();
    await lake.append(withTimes(nowMs, nowMs));
    [lake.clock.wallOffsetMs, lake.clock.doubtMs] = [-9 * DAY, 9 * DAY];
    await lake.append();
    [lake.clock.wallOffsetMs, lake.clock.doubtMs] = [9 * DAY, -9 * DAY];
    await lake.maintain();
    expect((await lake.readPaths()).length).toBe(2);
  });

  test("wins against a committer that never pauses", async () => {
    const { lake, nowMs } = await createLake();
    const old = await lake.append(withTimes(nowMs - 2 * DAY, nowMs - 2 * DAY));
    const stale = lake.version;
    await lake.append();
    const rivals: Promise<unknown>[] = [];
    lake.files.before = async (call, path) => {
      if (call !== "read" || !path.includes("-open-")) return;
      rivals.push(
        lake.tables
          .load(NAME)
          .then((version) => lake.tables.commit(version!, { offsets: new Map(), added: [], removed: [] }, lake.lifetimes)),
      );
      for (let turn = 0; turn < 200; turn++) await Promise.resolve();
    };
    await lake.tables.maintain(stale, lake.lifetimes, NEVER_ABORTED);
    expect((await Promise.all(rivals)).slice(0, 2)).toEqual(["conflict", "conflict"]);
    expect(await lake.readPaths()).not.toContain(old.path);
  });
});
