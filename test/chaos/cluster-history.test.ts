/** The checker of the cluster runs finds what it is for: histories of one partition, each spoiled in one way. */
import { describe, expect, test } from "bun:test";
import { checkCopy, checkEpochRises, checkHistory, checkReread, type PartitionHistory, type Run } from "./cluster/check-history.ts";

const run = (counter: number, offset: number, count: number): Run => ({ counter, offset, count });
const clean: PartitionHistory = {
  acknowledged: [run(0, 0, 100)],
  failed: null,
  group: [run(0, 0, 100)],
  log: [run(0, 0, 100)],
  start: 0,
  end: 100,
};
/** By default, retention keeps at least 60 records. */
const check = (changes: Partial<PartitionHistory>, bytes = 6_000): string =>
  checkHistory(7, { ...clean, ...changes }, { bytes, largestRecordBytes: 100 }).join("\n");

describe("the checker of cluster runs", () => {
  test("finds nothing in a clean history", () => expect(check({})).toBe(""));

  test("finds nothing where retention deleted the beginning, or where an offset was not said", () => {
    expect(check({ log: [run(40, 40, 60)], start: 40, acknowledged: [run(0, 0, 50), run(50, -1, 50)] })).toBe("");
  });

  test("lets the last reader skip what retention deleted ahead of it, and no record more", () => {
    const overtaken = [run(10, 10, 20), run(40, 40, 60)];
    expect(check({ log: overtaken, start: 40 })).toBe("");
    expect(check({ log: overtaken, start: 39 })).toContain("the last reader skipped offsets 30 to 39");
    expect(check({ group: overtaken, start: 40 })).toContain("the consumer group skipped offsets 30 to 39");
  });

  test("judges the second group as the first", () => {
    expect(check({ secondGroup: [run(0, 0, 100)] })).toBe("");
    expect(check({ secondGroup: [run(0, 0, 30), run(40, 40, 60)] })).toContain("the KIP-848 group skipped offsets 30 to 39");
    expect(check({ secondGroup: null })).toContain("acknowledged records 0 to 99 are lost to the KIP-848 group");
  });

  test("finds a log start above what retention allows", () => {
    expect(check({ log: [run(41, 41, 59)], start: 41 })).toBe("partition 7: the log starts at 41, and retention allows no start above 40");
    expect(check({ log: [run(0, 0, 10), run(90, 90, 10)], start: 90 })).toContain("retention allows no start above 40");
    expect(check({ log: null, start: 100 })).toContain("retention allows no start above 40");
    expect(check({ log: [run(1, 1, 99)], start: 1 }, 1e6)).toContain("retention allows no start above 0");
  });

  test("finds a reader that begins above the log start, or gets nothing", () => {
    expect(check({ log: [run(40, 40, 60)], start: 30 })).toBe("partition 7: the last reader skipped offsets 30 to 39");
    expect(check({ log: null })).toBe("partition 7: the last reader ended at 0, the log at 100");
  });

  test("finds another record at an offset that is read again", () => {
    expect(checkReread(7, [run(5, 0, 10)], 8, 3)).toEqual([]);
    expect(checkReread(7, [run(5, 0, 10)], 9, 3)).toEqual(["partition 7: offset 3 held record 8 and holds record 9 now"]);
  });

  test("finds an acknowledged record that is lost", () => {
    const without50 = [run(0, 0, 50), run(51, 50, 49)];
    const findings = check({ group: without50, log: without50, end: 99 });
    expect(findings).toContain("acknowledged records 50 to 50 are lost to the last reader");
    expect(findings).toContain("record 51 was acknowledged at offset 51");
  });

  test("finds a lost end", () => {
    expect(check({ log: [run(0, 0, 90)], end: 90 })).toContain("acknowledged records 90 to 99 are lost to the last reader");
  });

  test("finds a record that is there twice", () => {
    const twice = [run(0, 0, 51), run(50, 51, 50)];
    expect(check({ acknowledged: [run(0, -1, 100)], group: twice, log: twice, end: 101 })).toContain("got record 50 again or out of order");
  });

  test("finds records in another order", () => {
    const swapped = [run(0, 0, 50), run(51, 50, 1), run(50, 51, 1), run(52, 52, 48)];
    expect(check({ acknowledged: [run(0, -1, 100)], group: swapped, log: swapped })).toContain("got record 50 again or out of order");
  });

  test("finds offsets that the group skipped", () => {
    expect(check({ group: [run(0, 0, 50), run(60, 60, 40)] })).toContain("the consumer group skipped offsets 50 to 59");
  });

  test("finds one offset that was acknowledged for two records", () => {
    expect(check({ acknowledged: [run(0, 0, 100), run(100, 99, 1)] })).toContain("acknowledged records 100 to 100 are lost");
  });

  test("lets a record that its producer gave up be there or not", () => {
    const acknowledged = [run(0, 0, 50), run(51, 50, 49)];
    const failed = [run(50, -1, 1)];
    expect(check({ acknowledged, failed, group: acknowledged, log: acknowledged, end: 99 })).toBe("");
    expect(check({ acknowledged: [run(0, 0, 50), run(51, 51, 49)], failed })).toBe("");
  });
});

describe("the checker of epochs", () => {
  const rise = { from: { id: 4, epoch: 0 }, to: { id: 4, epoch: 1 }, topic: "t", partition: 2, offset: 9, hasGivenUp: false };

  test("finds a new epoch and a new id", () => {
    expect(checkEpochRises([rise, { ...rise, to: { id: 5, epoch: 0 } }])).toEqual([
      "producer 4 raised its epoch to 1, at offset 9 of t-2",
      "producer 4 changed its id to 5, at offset 9 of t-2",
    ]);
  });

  test("excuses a client that has given up a record", () => {
    expect(checkEpochRises([{ ...rise, hasGivenUp: true }])).toEqual([]);
  });
});

describe("the checker of exactly-once copies", () => {
  const copyOf = (copy: readonly Run[]): string => checkCopy(3, { acknowledged: [run(0, 0, 100)], failed: null, copy }).join("\n");

  test("finds nothing in a complete copy", () => expect(copyOf([run(0, -1, 100)])).toBe(""));
  test("finds a record that was copied twice", () => expect(copyOf([run(0, -1, 60), run(50, -1, 50)])).toContain("got record 50 again"));
  test("finds a record that was not copied", () => {
    expect(copyOf([run(0, -1, 50), run(51, -1, 49)])).toContain("acknowledged records 50 to 50 are lost");
  });
});
