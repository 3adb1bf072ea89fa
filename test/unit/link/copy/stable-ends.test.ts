import { expect, test } from "bun:test";
import { StableEnds } from "../../../../src/link/copy/stable-ends.ts";

test("a stable offset counts only when the copy has the end of a later answer", () => {
  const ends = new StableEnds();
  const answer = (stableOffset: number, highWatermark: number, logEndOffset: number): number => {
    let settled = 0;
    ends.reported = stableOffset;
    ends.advance({ logEndOffset, settleCopiedBelow: (offset) => (settled = offset) }, highWatermark);
    return settled;
  };
  // The marker at 5 is not in the first answer.
  expect([answer(4, 5, 5), answer(4, 6, 5), answer(4, 6, 5), answer(4, 6, 6)]).toEqual([0, 0, 0, 4]);
});
