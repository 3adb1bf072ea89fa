import { expect, test } from "bun:test";
import type { TableMetadata } from "../../../../src/table/iceberg/table-metadata.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { committed, FULL, Lake, NAME, troubleOf } from "./lake.ts";

async function createLake(): Promise<Lake> {
  const lake = await Lake.create();
  for (let count = 0; count < 3; count++) await lake.append();
  return lake;
}

const rollBack = (lake: Lake) => lake.point("main", "branch", lake.metadata.snapshots[1]!);
const rewrite = async (lake: Lake) => void (await lake.commitOutside("replace", await lake.readEntries()));
const expire = (lake: Lake) => lake.expireOutside();
const edit = (change: (metadata: TableMetadata) => object) => (lake: Lake) => lake.edit(change);
const setFields = (fields: readonly object[]) =>
  edit(({ schemas }) => ({ schemas: [...schemas, { type: "struct", "schema-id": 1, fields }], "current-schema-id": 1 }));
const addColumn = (details: object) => setFields([...FIRST_SCHEMA.fields, { id: 11, name: "a", required: false, type: "int", ...details }]);
const changeKey = (details: object) => setFields(FIRST_SCHEMA.fields.map((field) => (field.id === 4 ? { ...field, ...details } : field)));
const setProperty = (key: string, value: string) => edit(({ properties }) => ({ properties: { ...properties, [key]: value } }));
const removeProperties = (keys: RegExp) =>
  edit(({ properties }) => ({ properties: Object.fromEntries(Object.entries(properties).filter(([key]) => !keys.test(key))) }));
const BY_DAY = { "spec-id": 1, fields: [{ name: "day", transform: "day", "source-id": 3, "field-id": 1_000 }] };
const REQUIRED_ITEMS = { type: "list", "element-id": 12, "element-required": true, element: "int" };

type Step = (lake: Lake) => Promise<unknown>;

test.each<[string, Step[], string]>([
  ["a rollback", [rollBack], "rolled the table back"],
  ["a rollback and more commits", [rollBack, rewrite, rewrite], "rolled the table back"],
  ["a rollback and expiry", [rollBack, expire], "rolled the table back"],
  ["a rollback, a commit and expiry", [rollBack, rewrite, expire], "rolled the table back"],
  ["a rollback, two commits and expiry", [rollBack, rewrite, rewrite, expire], "10 rows fewer"],
  [
    "a replaced table",
    [edit(() => ({ "current-snapshot-id": undefined, refs: {} })), (lake) => lake.commitOutside("append", [])],
    "replaced",
  ],
  ["an emptied table", [edit(() => ({ "current-snapshot-id": undefined, refs: {} }))], "replaced"],
  ["format 3", [edit(() => ({ "format-version": 3 }))], "format 3"],
  ["another spec", [edit(() => ({ "partition-specs": [BY_DAY], "default-spec-id": 1 }))], "partition spec"],
  ["a required column", [addColumn({ required: true })], "column a is required"],
  ["required items", [addColumn({ type: REQUIRED_ITEMS })], "column a.element is required"],
  ["a type that Weir does not write", [addColumn({ name: "a\n", type: "uuid" })], "column a\\x0a has a type"],
  ["a renamed key", [changeKey({ name: "key" })], "_kafka_key"],
  ["a key that was dropped and added again", [changeKey({ id: 11 })], "_kafka_key"],
  ["a key of another type", [changeKey({ type: "string" })], "_kafka_key"],
  ["removed offsets", [removeProperties(/offsets/)], "weir.offsets"],
  ["the removal of all progress", [removeProperties(/weir\.(?!topic|mode)/)], "removed Weir's properties"],
  ["damaged offsets", [setProperty("weir.offsets", "1,-2")], "weir.offsets"],
  ["a raised floor", [setProperty("weir.floor", "3")], "weir.floor"],
  [
    "equality deletes",
    [edit(({ snapshots }) => ({ snapshots: snapshots.map((each) => ({ ...each, summary: { "total-equality-deletes": "1" } })) }))],
    "equality deletes",
  ],
])("%s stops the table", async (_, steps, message) => {
  const lake = await createLake();
  for (const step of steps) await step(lake);
  const stop = { code: "table-changed-outside", retryable: false, remedy: expect.stringContaining("weir table drop") };
  expect(await troubleOf(lake.reload())).toMatchObject({ ...stop, message: expect.stringContaining(message) });
});

test("equality deletes that no summary declares stop the next commit", async () => {
  const lake = await createLake();
  await lake.commitOutside("overwrite", [...(await lake.readEntries()), lake.uploadOutside({ content: 2 })]);
  await lake.reload();
  expect((await troubleOf(lake.append())).message).toContain("equality deletes");
});

const deleteFile = async (lake: Lake) => lake.commitOutside("delete", (await lake.readEntries()).slice(1));

test.each<[string, Step[]]>([
  ["merges", [rewrite, rewrite]],
  ["merges and expiry", [rewrite, rewrite, expire]],
  ["merges, expiry and a tag", [(lake) => lake.point("t", "tag", lake.head), rewrite, rewrite, expire]],
  ["a deletion and expiry", [rewrite, deleteFile, expire]],
  ["an expired deletion that the operator has confirmed", [deleteFile, rewrite, expire, removeProperties(/weir\.rows/)]],
  ["a rollback that was undone", [rollBack, (lake) => lake.point("main", "branch", lake.metadata.snapshots[2]!)]],
  ["an optional column", [addColumn({ type: "decimal(9,2)" })]],
])("the table goes on after %s", async (_, steps) => {
  const lake = await createLake();
  for (const step of steps) await step(lake);
  await lake.reload();
  const paths = await lake.readPaths();
  expect((await lake.listOpenPaths()).sort()).toEqual(paths);
  const file = await lake.append();
  expect(await lake.readPaths()).toEqual([...paths, file.path]);
  expect(lake.version.offsets.get(0)).toBe(40);
});

test("another engine's manifest is rewritten once, and its files keep their sequence numbers", async () => {
  const lake = await createLake();
  await lake.append(FULL);
  await lake.commitOutside("append", [...(await lake.readEntries()), lake.uploadOutside()]);
  await lake.reload();
  await lake.append();
  expect((await lake.readManifests()).map(({ manifest_path: path }) => /-(open|full)-/.exec(path)?.[1]).sort()).toEqual([
    "full",
    "open",
    "open",
  ]);
  expect((await lake.readEntries()).map((entry) => entry.sequence_number).sort()).toEqual([1, 2, 3, 4, 5, 6]);
  expect((await lake.listOpenPaths()).length).toBe(4);
});

test("files of an append table from which another engine may have deleted rows are not merged", async () => {
  const lake = await createLake();
  const before = await lake.tables.listOpenFiles(lake.version);
  await lake.commitOutside("delete", [...(await lake.readEntries()), lake.uploadOutside({ content: 1, record_count: 1 })]);
  await lake.reload();
  const after = await lake.append();
  expect(await lake.listOpenPaths()).toEqual([after.path]);
  expect((await troubleOf(lake.merge(before))).code).toBe("table-change-refused");
  expect(lake.version.totals).toMatchObject({ rows: 40, deletedRows: 1 });
});

test("a table that Weir has not created loads without an origin, and is never changed", async () => {
  const lake = await Lake.create();
  await lake.edit(() => ({ properties: {}, "format-version": 1 }));
  expect(committed(await lake.tables.load(NAME)).origin).toBeUndefined();
  await lake.reload();
  expect((await troubleOf(lake.append())).retryable).toBe(false);
  expect((await troubleOf(lake.maintain())).retryable).toBe(false);
});
