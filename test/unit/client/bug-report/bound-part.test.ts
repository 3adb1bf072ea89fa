import { expect, test } from "bun:test";
import { boundPart, INNER_ITEMS, PART_CHARACTERS } from "../../../../src/client/bug-report/bound-part.ts";

test("a part of 100,000 rows is bounded, and says how many it has lost", () => {
  const leftOut: string[] = [];
  const rows = Array.from({ length: 100_000 }, (_, at) => ({ name: `topic-${at}`, partitions: [at] }));
  const part = boundPart("topics", { rows }, leftOut) as { rows: unknown[] };
  expect(JSON.stringify(part).length).toBeLessThan(1.2 * PART_CHARACTERS);
  expect(leftOut).toContain(`topics.rows: ${rows.length - part.rows.length} more`);
});

test("one large row does not push out the others", () => {
  const leftOut: string[] = [];
  const rows = [{ offline: Array(100_000).fill(1), name: "x".repeat(2_000_000) }, { name: "next" }];
  expect(boundPart("topics", rows, leftOut)).toMatchObject([{ offline: Array(INNER_ITEMS).fill(1) }, { name: "next" }]);
  expect(leftOut).toEqual([`topics.offline: ${100_000 - INNER_ITEMS} more`]);
});
