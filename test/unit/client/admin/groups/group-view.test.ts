import { expect, test } from "bun:test";
import { showPartitions } from "../../../../../src/client/admin/groups/group-view.ts";

test("a member's partitions are short to read", () => {
  const of = (topic: string, ...numbers: number[]) => numbers.map((partition) => ({ topic, partition }));
  expect(showPartitions([...of("b", 7, 0, 2, 1), ...of("a", 5)])).toBe("a:5 b:0-2,7");
  expect(showPartitions([])).toBe("");
});
