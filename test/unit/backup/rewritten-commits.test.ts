/** A rewrite of the coordinator's log removes the record that names a commit's partitions, while one of their brokers cannot upload. */
import { expect, test } from "bun:test";
import { CommitTracker } from "../../../src/backup/transactions/commit-tracker.ts";
import { partitionKey, type TransactionFields } from "../../../src/transaction/transaction-entry.ts";

const [START_MS, COMMIT_MS, PRODUCER_ID] = [900, 1_000, 7];
const [UPLOADED, STALLED] = [
  { topic: "orders", partition: 0 },
  { topic: "orders", partition: 1 },
];

function makeTracker(uploadedMs: number) {
  const tracker = new CommitTracker({ pointMs: 2_000, sinceMs: 0, findNewestMs: () => 0, getUploadedMs: () => uploadedMs });
  const note = (state: TransactionFields["state"], timeMs: number, ...places: (typeof UPLOADED)[]): void => {
    const ids = { producerId: PRODUCER_ID, previousProducerId: -1, nextProducerId: -1, producerEpoch: 1, lastProducerEpoch: -1 };
    const times = { timeoutMs: 60_000, startTimestampMs: START_MS, lastUpdateTimestampMs: timeMs };
    const partitions = new Map(places.map((place) => [partitionKey(place), place]));
    tracker.noteState("billing", { ...ids, ...times, state, partitions, clientVersion: 2 }, true);
  };
  tracker.noteMarker(UPLOADED, PRODUCER_ID, COMMIT_MS, 5, true);
  note("CompleteCommit", COMMIT_MS + 1);
  return { tracker, note };
}

const listed = (...partitions: string[]) => [
  { transactionalId: "billing", producerId: PRODUCER_ID, fromMs: COMMIT_MS, toMs: COMMIT_MS, partitions },
];

test("the commit is listed until each WAL has uploaded something newer", () => {
  expect(makeTracker(COMMIT_MS).tracker.listPartial()).toEqual(listed());
  expect(makeTracker(COMMIT_MS + 1).tracker.listPartial()).toEqual([]);
});

test("the repeated record proves nothing, and the removed ones name the partition", () => {
  const { tracker, note } = makeTracker(0);
  note("PrepareCommit", COMMIT_MS, UPLOADED);
  expect([tracker.lacksPartitions, tracker.listPartial()]).toEqual([true, listed()]);
  note("Ongoing", START_MS, UPLOADED, STALLED);
  note("PrepareCommit", COMMIT_MS, UPLOADED, STALLED);
  expect([tracker.lacksPartitions, tracker.listPartial()]).toEqual([false, listed("orders-1")]);
  tracker.noteMarker(STALLED, PRODUCER_ID, COMMIT_MS, 9, false);
  expect(tracker.listPartial()).toEqual([]);
});
