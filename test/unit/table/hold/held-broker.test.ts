// Slow: `npm test` leaves this file to CI.
/** The hold in a whole broker under the virtual clock, with a real table whose store fails on demand. */
import { expect, test } from "bun:test";
import { TABLE_HOLDS } from "../../../../src/metadata/maps/table-holds.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../bench/storage-cost/aging-broker.ts";
import { deleteRecordsRaw, deleteTopicRaw } from "../../../support/raw-client.ts";
import { configure, fill, labelsOf, pagesOf, stateOf } from "../../maintenance/paging/paged-broker.ts";
import { TableBroker } from "../table-broker.ts";

const SETTINGS = ["upload.size.bytes=64KiB", `table.hold.ms=${16 * MINUTE_MS}`, "log.retention.check.interval.ms=60000"];
const COMPACTED = { "cleanup.policy": "compact", "max.compaction.lag.ms": "10000", "delete.retention.ms": String(MINUTE_MS) };

const run = (work: (broker: TableBroker) => Promise<void>): Promise<void> => TableBroker.runTables(SETTINGS, work);

test("records that arrive past their retention wait for a table that does not exist yet", () =>
  run(async (broker) => {
    broker.isStoreAway = true;
    await broker.createTopic("t", { "weir.table": "append", "retention.ms": "1000" });
    await broker.produce("t", { values: ["a", "b"], timestampMs: Math.floor(broker.clock.wallMs()) - 400 * DAY_MS });
    await broker.clock.sleep(12 * MINUTE_MS);
    expect({ logStartOffset: stateOf(broker, "t").logStartOffset, events: broker.running.logger.names() }).toEqual({
      logStartOffset: 0,
      events: expect.arrayContaining(["table.holding"]),
    });
    broker.isStoreAway = false;
    await broker.clock.sleep(3 * MINUTE_MS);
    expect({ logStartOffset: stateOf(broker, "t").logStartOffset, table: await broker.describe() }).toMatchObject({
      logStartOffset: 2,
      table: { state: "current", rows: 2, gaps: [] },
    });
    expect([...TABLE_HOLDS.resources(broker.running.metadata.image)]).toEqual([]);
  }));

test("retention stops inside a page, goes on after table.hold.ms in spite of restarts, and the table notes the gap", () =>
  run(async (broker) => {
    await broker.createTopic("t", { "weir.table": "append" });
    await fill(broker, "t", labelsOf("t", 0, 4));
    await configure(broker, "t", "weir.table", "upsert");
    await fill(broker, "t", labelsOf("t", 4, 12));
    await broker.clock.sleep(2 * HOUR_MS);
    expect(pagesOf(broker, "t").some(({ baseOffset, endOffset }) => baseOffset < 4 && endOffset > 4)).toBe(true);
    await configure(broker, "t", "retention.ms", "1000");
    const starts = [];
    for (let restarts = 0; restarts < 3; restarts++) {
      await broker.clock.sleep(6.5 * MINUTE_MS);
      starts.push(stateOf(broker, "t").logStartOffset);
      await broker.restart(SETTINGS);
    }
    expect(starts).toEqual([4, 4, 12]);
    const resumedMs = Math.floor(broker.clock.wallMs());
    await configure(broker, "t", "weir.table", "append");
    await broker.clock.sleep(5 * MINUTE_MS);
    const table = await broker.describe();
    expect(table).toMatchObject({ state: "current", rows: 4, gaps: [{ partition: 0, from: 4, to: 12 }] });
    expect(table?.gaps[0]?.atMs).toBeGreaterThanOrEqual(resumedMs);

    expect([...TABLE_HOLDS.resources(broker.running.metadata.image)]).toHaveLength(1);
    await deleteTopicRaw(broker.connection, "t");
    expect([...TABLE_HOLDS.resources(broker.running.metadata.image)]).toEqual([]);
  }));

test("DeleteRecords does not wait for the table, which records a gap", () =>
  run(async (broker) => {
    await broker.createTopic("t", { "weir.table": "append" });
    await broker.put("a", "1");
    await broker.clock.sleep(2 * MINUTE_MS);
    broker.isStoreAway = true;
    for (const key of "bc") await broker.put(key, "1");
    expect(await deleteRecordsRaw(broker.connection, "t", 2)).toMatchObject({ errorCode: 0 });
    broker.isStoreAway = false;
    await broker.clock.sleep(10 * MINUTE_MS);
    expect(await broker.describe()).toMatchObject({ state: "current", rows: 2, gaps: [{ from: 1, to: 2 }] });
  }));

test.each([
  [6, { state: "current", rows: 1 }],
  [25, { state: "stopped", problem: { code: "table-changes-lost" } }],
])("an upsert table stops only if a tombstone expires before the table can read it (outage of %d minutes)", (minutes, expected) =>
  run(async (broker) => {
    await broker.createTopic("t", { ...COMPACTED, "weir.table": "upsert" });
    for (const key of "ab") await broker.put(key, "1");
    await broker.clock.sleep(2 * MINUTE_MS);
    broker.isStoreAway = true;
    await broker.put("a", null);
    await broker.put("b", "2");
    await broker.clock.sleep(minutes * MINUTE_MS);
    expect(await broker.readOffsets()).toEqual(minutes < 16 ? [0, 1, 2, 3] : [3]);
    broker.isStoreAway = false;
    await broker.clock.sleep(6 * MINUTE_MS);
    expect({ offsets: await broker.readOffsets(), table: await broker.describe() }).toMatchObject({ offsets: [3], table: expected });
  }),
);

test("no tombstone expires while a new table is below the compacted end", () =>
  run(async (broker) => {
    await broker.createTopic("t", { ...COMPACTED, "delete.retention.ms": String(5 * MINUTE_MS) });
    await broker.put("a", "1");
    await broker.put("a", null);
    await broker.put("b", "1");
    broker.isStoreAway = true;
    await configure(broker, "t", "weir.table", "upsert");
    await broker.clock.sleep(12 * MINUTE_MS);
    expect(await broker.readOffsets()).toEqual([1, 2]);
    broker.isStoreAway = false;
    await broker.clock.sleep(3 * MINUTE_MS);
    expect({ offsets: await broker.readOffsets(), table: await broker.describe() }).toMatchObject({
      offsets: [2],
      table: { state: "current", rows: 1 },
    });
  }));
