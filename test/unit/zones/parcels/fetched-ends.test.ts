import { expect, test } from "bun:test";
import { FetchedEnds } from "../../../../src/zones/parcels/fetched-ends.ts";

/** The function returns the records that are written to a parcel, read from it, and sent on the lane. */
function setUp(recordBytes: number) {
  const [ends, log] = [new FetchedEnds(), {}];
  return (relay: number, firstOffset: number, nextOffset: number, of = log) =>
    Object.values(ends.advance(of, relay, { firstOffset, nextOffset, sizeBytes: recordBytes * (nextOffset - firstOffset) })).map((bytes) =>
      Math.round(bytes / recordBytes),
    );
}

test("records are new once for each relay, and once for all", () => {
  const advance = setUp(10);
  expect([advance(1, 5, 8), advance(1, 5, 8), advance(1, 6, 10), advance(2, 5, 12), advance(1, 5, 8, {})]).toEqual([
    [3, 3, 3],
    [0, 0, 0],
    [2, 2, 2],
    [2, 7, 7],
    [3, 3, 3],
  ]);
});

test("the lane sends a record again to a group that is more than its window behind, and a parcel does not", () => {
  const advance = setUp(1 << 20);
  for (let offset = 0; offset < 10; offset++) advance(1, offset, offset + 1);
  expect([advance(1, 8, 10), advance(1, 2, 4)]).toEqual([
    [0, 0, 0],
    [0, 0, 2],
  ]);
});
