// Slow: `npm test` leaves this file to CI.
/** What a resync does with its topic's table. East has the table, and fails back to west's records. */
import { expect, test } from "bun:test";
import { changeConfigs, topicResource } from "../../../src/client/admin/configs.ts";
import { listTables } from "../../../src/client/admin/tables.ts";
import { deleteRecords, growTopic } from "../../../src/client/admin/topic-changes.ts";
import { TABLE_POINTERS } from "../../../src/metadata/maps/table-pointers.ts";
import { IcebergReader } from "../checkers/iceberg-reader.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import { joinTransaction, openProducer, sendRecord } from "./link-clients.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const PLACE = { topic: "t", partition: 0 };
const RESYNC = { verb: "resync", name: "west", topics: ["t"] } as const;
const INTERVAL = { "weir.table.interval.ms": "1000" };
const COMPACTED = { "cleanup.policy": "compact", "delete.retention.ms": "20000" };

/** Each key is a number. */
function write(region: Region, ...keys: readonly number[]): void {
  region.withClient(async (client) => {
    const producer = await client.retrying(() => openProducer(client, null));
    for (const key of keys) await client.retrying(() => sendRecord(client, producer, PLACE, "value", String(key)));
  });
}

/** When the table is current. */
function countRows(east: Region): number | null {
  east.run(7_000);
  const { tables } = east.withClient((client) => listTables(client));
  expect(tables).toMatchObject([{ state: "current", lagOffsets: 0, gaps: [] }]);
  return tables[0]!.rows;
}

/** "KEY@OFFSET" of each row. */
function readRows(east: Region): string[] {
  countRows(east);
  return east.withClient(async () => {
    const { rows } = await new IcebergReader(east.brokers.bucket).read(TABLE_POINTERS.get(east.image, "t")!);
    return rows.toSorted((left, right) => left.offset - right.offset).map(({ key, offset }) => `${key}@${offset}`);
  });
}

/** Both regions have the keys 1, 2 and 3, and have deleted the records below `startOffset`. */
function start(mode: string, startOffset: number, settings: Record<string, string> = {}): TwoRegions {
  const regions = new TwoRegions({ sizes: { ...SCRIPTED_SIZES, uploadIntervalMs: 2_000, settings: ["table.workers=1"] } });
  const { east, west } = regions;
  east.createTopic(1, "t", 1, { "weir.table": mode, ...INTERVAL, ...settings });
  write(east, 1, 2, 3);
  west.linkFrom(east);
  east.linkFrom(west);
  west.awaitState(east, "t", "following");
  expect(readRows(east)).toEqual(["1@0", "2@1", "3@2"]);
  if (startOffset > 0) east.withClient((client) => deleteRecords(client, "t", 0, BigInt(startOffset)));
  east.run(6_000);
  return regions;
}

/** West never gets `stranded`. */
function failOver(regions: TwoRegions, ...stranded: readonly number[]): void {
  regions.cut();
  write(regions.east, ...stranded);
  regions.west.command({ verb: "failover", name: "east", topics: ["t"], acceptsLoss: true });
  regions.join();
  regions.east.run(4_000);
}

const promote = ({ west }: TwoRegions) => west.command({ verb: "promote", name: "east", topics: ["t"], isDryRun: false, isForced: true });

function resync(east: Region, acceptsLoss = false): readonly (string | undefined)[] {
  const { table, problem, warnings = [] } = east.command({ ...RESYNC, ...(acceptsLoss && { acceptsLoss }) }).topics[0]!;
  expect(east.history.findings).toEqual([]);
  return [problem?.code ?? table, ...warnings.map(({ code }) => code)];
}

test.each([
  ["append", 2, 4],
  ["upsert", 3, 3],
])("an %s table continues with the rows of deleted records (log start %d)", (mode, startOffset, rows) => {
  const regions = start(mode, startOffset);
  const { east, west } = regions;
  failOver(regions);
  write(west, 2);
  east.kill(1);
  east.start(1);
  east.runUntil("it serves", () => east.brokers.isWhole);
  expect(resync(east)).toEqual(["continued"]);
  expect(countRows(east)).toBe(rows);
});

test("a table waits for a topic that is copied again, and doubles no row", () => {
  const regions = start("append", 0);
  const { east, west } = regions;
  promote(regions);
  east.withClient((client) => deleteRecords(client, "t", 0, 3n));
  write(west, 4);
  expect(resync(east)).toEqual(["continued"]);
  expect(readRows(east)).toEqual(["1@0", "2@1", "3@2", "4@3"]);
});

test("an upsert table stops if the source has got more partitions, also if the topic is copied again", () => {
  const regions = start("upsert", 3);
  const { east, west } = regions;
  promote(regions);
  west.withClient((client) => growTopic(client, "t", 2));
  write(west, 4);
  expect(resync(east)).toEqual(["continued"]);
  east.run(7_000);
  expect(east.withClient((client) => listTables(client)).tables).toMatchObject([{ problem: { code: "table-keys-changed" } }]);
});

test("a table continues in both directions of a failback", () => {
  const regions = start("append", 0);
  const { east, west } = regions;
  west.withClient((client) => changeConfigs(client, topicResource("t"), Object.entries({ "weir.table": "append", ...INTERVAL })));
  countRows(west);
  failOver(regions);
  west.withClient((client) => deleteRecords(client, "t", 0, BigInt(2 ** 32 + 3)));
  write(west, 4);
  expect(resync(east)).toEqual(["continued"]);
  east.awaitState(west, "t", "following");
  east.command({ ...RESYNC, verb: "promote", isDryRun: false, isForced: true });
  write(east, 5);
  expect(west.command({ ...RESYNC, name: "east" }).topics).toMatchObject([{ table: "continued", warnings: [] }]);
  expect([countRows(east), countRows(west)]).toEqual([5, 5]);
});

test("a table that has passed an abort marker gets the source's record at that offset, also if it was off", () => {
  const regions = start("append", 2);
  const { east, west } = regions;
  promote(regions);
  east.withClient(async (client) => {
    const producer = await client.retrying(() => openProducer(client, "id"));
    await joinTransaction(client, producer, PLACE);
    await sendRecord(client, producer, PLACE, "aborted", "9");
    await client.retrying(() => openProducer(client, "id"));
  });
  readRows(east);
  const setMode = (mode: string) => east.withClient((client) => changeConfigs(client, topicResource("t"), [["weir.table", mode]]));
  setMode("off");
  write(west, 4, 5, 6);
  expect(resync(east)).toEqual(["continued"]);
  setMode("append");
  expect(readRows(east)).toEqual(["1@0", "2@1", "3@2", "4@3", "5@4", "6@5"]);
});

test.each([
  [0, ["rebuilt"], 4],
  [2, ["continued", "link-table-keeps-rows"], 5],
])("rows of records that are cut off stay only if a rebuild would lose others (log start %d)", (startOffset, result, rows) => {
  const regions = start("append", startOffset);
  failOver(regions, 9);
  write(regions.west, 4);
  expect(resync(regions.east)).toEqual(result);
  expect(countRows(regions.east)).toBe(rows);
});

test.each(["upsert", "append"])("an %s table that would be wrong or lose rows needs the loss to be accepted", (mode) => {
  const regions = start(mode, 2);
  const { east, west } = regions;
  promote(regions);
  write(east, 1);
  write(west, 4);
  const before = readRows(east);
  expect(east.command(RESYNC).topics[0]!.problem).toMatchObject({
    code: "link-data-loss-not-accepted",
    message: expect.stringMatching(/^table kafka\.t .*offsets 3 to 3.*offsets 0 to 1/),
  });
  expect(readRows(east)).toEqual(before);
  expect(resync(east, true)).toEqual(["rebuilt", "link-table-rows-lost"]);
  expect(readRows(east)).toEqual(["3@2", "4@3"]);
});

test.each([
  [0, "continued", 3],
  [30_000, "rebuilt", 0],
])("a compacted topic and its table keep nothing if the source may have removed a tombstone (after %d ms)", (waitMs, table, commonEnd) => {
  const regions = start("upsert", 0, COMPACTED);
  failOver(regions);
  write(regions.west, 4);
  regions.west.run(waitMs);
  expect(regions.east.command(RESYNC).topics).toMatchObject([{ table, commonEnds: [commonEnd] }]);
  expect(countRows(regions.east)).toBe(4);
});

test.each([
  ["append", { state: "current", rows: 4, gaps: [{ partition: 0, from: 3, to: 5 }] }],
  ["upsert", { state: "stopped", problem: { code: "table-changes-lost" } }],
])("the %s table of a copy notices records that the source has deleted before they were copied", (mode, expected) => {
  const regions = start(mode, 0);
  const { east, west } = regions;
  west.withClient((client) => changeConfigs(client, topicResource("t"), Object.entries({ "weir.table": mode, ...INTERVAL })));
  countRows(west);
  regions.cut();
  write(east, 1, 2, 4);
  east.run(7_000);
  east.withClient((client) => deleteRecords(client, "t", 0, 5n));
  regions.join();
  west.run(30_000);
  expect(west.withClient((client) => listTables(client)).tables).toMatchObject([expected]);
});
