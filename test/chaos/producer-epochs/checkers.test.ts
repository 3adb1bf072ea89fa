/** The checkers of stored batches find what they are for. */
import { describe, expect, test } from "bun:test";
import { type BatchHeader, listEpochRises, listNewProducerIds } from "../stored-producers.ts";
import { checkNumbers, type NumberedBatch } from "./check-numbers.ts";

describe("the checker of stored epochs", () => {
  const log = (...batches: readonly (readonly [BatchHeader["kind"], epoch: number, producerId?: number])[]): BatchHeader[] =>
    batches.map(([kind, epoch, producerId = 7], offset) => ({ offset, producerId, epoch, kind }));

  test("finds each rise once, however many partitions show it", () => {
    expect(listEpochRises([log(["plain", 0], ["plain", 1], ["plain", 1]), log(["plain", 0], ["plain", 1], ["plain", 2])])).toEqual([
      "producer 7 raised its epoch to 1, at offset 1 of partition 0",
      "producer 7 raised its epoch to 2, at offset 2 of partition 1",
    ]);
  });

  test("does not compare the epochs of two producers", () => {
    expect(listEpochRises([log(["plain", 0], ["plain", 3, 8], ["plain", 0])])).toEqual([]);
  });

  test("finds the rise after an abort, and accepts those that come with the commits of KIP-890", () => {
    expect(
      listEpochRises([log(["transactional", 0], ["commit", 0], ["transactional", 0], ["abort", 1], ["transactional", 1])]),
    ).toHaveLength(1);
    expect(listEpochRises([log(["transactional", 0], ["commit", 1], ["transactional", 2], ["commit", 3])])).toEqual([]);
  });

  test("finds more ids than there are producers", () => {
    const partitions = [log(["plain", 0], ["plain", -1, -1]), log(["plain", 0, 8])];
    expect(listNewProducerIds(partitions, 2)).toEqual([]);
    expect(listNewProducerIds(partitions, 1)).toHaveLength(1);
  });
});

describe("the checker of numbered records", () => {
  const batch = (kind: NumberedBatch["kind"], ...numbers: number[]) => ({
    producerId: 7,
    kind,
    values: numbers.map((each) => `p ${each}`),
  });
  const check = (...batches: NumberedBatch[]) => checkNumbers(batches, new Map([["p", 3]]));
  const none = { lost: 0, doubled: 0, reordered: 0, foreign: 0 };

  test.each([
    ["lost", [0, 2]],
    ["doubled", [0, 1, 1, 2]],
    ["reordered", [0, 2, 1]],
    ["foreign", [0, 1, 2, 3]],
  ])("finds a record that is %s", (fault, numbers) => expect(check(batch("plain", ...numbers))).toEqual({ ...none, [fault]: 1 }));

  test("counts only committed records", () => {
    const aborted = [batch("transactional", 0, 1), batch("abort")];
    expect(check(...aborted, batch("transactional", 0, 1), batch("transactional", 2), batch("commit"))).toEqual(none);
    expect(check(...aborted, batch("transactional", 0, 1, 2))).toEqual({ ...none, lost: 3 });
  });
});
