import { expect, test } from "bun:test";
import { FetchedEnds } from "../../../../src/api/relay/fetched-ends.ts";

test("records are new once for each relay, and once for all", () => {
  const [ends, log] = [new FetchedEnds(), {}];
  const advance = (relay: number, firstOffset: number, nextOffset: number, of = log) =>
    Object.values(ends.advance(of, relay, { firstOffset, nextOffset, sizeBytes: 10 * (nextOffset - firstOffset) }));
  expect([advance(1, 5, 8), advance(1, 5, 8), advance(1, 6, 10), advance(2, 5, 12), advance(1, 5, 8, {})]).toEqual([
    [30, 30],
    [0, 0],
    [20, 20],
    [70, 20],
    [30, 30],
  ]);
});
