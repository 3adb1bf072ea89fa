import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { TABLE_POINTERS } from "../../../../src/metadata/maps/table-pointers.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { storeTrouble } from "../../../../src/objectstore/troubles.ts";
import { RESERVED_MS } from "../../../../src/table/catalog/built-in-catalog.ts";
import type { LoadedTable } from "../../../../src/table/catalog/catalog.ts";
import { DROPPED_KEPT_MS } from "../../../../src/table/catalog/dropped-tables.ts";
import { DROP_EVERY_MS, EMPTY_EVERY_MS } from "../../../../src/table/catalog/folder-sweep.ts";
import { parseFileName } from "../../../../src/table/files/file-names.ts";
import { createTopic, drive, startBroker } from "../../controller/cluster-harness.ts";
import { addSnapshot, CatalogRig, mustBeTable, NEW_TABLE, type RigBroker } from "./catalog-rig.ts";

const PAST_DUE_MS = DROPPED_KEPT_MS + 30 * EMPTY_EVERY_MS;
const LOST = new Trouble({ code: "controller-unreachable", message: "no answer", retryable: true });

function failStore(): never {
  throw storeTrouble("store-access-denied", { store: "s3://lake", operation: "put", key: "k", detail: "no" });
}

async function withTable(broker: RigBroker = {}) {
  const rig = new CatalogRig();
  const first = rig.start(broker);
  const topicId = await rig.addTopic("orders");
  const table = mustBeTable(await first.catalog.create("orders", topicId, NEW_TABLE));
  const getPointer = () => TABLE_POINTERS.get(rig.metadata.image, "orders");
  return { rig, ...first, topicId, table, getPointer };
}

/** The change with this number, from now on, is answered with a trouble. */
function loseChange({ metadata }: CatalogRig, number: number, isApplied: boolean): void {
  const alter = metadata.alterConfigs.bind(metadata);
  let count = 0;
  metadata.alterConfigs = async (changes) => {
    if (++count !== number) return alter(changes);
    if (isApplied) await alter(changes);
    throw LOST;
  };
}

describe("commits", () => {
  test("another broker loads what one has committed, with one read for all its callers", async () => {
    const { rig, catalog, table, getPointer } = await withTable();
    const { location, "table-uuid": uuid } = table.metadata;
    expect(location).toBe(`s3://lake/a/tables/orders-${uuid}`);
    expect(rig.listNoted()).toEqual([]);
    const next = mustBeTable(await catalog.commit(table, addSnapshot(table)));
    expect(parseFileName(location, next.metadataLocation!)?.sequenceNumber).toBe(0);
    expect([catalog.isStale(table), catalog.isStale(next)]).toEqual([true, false]);
    const other = rig.start();
    const [loaded, text] = await Promise.all([other.catalog.load("orders"), other.builtIn.readMetadataText(getPointer()!)]);
    expect(loaded).toEqual(next);
    expect(text).toContain(`"current-snapshot-id":${next.metadata["current-snapshot-id"]}`);
    await Promise.all([catalog.load("orders"), other.catalog.load("orders")]);
    expect(rig.store.calls.filter(({ operation }) => operation === "get")).toHaveLength(1);
  });

  test("of two commits on one version, one conflicts, also at the real controller", async () => {
    const rig = new CatalogRig();
    const { clock } = rig;
    const metadata = await drive(clock, startBroker({ store: new MemoryStore(clock), clock }));
    const topicId = await drive(clock, createTopic(metadata, "orders"));
    const catalogs = [rig.start({ metadata }).catalog, rig.start({ metadata }).catalog];
    const created = await drive(clock, Promise.all(catalogs.map((catalog) => catalog.create("orders", topicId, NEW_TABLE))));
    expect(created.filter((outcome) => outcome === "exists")).toHaveLength(1);
    const table = mustBeTable(created.find((outcome) => outcome !== "exists"));
    const outcomes = await drive(clock, Promise.all(catalogs.map((catalog, index) => catalog.commit(table, addSnapshot(table, index)))));
    expect(outcomes.filter((outcome) => outcome === "conflict")).toHaveLength(1);
    for (const catalog of catalogs) expect(outcomes).toContainEqual(mustBeTable(await catalog.load("orders")));
    await rig.pass(2 * DROP_EVERY_MS, 100);
    await drive(clock, metadata.deleteTopics([topicId], 1e6));
    await rig.pass(2 * DROP_EVERY_MS, 100);
    expect([...TABLE_POINTERS.resources(metadata.image)]).toEqual([]);
  });

  test.each([true, false])("after an unknown outcome a load tells, and nothing is deleted (applied: %p)", async (isApplied) => {
    const { rig, catalog, table } = await withTable();
    loseChange(rig, 1, isApplied);
    await expect(catalog.commit(table, addSnapshot(table))).rejects.toBe(LOST);
    expect((await catalog.load("orders"))?.metadata.snapshots).toHaveLength(isApplied ? 1 : 0);
    expect(await rig.listKeys()).toHaveLength(2);
    expect((await catalog.commit(table, addSnapshot(table))) === "conflict").toBe(isApplied);
  });

  test("a store that refuses is a retryable trouble, and attempts to create share one folder", async () => {
    const rig = new CatalogRig();
    const { catalog } = rig.start();
    const topicId = await rig.addTopic("orders");
    rig.store.before = failStore;
    for (let attempt = 0; attempt < 5; attempt++) {
      const expected = { retryable: true, message: expect.stringMatching(/^table\.store /) };
      await expect(catalog.create("orders", topicId, NEW_TABLE)).rejects.toMatchObject(expected);
    }
    expect(rig.listNoted()).toHaveLength(1);
    rig.store.before = () => undefined;
    mustBeTable(await catalog.create("orders", topicId, NEW_TABLE));
    expect(rig.listNoted()).toEqual([]);
  });

  test("a creation that stood still for hours sets no pointer", async () => {
    const rig = new CatalogRig();
    const { catalog } = rig.start();
    rig.store.before = () => rig.clock.standStill(3 * RESERVED_MS);
    await expect(catalog.create("orders", await rig.addTopic("orders"), NEW_TABLE)).rejects.toMatchObject({ retryable: true });
    expect(await catalog.load("orders")).toBeUndefined();
  });

  test("the longest name gives a folder that a file system takes", async () => {
    const { catalog, topicId } = await withTable();
    const { location } = mustBeTable(await catalog.create("n".repeat(249), topicId, NEW_TABLE)).metadata;
    expect(location.split("/").at(-1)!.length).toBeLessThan(255);
  });
});

describe("the names of metadata files", () => {
  const SPECIFIED = /\/metadata\/(\d+)-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\.metadata\.json$/;
  const versionOf = ({ metadataLocation }: LoadedTable): number => Number(SPECIFIED.exec(metadataLocation!)?.[1]);
  const NO_SNAPSHOT = [{ action: "set-properties", updates: { a: "b" } }] as const;

  test("have a version that rises with each commit, also after the name of an earlier release", async () => {
    const rig = new CatalogRig();
    const { catalog } = rig.start();
    const first = mustBeTable(await catalog.create("orders", await rig.addTopic("orders"), NEW_TABLE));
    const second = mustBeTable(await catalog.commit(first, NO_SNAPSHOT));
    await catalog.commit(second, addSnapshot(second));
    const metadataFile = `metadata/weir-000000000001-${"0".repeat(24)}.metadata.json`;
    const key = (await rig.listKeys()).at(-1)!;
    await rig.bucket.put(key.replace(/metadata\/.*/, metadataFile), (await rig.bucket.get(key))!);
    await rig.bucket.delete([key]);
    const { image } = rig.metadata;
    await rig.metadata.alterConfigs(
      TABLE_POINTERS.planChanges(image, [["orders", { ...TABLE_POINTERS.get(image, "orders")!, metadataFile }]]),
    );
    const old = mustBeTable(await catalog.load("orders"));
    const fourth = mustBeTable(await catalog.commit(old, addSnapshot(old)));
    const fifth = mustBeTable(await catalog.commit(fourth, NO_SNAPSHOT));
    expect([first, second, fourth, fifth].map(versionOf)).toEqual([0, 1, 2, 3]);
  });
});

describe("loads", () => {
  test("a table is absent only after the log was read to its end", async () => {
    const { rig, catalog, table } = await withTable();
    const key = `${OwnResourceType.TABLE_POINTER}:orders`;
    const entry = rig.metadata.configs.get(key)!;
    rig.metadata.configs.delete(key);
    Object.assign(rig.metadata, { readOn: async () => false });
    await expect(catalog.load("orders")).rejects.toMatchObject({ code: "table-catalog-unavailable", retryable: true });
    Object.assign(rig.metadata, { readOn: async () => rig.metadata.configs.set(key, entry).has(key) });
    expect(await catalog.load("orders")).toEqual(table);
    expect(await catalog.load("other")).toBeUndefined();
  });

  test("a broker that is behind a sweep reads on, and a missing file is no missing table", async () => {
    const { rig, catalog, table } = await withTable();
    const key = `${OwnResourceType.TABLE_POINTER}:orders`;
    const [oldEntry, oldKeys] = [new Map(rig.metadata.configs.get(key)), await rig.listKeys()];
    const next = mustBeTable(await catalog.commit(table, addSnapshot(table)));
    const newEntry = rig.metadata.configs.get(key)!;
    await rig.bucket.delete(oldKeys);
    rig.metadata.configs.set(key, oldEntry);
    Object.assign(rig.metadata, { readOn: async () => rig.metadata.configs.set(key, newEntry).has(key) });
    expect(await rig.start().catalog.load("orders")).toEqual(next);
    await rig.bucket.delete(await rig.listKeys());
    await expect(rig.start().catalog.load("orders")).rejects.toMatchObject({ code: "table-file-missing" });
  });

  test.each([
    ["another location", (text: string) => text.replace("s3://lake/a/tables/", "s3://lake/b/")],
    ["more than its JSON", (text: string) => `${text},"config":{}`],
  ])("a metadata file with %s is refused", async (_, change) => {
    const { rig, builtIn, getPointer } = await withTable();
    await rig.bucket.put((await rig.listKeys())[0]!, Buffer.from(change(await builtIn.readMetadataText(getPointer()!))));
    const other = rig.start().builtIn;
    await expect(other.load("orders")).rejects.toMatchObject({ code: "table-metadata-damaged", retryable: false });
    await expect(other.readMetadataText(getPointer()!)).rejects.toMatchObject({ code: "table-metadata-damaged" });
  });

  test("a pointer that cannot be read is not absent, and can be dropped", async () => {
    const { rig, builtIn, topicId } = await withTable();
    rig.metadata.configs.set(`${OwnResourceType.TABLE_POINTER}:orders`, new Map([["pointer", "{}"]]));
    await expect(builtIn.load("orders")).rejects.toMatchObject({ code: "table-metadata-damaged" });
    await expect(builtIn.create("orders", topicId, NEW_TABLE)).rejects.toMatchObject({ code: "table-metadata-damaged" });
    expect(await builtIn.drop("orders")).toBe(true);
    expect(await builtIn.load("orders")).toBeUndefined();
  });
});

describe("drops", () => {
  test("the folder stays for a day, and then only that folder is emptied, a page a second", async () => {
    const { rig, builtIn, topicId, table } = await withTable();
    const folder = table.metadata.location.split("/").at(-1)!;
    for (let index = 0; index < 2_500; index++) await rig.bucket.put(`${folder}/data/${index}.parquet`, new Uint8Array(1));
    await rig.bucket.put(`${folder}0/data/neighbour`, new Uint8Array(1));
    expect([await builtIn.drop("orders"), await builtIn.drop("orders")]).toEqual([true, false]);
    expect(await builtIn.commit(table, addSnapshot(table))).toBe("conflict");
    const again = mustBeTable(await builtIn.create("orders", topicId, NEW_TABLE));
    const deletedAtMs: number[] = [];
    rig.store.before = ({ operation }) => operation === "delete" && deletedAtMs.push(rig.clock.monotonicMs());
    await rig.pass(PAST_DUE_MS + 30 * EMPTY_EVERY_MS);
    expect(deletedAtMs).toHaveLength(3);
    expect(deletedAtMs[0]).toBeGreaterThanOrEqual(DROPPED_KEPT_MS);
    expect(deletedAtMs[2]! - deletedAtMs[0]!).toBeGreaterThanOrEqual(2_000);
    expect(await rig.listKeys()).toEqual([`${folder}0/data/neighbour`, again.metadataLocation!.split("/tables/")[1]!].sort());
    expect(rig.listNoted()).toEqual([]);
    expect(rig.logger.names()).toEqual(["table.dropped", "table.folder-emptied"]);
    expect(rig.clock.timerCount).toBe(0);
  });

  test("only the controller drops the table of a deleted topic, also one that becomes it later", async () => {
    const { rig, topicId, getPointer } = await withTable();
    await rig.pass(5 * DROP_EVERY_MS, DROP_EVERY_MS);
    rig.metadata.isController = false;
    await rig.metadata.deleteTopics([topicId]);
    await rig.pass(5 * DROP_EVERY_MS, DROP_EVERY_MS);
    expect(getPointer()).toBeDefined();
    rig.metadata.isController = true;
    await rig.pass(2 * DROP_EVERY_MS, DROP_EVERY_MS);
    expect(getPointer()).toBeUndefined();
    await rig.pass(PAST_DUE_MS);
    expect(await rig.listKeys()).toEqual([]);
  });

  test("a topic that is created again begins a new table at once", async () => {
    const { rig, catalog, topicId, table } = await withTable();
    rig.metadata.isController = false;
    await rig.metadata.deleteTopics([topicId]);
    expect(await catalog.load("orders")).toBeUndefined();
    expect(await catalog.commit(table, addSnapshot(table))).toBe("conflict");
    const again = mustBeTable(await catalog.create("orders", await rig.addTopic("orders"), NEW_TABLE));
    expect(again.metadata.location).not.toBe(table.metadata.location);
    expect(rig.listNoted()).toEqual([table.metadata.location]);
  });

  const lostChanges = [1, 2, 3, 4, 5].flatMap((number) => [[number, true] as const, [number, false] as const]);
  test.each(lostChanges)(
    "a crash at change %d of a creation and a drop leaves a whole table or nothing (applied: %p)",
    async (number, isApplied) => {
      const rig = new CatalogRig();
      const crashing = rig.start();
      const topicId = await rig.addTopic("orders");
      loseChange(rig, number, isApplied);
      const work = crashing.catalog.create("orders", topicId, NEW_TABLE).then(() => crashing.builtIn.drop("orders"));
      await work.catch((error: unknown) => expect(error).toBe(LOST));
      crashing.close();
      const { catalog } = rig.start();
      await rig.pass(PAST_DUE_MS);
      expect(await rig.listKeys()).toHaveLength((await catalog.load("orders")) === undefined ? 0 : 1);
      expect(rig.listNoted()).toEqual([]);
    },
  );

  test("the folder of a lost race to create is emptied", async () => {
    const rig = new CatalogRig();
    const topicId = await rig.addTopic("orders");
    await Promise.all([rig.start(), rig.start()].map(({ catalog }) => catalog.create("orders", topicId, NEW_TABLE)));
    expect(await rig.listKeys()).toHaveLength(2);
    await rig.pass(PAST_DUE_MS);
    expect(await rig.listKeys()).toHaveLength(1);
    mustBeTable(await rig.start().catalog.load("orders"));
  });

  test("a clock that is ahead empties nothing early, and a note from the future is not kept for ever", async () => {
    const { rig, builtIn } = await withTable();
    const { clock } = rig;
    clock.wallOffsetMs = 365 * DROPPED_KEPT_MS;
    await builtIn.drop("orders");
    clock.earliestWallMs = () => clock.wallMs() - clock.wallOffsetMs;
    clock.wallOffsetMs *= 2;
    await rig.pass(DROPPED_KEPT_MS - EMPTY_EVERY_MS);
    expect(await rig.listKeys()).toHaveLength(1);
    await rig.pass(4 * EMPTY_EVERY_MS, EMPTY_EVERY_MS);
    expect(await rig.listKeys()).toEqual([]);
  });

  test("a folder that cannot be emptied keeps its note", async () => {
    const { rig, builtIn } = await withTable();
    await builtIn.drop("orders");
    rig.store.before = ({ operation }) => operation === "delete" && failStore();
    await rig.pass(PAST_DUE_MS);
    expect(rig.listNoted()).toHaveLength(1);
    expect(rig.logger.names()).toContain("objects.delete-failed");
    rig.store.before = () => undefined;
    await rig.pass(4 * EMPTY_EVERY_MS, EMPTY_EVERY_MS);
    expect([await rig.listKeys(), rig.listNoted()]).toEqual([[], []]);
  });
});

describe("copies of a cluster", () => {
  const at = (host: string, objects = "lake/a", tables = `${objects}/tables`, tablesHost = host): RigBroker => ({
    objectStore: `s3://${objects}?endpoint=http://${host}.invalid`,
    tableStore: `s3://${tables}?endpoint=http://${tablesHost}.invalid`,
  });
  const inFolder = (path: string): RigBroker => ({ objectStore: `file:${path}` });

  test.each([
    ["another prefix", at("one"), at("one", "lake/b"), /undo that/],
    ["a moved directory", inFolder("/srv/old"), inFolder("/srv/new"), /symbolic link/],
    ["the original's table.store", at("one", "lake/a", "shared"), at("one", "lake/b", "shared"), /undo that/],
    ["the original's default table.store", at("one"), at("one", "lake/b", "lake/a/tables"), /undo that/],
    ["the same bucket name at another endpoint", at("one"), at("two", "lake/a", "lake/a/tables", "one"), /undo that/],
    ["a third endpoint for the tables", at("one", "lake/a", "shared", "three"), at("two", "lake/a", "shared", "three"), /undo that/],
  ])("with %s, the table stops, and its files are never touched", async (_, original, copy, remedy) => {
    const { rig, close, getPointer } = await withTable(original);
    close();
    const { builtIn } = rig.start(copy);
    rig.store.calls.length = 0;
    const stopped = { code: "table-outside-store", retryable: false, remedy: expect.stringMatching(remedy) };
    await expect(builtIn.load("orders")).rejects.toMatchObject(stopped);
    await expect(builtIn.readMetadataText(getPointer()!)).rejects.toMatchObject({ code: "table-outside-store" });
    await builtIn.drop("orders");
    await rig.pass(PAST_DUE_MS);
    expect({ storeCalls: rig.store.calls, noted: rig.listNoted() }).toEqual({ storeCalls: [], noted: [] });
    expect(rig.logger.names()).toContain("table.folder-left");
  });

  test("a cluster whose whole bucket has a new endpoint goes on", async () => {
    const { rig, table } = await withTable(at("one"));
    expect(await rig.start(at("two")).catalog.load("orders")).toEqual(table);
  });
});
