import { describe, expect, test } from "bun:test";
import type { TransactionVersion } from "../../../src/transaction/transaction-entry.ts";
import { newTransactionFields, partitionKey, type TransactionState } from "../../../src/transaction/transaction-entry.ts";
import { listCandidates, NOT_COUNTED, TransactionHistory } from "../../../src/transaction/transaction-history.ts";
import type { Ending } from "../../../src/transaction/transaction-types.ts";

const PLACE = { producerId: 7, producerEpoch: 3, topic: "orders", partition: 0 };

type Step = "gap" | readonly [state: TransactionState, epoch: number, topic?: string];

function endingsOf(clientVersion: TransactionVersion, ...steps: readonly Step[]): readonly Ending[] {
  const history = new TransactionHistory(PLACE);
  for (const step of steps) {
    if (step === "gap") {
      history.noteGap();
      continue;
    }
    const [state, producerEpoch, topic = PLACE.topic] = step;
    const place = { topic, partition: 0 };
    const partitions = new Map(state === "Ongoing" || state.startsWith("Prepare") ? [[partitionKey(place), place]] : []);
    const fields = { ...newTransactionFields(PLACE.producerId, 1_000, 0), state, producerEpoch, clientVersion, partitions };
    history.noteRecord("id", fields);
    history.noteRecord("other", { ...fields, producerId: 8, state: "PrepareCommit" });
  }
  return history.endings;
}

const INIT: Step = ["Empty", 3];
const ended = (how: "Commit" | "Abort", topic?: string): readonly Step[] => [
  ["Ongoing", 3, topic ?? PLACE.topic],
  [`Prepare${how}`, 3, topic ?? PLACE.topic],
  [`Complete${how}`, 3],
];

describe("with one epoch for all transactions", () => {
  test("each transaction of the partition counts once, also when a rewrite has repeated its records", () => {
    const repeated: readonly Step[] = [
      ["Ongoing", 3],
      ["Ongoing", 3],
      ["PrepareAbort", 3],
      ["PrepareAbort", 3],
    ];
    expect(endingsOf(0, INIT, ...ended("Commit"), ...ended("Abort", "other"), ...repeated, ["Ongoing", 3])).toEqual([
      "commit",
      "abort",
      "ongoing",
    ]);
  });

  test("a fence is an abort, and later epochs do not count", () => {
    expect(endingsOf(0, INIT, ["Ongoing", 3], ["PrepareAbort", 4], ["Empty", 5], ["Ongoing", 5], "gap")).toEqual(["abort"]);
  });

  test("a log that begins within the epoch does not show its earlier transactions", () => {
    expect(endingsOf(0, ["CompleteCommit", 3], ...ended("Commit"))).toEqual(["unknown", "commit"]);
  });

  test("a gap hides the end of an ongoing transaction, and one before the producer's start hides nothing", () => {
    expect(endingsOf(0, "gap", INIT, ...ended("Commit"), ["Ongoing", 3], "gap", ["PrepareCommit", 3])).toEqual(["commit", "unknown"]);
  });
});

describe("with an epoch for each transaction", () => {
  test("one record proves the commit, also in a rewritten log and before a gap", () => {
    expect(endingsOf(2, ["CompleteCommit", 4], "gap")).toEqual(["commit"]);
  });

  test("the commits of the previous and the next transaction prove nothing", () => {
    expect(endingsOf(2, ["CompleteCommit", 3], "gap")).not.toContain("commit");
    expect(endingsOf(2, ["Ongoing", 4], ["PrepareCommit", 5])).toEqual(["unknown"]);
  });
});

test("the count of markers selects among the transactions, up to the first part of the log that is missing", () => {
  const endings: readonly Ending[] = ["abort", "commit", "abort", "unknown"];
  expect(listCandidates(endings, { atLeast: 1, atMost: 1 })).toEqual(["commit"]);
  expect(listCandidates(endings, { atLeast: 1, atMost: 2 })).toEqual(["commit", "abort"]);
  expect(listCandidates(endings, { atLeast: 5, atMost: 5 })).toEqual(["unknown"]);
  expect(listCandidates(endings, NOT_COUNTED)).toEqual(endings);
  expect(listCandidates(["unknown", "commit"], { atLeast: 1, atMost: 1 })).toEqual(["unknown", "commit"]);
});
