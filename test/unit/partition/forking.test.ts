/** What a fork takes over of its source's producers: nothing but which transactions were aborted. */

import { expect, test } from "bun:test";
import type { PartitionCheckpoint } from "../../../src/partition/checkpoint-format.ts";
import { cutCheckpoint } from "../../../src/partition/forking.ts";
import { PartitionLog } from "../../../src/partition/partition-log.ts";
import { TRANSACTIONAL_BIT } from "../../../src/protocol/record-batch.ts";
import type { CheckpointPlace, CommittedRangesPort } from "../../../src/storage/ports.ts";
import { ApiHarnessOver } from "../support/api-harness.ts";
import { encodePlain, packAborted, unpackAborted } from "../support/checkpoints.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeStorage } from "../support/fake-storage.ts";
import { NO_PAGES } from "../support/no-pages.ts";
import { newProducerEntry } from "../support/producer-snapshots.ts";
import { makeBatch } from "../support/record-batches.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";

const producer = (producerId: number, transactionFirstOffset = -1) => ({
  producerId,
  epoch: 3,
  coordinatorEpoch: 9,
  transactionFirstOffset,
  lastUsedMs: 1,
  lastTimestampMs: 1,
  batches: [{ firstSequence: 0, lastSequence: 0, lastOffset: 4, maxTimestampMs: 1 }],
});

const LATER: PartitionCheckpoint = {
  endOffset: 100,
  leaderEpochs: [
    { epoch: 0, startOffset: 0 },
    { epoch: 4, startOffset: 50 },
  ],
  producers: [producer(1), producer(2, 30), producer(3, 60)],
  aborted: packAborted([
    { producerId: 1, firstOffset: 5, lastOffset: 9, lastStableOffset: 10 },
    { producerId: 4, firstOffset: 40, lastOffset: 70, lastStableOffset: 30 },
    { producerId: 1, firstOffset: 80, lastOffset: 90, lastStableOffset: 30 },
  ]),
};

test("a checkpoint from behind the cut tells of what was before it", () => {
  expect(cutCheckpoint(LATER, 100)).toBe(LATER);
  const cut = cutCheckpoint(LATER, 50);
  expect({ ...cut, aborted: unpackAborted(cut.aborted) }).toMatchObject({
    endOffset: 50,
    leaderEpochs: [{ epoch: 0 }],
    aborted: [{ firstOffset: 5 }],
  });
  // Open still, and aborted behind the cut.
  expect([...cut.producers].map(({ producerId, epoch, transactionFirstOffset }) => [producerId, epoch, transactionFirstOffset])).toEqual([
    [2, 3, 30],
    [4, 0, 40],
  ]);
});

/** A fork that was never opened, with an open transaction of producer 8. */
function makeFork() {
  const metadata = new FakeMetadata();
  const topic = metadata.addTopic("t");
  metadata.setPartition(topic.topicId, 0, { leaderEpoch: 5 });
  const place: CheckpointPlace = { objectKey: "k", endOffset: 2, storedAs: { topicId: "s", partition: 0 } };
  const ranges: CommittedRangesPort = {
    ...NO_PAGES,
    findRange: () => undefined,
    getRanges: () => [],
    getCommittedEnd: () => 4,
    getOwner: () => undefined,
    getCheckpoint: () => place,
    getForkedEnd: () => 4,
    getStateEnd: () => 4,
  };
  const storage = new FakeStorage();
  const at = (baseOffset: number, producerId: bigint, isTransactional: boolean) => {
    const bytes = makeBatch({
      records: [{ value: "v" }],
      baseOffset: BigInt(baseOffset),
      producerId,
      producerEpoch: 3,
      baseSequence: 7,
      attributes: isTransactional ? TRANSACTIONAL_BIT : 0,
    });
    return { baseOffset, lastOffset: baseOffset, maxTimestampMs: 1, bytes };
  };
  storage.stored.set(`${topic.topicId}-0`, [at(0, 7n, false), at(1, 7n, false), at(2, 8n, true), at(3, 7n, false)]);
  const producers = [newProducerEntry(7, 3)];
  storage.checkpoints.set(`${topic.topicId}-0`, encodePlain({ endOffset: 2, leaderEpochs: [], producers, aborted: [] }, tableCrc32c));
  return { metadata, topic, storage, ranges };
}

test("a fork that stays frozen during an outage is not opened again and again", async () => {
  const { metadata, topic, storage, ranges } = makeFork();
  const { partitions, clock } = new ApiHarnessOver({}, storage, metadata, undefined, { ranges });
  const readCheckpoint = storage.readCheckpoint.bind(storage);
  storage.readCheckpoint = (id) => (storage.opens > 100 ? Promise.reject(new Error("it spins")) : readCheckpoint(id));
  const opening = partitions.open(topic.topicId, 0);
  partitions.freeze([{ topicId: topic.topicId, partition: 0 }]);
  await clock.advance(5_000);
  expect(await opening).toBe("not-owner");
});

test("who opens a fork ends the transactions that were open there, and producers begin anew", async () => {
  const { metadata, topic, storage, ranges } = makeFork();
  for (const opening of ["first", "second"]) {
    const { partitions } = new ApiHarnessOver({}, storage, metadata, undefined, { ranges });
    const log = await partitions.open(topic.topicId, 0);
    if (!(log instanceof PartitionLog)) throw new Error(`not open: ${log}`);
    storage.release();
    // One marker, however often the log is opened.
    expect([opening, log.logEndOffset, log.lastStableOffset]).toEqual([opening, 5, 5]);
    expect(log.listAborted(0, 5)).toMatchObject([{ producerId: 8, firstOffset: 2, lastOffset: 4 }]);
    expect([log.knowsProducer(7), log.hasOpenTransaction(8, 3)]).toEqual([false, false]);
    expect(storage.openReservations).toBe(0);
    partitions.close();
  }
});
