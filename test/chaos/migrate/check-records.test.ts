/** The judgement of `migrate.ts` notices each kind of wrong record. */
import { describe, expect, test } from "bun:test";
import { compareRecords, findMisplaced, listDifferences, listPlaced, NO_DIFFERENCE } from "./check-records.ts";

const sent = new Map([
  ["java", 2],
  ["franz-go", 1],
]);
const whole = ["java-0", "franz-go-0", "java-1"];

describe("the judgement of a move", () => {
  test("accepts any order between producers", () => {
    const comparison = compareRecords(sent, [whole, ["franz-go-0", "java-0", "java-1"]]);
    expect(listDifferences("a group", comparison)).toEqual([]);
  });

  test.each([
    ["lost", ["java-0", "franz-go-0"]],
    ["repeated", [...whole, "java-1"]],
    ["reordered", whole.toReversed()],
    ["foreign", [...whole, "java-2"]],
  ])("finds a %s record in one partition", (kind, read) => {
    const comparison = compareRecords(sent, [whole, [...read]]);
    expect(comparison).toEqual({ ...NO_DIFFERENCE, [kind]: 1 });
    expect(listDifferences("a group", comparison)).toEqual([`a group: 1 ${kind} records`]);
  });

  test("finds records at other offsets", () => {
    const logFrom = (first: number) => [new Map(whole.map((record, index) => [first + index, record]))];
    expect(findMisplaced(logFrom(5), listPlaced(logFrom(5)))).toEqual([]);
    expect(findMisplaced(logFrom(4), listPlaced(logFrom(5)))).toHaveLength(3);
  });
});
