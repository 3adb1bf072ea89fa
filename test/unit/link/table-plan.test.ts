/** The cases that `sim/links/resync-tables.test.ts` cannot reach. */
import { expect, test } from "bun:test";
import { type DivergedPartition, planTable, type ResyncedTable, type TableCase } from "../../../src/link/resync/table-plan.ts";

/** An upsert table with all 10 offsets of a topic that has deleted 5, and that loses nothing. */
function plan(table: Partial<ResyncedTable>, partition: Partial<DivergedPartition>, more: Partial<TableCase> = {}) {
  const ends = { partition: 0, logStartOffset: 5, sourceStart: 5, offset: 10, forkEnd: 10, endOffset: 10 };
  const flags = { isOn: true, isOutside: false, mayLackSchemas: false };
  return planTable({
    table: { name: "kafka.t", mode: "upsert", rows: 10, offsets: new Map([[0, 10]]), ...flags, ...table },
    partitions: [{ ...ends, cutsRecords: false, reusesOffsets: false, mayLackTombstones: false, ...partition }],
    ...{ isCompacted: false, acceptsLoss: false, ...more },
  });
}

const CUT = { cutsRecords: true, endOffset: 12 };
const WHOLE = { logStartOffset: 0, sourceStart: 0 };

test("a table that is off continues if it has no row of the records that are cut off", () => {
  expect(plan({ isOn: false }, CUT)).toEqual({ table: "continued", warnings: [], endOffsets: [10] });
  expect(() => plan({ isOn: false, offsets: new Map([[0, 11]]) }, CUT)).toThrow("offsets 10 to 11");
});

test("a table in an outside catalog is never rebuilt", () => {
  expect(plan({ isOutside: true }, { ...CUT, ...WHOLE }).table).toBe("stopped");
  expect(plan({ isOutside: true, mode: "append" }, { ...CUT, ...WHOLE })).toMatchObject({ table: "continued", endOffsets: [12] });
});

test("log compaction and deleted schemas make a rebuild lose rows too", () => {
  const reused = { ...CUT, ...WHOLE, reusesOffsets: true };
  expect(plan({}, reused, { isCompacted: true }).table).toBe("rebuilt");
  expect(() => plan({ mode: "append" }, reused, { isCompacted: true })).toThrow("log compaction");
  expect(() => plan({ mayLackSchemas: true }, reused)).toThrow("schema");
});

test("a table that lacks records which only this cluster has must catch up, unless the copy begins with them", () => {
  const behind = { offsets: new Map([[0, 6]]) };
  expect(plan(behind, { sourceStart: 8 }).table).toBe("continued");
  expect(() => plan(behind, { sourceStart: 8, forkEnd: 0 })).toThrow("offsets 6 to 9");
});

test("what the source has deleted beyond the divergence point is named, and must be accepted for an upsert table", () => {
  expect(plan({ mode: "append" }, { sourceStart: 20 }).warnings).toMatchObject([{ code: "link-table-gap" }]);
  expect(() => plan({}, { sourceStart: 20 })).toThrow("offsets 10 to 19");
  expect(plan({}, { sourceStart: 20 }, { acceptsLoss: true }).warnings).toMatchObject([{ code: "link-table-gap" }]);
  expect(plan({}, { sourceStart: 10 + 2 ** 32 }).warnings).toEqual([]);
});
