import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import type { Field } from "../../../../src/schema/columns/table-schema.ts";
import { Status } from "../../../../src/table/iceberg/manifests/manifest-format.ts";
import type { TableChange } from "../../../../src/table/iceberg/tables.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { committed, FULL, HOUR, Lake, MINUTE, NAME, troubleOf } from "./lake.ts";

const pathsOf = (...files: { path: string }[]) => files.map((file) => file.path);

describe("a commit", () => {
  test("stores offsets, gaps and error rows, and a new committer loads them without a manifest", async () => {
    const lake = await Lake.create();
    const gap = { partition: 2, from: 5, to: 9 };
    await lake.commit({ offsets: new Map([[2, 2 ** 53 - 1]]), added: [lake.upload()], gaps: [gap], errorRows: 3 });
    await lake.commit({ offsets: new Map([[0, 0]]), errorRows: 1 });
    const committedAtMs = lake.clock.wallMs();
    lake.clock.standStill(MINUTE);
    await lake.merge(await lake.tables.listOpenFiles(lake.version));
    const reads = lake.files.calls.read;

    const version = committed(await lake.startCommitter().load(NAME));
    expect(version).toMatchObject({ origin: { topicId: "topic", mode: "append" }, sequenceNumber: 3, committedAtMs });
    expect(version.gaps).toEqual([{ ...gap, atMs: committedAtMs }]);
    expect(Object.fromEntries(version.offsets)).toEqual({ 0: 0, 2: 2 ** 53 - 1 });
    expect(version.totals).toEqual({ rows: 10, deletedRows: 0, files: 1, bytes: 1_000, errorRows: 4 });
    expect(lake.metadata.properties["weir.offsets"]).toBe("0,,9007199254740991");
    expect(lake.files.calls.read).toBe(reads);
  });

  test("has the operation and the totals that other engines validate by", async () => {
    const lake = await Lake.create("upsert");
    const offsets = new Map([[0, 100]]);
    const deletes = (rowCount: number) => lake.upload({ content: "deletes", partition: 3, rowCount, sizeBytes: 7 });
    const first = await lake.append({ partition: 3 });
    const [second, firstDeletes] = [lake.upload({ partition: 5 }), deletes(2)];
    await lake.commit({ offsets, added: [second, firstDeletes] });
    const secondDeletes = deletes(3);
    await lake.commit({ offsets, added: [secondDeletes], removed: [firstDeletes.path] });
    expect(lake.version.totals).toEqual({ rows: 20, deletedRows: 3, files: 3, bytes: 2_007, errorRows: 0 });
    const merged = lake.upload({ partition: 3, rowCount: 7, sizeBytes: 600 });
    await lake.commit({ added: [merged], removed: pathsOf(first, secondDeletes) });

    expect(lake.metadata.snapshots.map(({ summary }) => summary.operation)).toEqual(["append", "overwrite", "delete", "replace"]);
    expect(lake.head.summary).toMatchObject({ "added-records": "7", "deleted-records": "10", "removed-position-deletes": "3" });
    expect(lake.version.totals).toEqual({ rows: 17, deletedRows: 0, files: 2, bytes: 1_600, errorRows: 0 });
    expect(await lake.listOpenPaths()).toEqual(pathsOf(second, merged));
  });

  test("lets added files inherit their sequence number, and a rewritten entry keeps it", async () => {
    const lake = await Lake.create("upsert");
    const [gone, low, high] = [lake.upload({ partition: 1 }), lake.upload({ partition: 2 }), lake.upload({ partition: 300 })];
    await lake.commit({ offsets: new Map(), added: [high, gone, low] });
    const [firstId, addedAtMs] = [lake.head["snapshot-id"], lake.clock.wallMs()];
    lake.clock.standStill(HOUR);
    await lake.merge([gone]);

    const found: unknown[] = [];
    for (const { manifest_path: path, min_sequence_number: least, partitions } of await lake.readManifests()) {
      const bounds = [partitions![0]!.lower_bound!, partitions![0]!.upper_bound!].map((bound) => Buffer.from(bound).readInt32LE());
      await lake.reader.readEntries(path, (entry) =>
        found.push([entry.status, entry.snapshot_id, entry.sequence_number, entry.file_sequence_number, least, bounds]),
      );
    }
    const existing = [Status.existing, firstId, 1, 1, 1, [2, 300]];
    const id = lake.head["snapshot-id"];
    expect(found).toEqual([[Status.added, id, undefined, undefined, 2, [1, 1]], [Status.deleted, id, 1, 1, 2, [1, 1]], existing, existing]);
    const open = await lake.startCommitter().listOpenFiles(await lake.reload());
    expect(open.map((file) => file.addedAtMs)).toEqual([addedAtMs, addedAtMs, addedAtMs + HOUR]);
  });

  test("is refused, and writes nothing, if it would damage the table", async () => {
    const lake = await Lake.create();
    const [replaced, full] = [await lake.append(), await lake.append(FULL)];
    const live = await lake.merge([replaced]);
    const offsets = new Map([[0, 30]]);
    const twice = lake.upload();
    const changes: [Partial<TableChange>, string][] = [
      [{ added: [lake.upload()], removed: [replaced.path] }, "not an open file"],
      [{ added: [lake.upload()], removed: [full.path] }, "not an open file"],
      [{ added: [lake.upload({ rowCount: 9 })], removed: [live.path] }, "replace 10 rows by 9"],
      [{ offsets: new Map([[0, 19]]) }, "cannot advance"],
      [{ offsets: new Map([[-1, 19]]) }, "cannot advance"],
      [{ offsets, errorRows: -1 }, "impossible"],
      [{ offsets, added: [twice, twice] }, "twice"],
      [{ offsets, added: [lake.upload({ path: "s3://elsewhere/data/a.parquet" })] }, "not a name"],
      [{ offsets, added: [lake.upload({}, { ...lake.version, sequenceNumber: 4 })] }, "not a name"],
      [{ offsets, added: [lake.upload({ partition: 0 })] }, "does not fit"],
      [{ offsets, added: [lake.upload({ content: "deletes" })] }, "does not fit"],
      [{ offsets, added: [lake.upload({ columns: [{ fieldId: 1, nullCount: 0.5 }] })] }, "impossible stats"],
    ];
    const writes = lake.files.calls.write;
    for (const [change, message] of changes) {
      const refusal = { code: "table-change-refused", retryable: true, message: expect.stringContaining(message) };
      expect(await troubleOf(lake.commit(change))).toMatchObject(refusal);
    }
    expect(lake.files.calls.write).toBe(writes);
  });

  test("nothing is deleted after a lost answer or a conflict", async () => {
    const lake = await Lake.create();
    const file = lake.upload();
    const change = { offsets: new Map([[0, 10]]), added: [file], removed: [] };
    lake.catalog.after = () => {
      throw new Trouble({ code: "lost", message: "the answer is lost", retryable: true });
    };
    expect((await troubleOf(lake.commit(change))).code).toBe("lost");
    lake.catalog.after = () => undefined;
    expect(lake.tables.isStale(lake.version)).toBe(true);
    expect(await lake.tables.commit(lake.version, change, lake.lifetimes)).toBe("conflict");

    expect((await lake.reload()).offsets.get(0)).toBe(10);
    expect(await lake.listOpenPaths()).toEqual([file.path]);
    expect(lake.files.calls.delete).toBe(0);
  });

  test("has a rising timestamp and a new id below 2^53, whatever the clock does", async () => {
    const lake = await Lake.create();
    for (const offsetMs of [0, 0, -HOUR, 0, HOUR, -1_600_000_000_000, 10 ** 15, 0]) {
      lake.clock.wallOffsetMs = offsetMs;
      lake.lifetimes = { historyMs: Number.MAX_SAFE_INTEGER, retentionMs: -1 };
      await lake.append();
    }
    const { snapshots, "snapshot-log": log } = lake.metadata;
    expect(new Set(snapshots.map((each) => each["snapshot-id"]).filter((id) => id > 0n && id < 2n ** 53n)).size).toBe(8);
    const times = snapshots.map((each) => each["timestamp-ms"]);
    expect(times).toEqual([...new Set(times)].sort((a, b) => a - b));
    expect(log.map((each) => each["timestamp-ms"])).toEqual(times);
  });
});

describe("a large table", () => {
  test("full files are read neither by a commit nor by a new committer", async () => {
    const lake = await Lake.create();
    await lake.commit({ offsets: new Map(), added: Array.from({ length: 17_000 }, () => lake.upload(FULL)) });
    const read: string[] = [];
    lake.files.before = (call, path) => void (call === "read" && read.push(path));
    const large = (await lake.readManifests())[0]!.manifest_path;
    for (let count = 0; count < 30; count++) await lake.append(FULL);
    const small = [await lake.append(), await lake.append()];
    expect(read).not.toContain(large);

    read.length = 0;
    lake.tables = lake.startCommitter();
    await lake.reload();
    expect(await lake.listOpenPaths()).toEqual(pathsOf(...small));
    expect(read.length).toBe(3);
    await lake.append();
    await lake.listOpenPaths();
    expect(read.length).toBe(3);
    expect(lake.version.totals.files).toBe(17_033);
  });

  test("a change of one partition among 1,000 does not rewrite the others", async () => {
    const lake = await Lake.create("upsert");
    const forAll = (content: "rows" | "deletes") => Array.from({ length: 1_000 }, (_, partition) => lake.upload({ partition, content }));
    const deletes = forAll("deletes");
    await lake.commit({ offsets: new Map(), added: [...forAll("rows"), ...forAll("rows"), ...deletes] });
    let rewritten = 0;
    for (let count = 0, previous = deletes[7]!; count < 30; count++) {
      const next = lake.upload({ partition: 7, content: "deletes" });
      await lake.commit({ offsets: new Map(), added: [lake.upload({ partition: 7 }), next], removed: [previous.path] });
      previous = next;
      for (const manifest of await lake.readManifests())
        if (manifest.sequence_number === lake.version.sequenceNumber) rewritten += manifest.existing_files_count;
    }
    expect(rewritten).toBeLessThan(999 + 100);
    expect((await lake.listOpenPaths()).length).toBe(3_030);
  });

  test("the offsets of 10,000 partitions take ten bytes each", async () => {
    const lake = await Lake.create();
    const offsets = new Map(Array.from({ length: 10_000 }, (_, partition) => [partition, 900_000_000 + partition]));
    expect((await lake.commit({ offsets })).offsets).toEqual(offsets);
    expect(lake.metadata.properties["weir.offsets"]!.length).toBeLessThan(100_000);
  });
});

test("a new column never gets the id of one that another engine has dropped", async () => {
  const lake = await Lake.create();
  await lake.edit(() => ({ "last-column-id": 20 }));
  const map = { type: "map", "key-id": 12, key: "string", "value-id": 13, "value-required": false, value: "int" } as const;
  const tags: Field = { id: 11, name: "tags", required: false, type: map };
  const version = committed(await lake.tables.evolve(await lake.reload(), { ...FIRST_SCHEMA, fields: [...FIRST_SCHEMA.fields, tags] }));
  const renumbered = { ...tags, id: 21, type: { ...map, "key-id": 22, "value-id": 23 } };
  expect(version.schema).toEqual({ type: "struct", "schema-id": 1, fields: [...FIRST_SCHEMA.fields, renumbered] });
  expect(lake.metadata).toMatchObject({ "last-column-id": 23, snapshots: [] });
  expect(await lake.tables.evolve(lake.version, version.schema)).toBe("conflict");
});

test("a version is stale when its credentials must be renewed", async () => {
  const lake = await Lake.create();
  lake.catalog.tables.set(NAME, { ...lake.catalog.tables.get(NAME)!, renewAtMs: lake.clock.wallMs() + MINUTE });
  expect(lake.tables.isStale(await lake.reload())).toBe(false);
  lake.clock.standStill(MINUTE);
  expect(lake.tables.isStale(lake.version)).toBe(true);
});
