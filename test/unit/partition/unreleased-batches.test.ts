import { expect, test } from "bun:test";
import { UnreleasedBatches } from "../../../src/partition/unreleased-batches.ts";

test.each([0, 1, 7, 3000])("each byte is released once and with its batch, when releases lag by %i batches", (lag) => {
  const batches = new UnreleasedBatches();
  const sizeOf = (index: number): number => (index < 0 ? 0 : 100 + (index % 13));
  for (let index = 0; index < 10_000; index++) {
    batches.add(10 * (index + 1), sizeOf(index));
    expect(batches.release(10 * (index + 1 - lag) - 1)).toBe(0);
    expect(batches.release(10 * (index + 1 - lag))).toBe(sizeOf(index - lag));
  }
});
