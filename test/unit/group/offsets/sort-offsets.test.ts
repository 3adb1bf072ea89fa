import { expect, test } from "bun:test";
import { sortOffsets, toCommitted } from "../../../../src/group/offsets/sort-offsets.ts";

test("an offset whose metadata is too large is refused alone", () => {
  const offset = (partition: number, metadata: string) => ({ topic: "t", partition, topicId: "id", offset: 5n, leaderEpoch: 3, metadata });
  const times = { commitTimestampMs: 1_000, expireTimestampMs: undefined };
  const { results, accepted } = sortOffsets([offset(0, "four"), offset(1, "fives"), offset(2, "")], 4);
  expect(results).toEqual([undefined, "metadata-too-large", undefined]);
  expect(accepted).toEqual([offset(0, "four"), offset(2, "")]);
  expect(toCommitted(accepted[0]!, 1_000)).toEqual({ topicId: "id", offset: 5n, leaderEpoch: 3, metadata: "four", ...times });
});
