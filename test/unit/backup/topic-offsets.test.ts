import { expect, test } from "bun:test";
import { makeOffsetVisitor } from "../../../src/backup/restore/topic-offsets.ts";

const COMMITTED = { topicId: "id", leaderEpoch: -1, metadata: "", commitTimestampMs: 0, expireTimestampMs: undefined };

function replay() {
  const offsets = new Map();
  const visitor = makeOffsetVisitor("orders", offsets);
  return {
    commit: (offset: bigint, producerId?: number, topic = "orders") =>
      visitor.onOffset("billing", { topic, partition: 0 }, { ...COMMITTED, offset }, producerId, false),
    end: visitor.onMarker,
    list: () => [...offsets.values()].map(({ offset }) => offset),
  };
}

test("offsets of an open or aborted transaction, and of another topic, are not restored", () => {
  const { commit, end, list } = replay();
  commit(5n);
  commit(6n, undefined, "other");
  commit(7n, 1);
  commit(8n, 2);
  end(2, false);
  expect(list()).toEqual([5n]);
});

test("of two transactions, the later offset is restored, also if its transaction ends first", () => {
  const { commit, end, list } = replay();
  commit(10n, 1);
  commit(20n, 2);
  end(2, true);
  end(1, true);
  expect(list()).toEqual([20n]);
});
