/** The coordinator's log has a recent commit in `orders-0`, and the ranges of that partition have no marker for it. */
import { expect, test } from "bun:test";
import { findCommits } from "../../../src/backup/transactions/commit-search.ts";
import { LaterRanges } from "../../../src/backup/transactions/later-ranges.ts";
import { TRANSACTIONS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { makeMarker } from "../../../src/partition/batch/control-batch.ts";
import { NO_OFFSET } from "../../../src/partition/producer-state.ts";
import { writeSegment } from "../../../src/storage/segment/segment-writer.ts";
import { buildTransactionBatch, encodeTransaction } from "../../../src/transaction/transaction-records.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { createTopic, DEADLINE_MS, startBroker } from "../controller/cluster-harness.ts";
import { finishBlock } from "../storage/segment/segment-samples.ts";
import { encodePlain } from "../support/checkpoints.ts";
import { newProducerEntry } from "../support/producer-snapshots.ts";
import { tableCrc32c as crc32c } from "../support/table-crc32c.ts";
import { append, applyAll, makeFields } from "./commit-samples.ts";
import { Vault } from "./vault.ts";

const WHOLE = { partitions: [], hasGivenUp: false };
const PARTIAL = { partitions: ["orders-0"], hasGivenUp: true };

async function open() {
  const base = await AuditedWorld.open(0);
  await base.drive(createTopic(base.broker, TRANSACTIONS_TOPIC, 1));
  const commitMs = base.clock.wallMs();
  /** `next`: the log's image while the command waits. */
  const search = async (before: ClusterImage, next?: ClusterImage) => {
    const fields = makeFields(commitMs, [{ topic: "orders", partition: 0 }]);
    const records = [encodeTransaction("x", { ...fields, state: "Ongoing" }, 0), encodeTransaction("x", fields, 0)];
    const { bytes } = buildTransactionBatch(records, commitMs, 1 << 20, crc32c)!;
    const image = await append(before, base.store, TRANSACTIONS_TOPIC, [bytes], commitMs);
    const cluster = await base.openCluster();
    const log = Object.create(cluster.log, { image: { value: next ?? image }, readToEnd: { value: async () => {} } });
    const nowMs = base.clock.wallMs();
    const options = { later: new LaterRanges(image), baseMs: nowMs, pointMs: nowMs, uploadIntervalMs: 1_000 };
    const { signal } = new AbortController();
    const tracker = await base.drive(findCommits({ ...options, cluster: { ...cluster, log }, signal }, new Vault(base.clock).world));
    return { partitions: tracker!.listPartial().flatMap((each) => each.partitions), hasGivenUp: base.clock.wallMs() - nowMs >= 60_000 };
  };
  return { base, commitMs, search };
}

test.each([
  ["the checkpoint has its time", { markerAgeMs: 0, isOpen: false, isStored: false }, WHOLE],
  ["its object is not deleted yet", { markerAgeMs: 0, isOpen: true, isStored: true }, WHOLE],
  ["it is that of an earlier commit", { markerAgeMs: 1, isOpen: false, isStored: true }, PARTIAL],
  ["it is earlier, and the checkpoint has the time of an open transaction", { markerAgeMs: 1, isOpen: true, isStored: true }, PARTIAL],
])("a marker lies below the log start, and %s", async (_, { markerAgeMs, isOpen, isStored }, wanted) => {
  const { base, commitMs, search } = await open();
  await base.drive(base.broker.close());
  const markerMs = commitMs - markerAgeMs;
  const marker = { producerId: 7, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 0 } as const;
  const image = await append(base.broker.image, base.store, "orders", [makeMarker(marker, markerMs, false, crc32c)], markerMs);
  const stream = { topicId: base.topicId, partition: 0 };
  const { leaderEpoch, ranges } = image.getPartitionState(base.topicId, 0)!;
  if (!isStored) await base.store.delete([ranges.find(0)!.object.key]);

  const state = { transactionFirstOffset: isOpen ? 1 : NO_OFFSET, lastTimestampMs: isOpen ? commitMs + 1 : markerMs };
  const producers = [{ ...newProducerEntry(7, 0), coordinatorEpoch: 0, ...state }];
  const checkpoint = { bytes: encodePlain({ endOffset: 2, leaderEpochs: [], producers, aborted: [] }, crc32c), endOffset: 2 };
  const blocks = [finishBlock([{ baseOffset: 1, lastOffset: 1, maxTimestampMs: 0, length: 100 }], 0, true)];
  const [objectKey, bytes] = ["data/1-wal-1-0000000000000000", writeSegment([{ stream, blocks, checkpoint }], crc32c)];
  await base.store.put(objectKey, bytes);
  const range = { ...stream, leaderEpoch, baseOffset: 1, endOffset: 2, maxTimestampMs: 0, sizeBytes: 100, hasCheckpoint: true };
  const trimmed = applyAll(image, [
    { type: "object-committed", objectKey, sizeBytes: bytes.length, nodeId: 0, walId: "wal", walCommitted: undefined, ranges: [range] },
    { type: "log-start-offset", ...stream, offset: 1 },
  ]);
  expect(trimmed.getPartitionState(base.topicId, 0)!.ranges.count).toBe(1);
  expect(await search(trimmed)).toEqual(wanted);
});

test("a topic that was deleted after the commit and created again needs no marker", async () => {
  const { base, search } = await open();
  await base.drive(base.broker.close());
  const undelete = { keptMs: 1e12, getRetention: () => ({ policy: "delete", ms: "-1", bytes: "-1" }) };
  const broker = await base.drive(startBroker({ store: base.bucket, clock: base.clock, seed: 3, undelete }));
  await base.drive(broker.deleteTopics([base.topicId], DEADLINE_MS));
  await base.drive(createTopic(broker, "orders", 1));
  await base.drive(broker.close());
  expect(await search(broker.image)).toEqual(WHOLE);
});

test("a topic that is deleted during the wait is listed, and is not awaited", async () => {
  const { base, search } = await open();
  const before = base.broker.image;
  await base.drive(base.broker.deleteTopics([base.topicId], DEADLINE_MS));
  await base.drive(base.broker.close());
  expect(await search(before, base.broker.image)).toEqual({ ...PARTIAL, hasGivenUp: false });
});
