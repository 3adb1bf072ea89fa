import { expect, test } from "bun:test";
import { ControllerLinkEditor } from "../../../src/controller/links/controller-link-editor.ts";
import { findCopyRefusal } from "../../../src/metadata/links/copy-refusals.ts";
import type { LinkEdit } from "../../../src/metadata/links/link-edits.ts";
import { LEADER_EPOCH_DISTANCE, LINKED_TOPICS, type LinkedState } from "../../../src/metadata/topics/copied-topics.ts";
import { patchOffsetAndEpoch } from "../../../src/partition/batch/batch-layout.ts";
import { makeMarker } from "../../../src/partition/batch/control-batch.ts";
import { checkCopiedBatch } from "../../../src/partition/copies/copied-batch.ts";
import { SKIPPED_OFFSETS } from "../../../src/partition/offset-gap.ts";
import { viewOf } from "../../../src/protocol/big-endian.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { ATTRIBUTES_AT, MAGIC_AT, MAX_TIMESTAMP_AT, PRODUCER_ID_AT, TRANSACTIONAL_BIT } from "../../../src/protocol/record-batch.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { BASE_TIME, makeBatch, withCrc } from "../support/record-batches.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";
import { MovingCluster } from "./moving-harness.ts";

const CONTEXT = { crc32c: tableCrc32c, largestBatchBytes: 4096 };
const FAR = 5_000_000_000;
const ABORT = { producerId: 7, producerEpoch: 0, isCommit: false, coordinatorEpoch: 0, transactionVersion: 0 } as const;

/** One record. With a producer id it is transactional. */
function batchAt(offset: number, epoch = 3, producerId?: number): Uint8Array {
  const bytes = makeBatch({ records: [{}] });
  patchOffsetAndEpoch(bytes, offset, epoch);
  if (producerId === undefined) return bytes;
  viewOf(bytes).setInt16(ATTRIBUTES_AT, TRANSACTIONAL_BIT);
  viewOf(bytes).setBigInt64(PRODUCER_ID_AT, BigInt(producerId));
  viewOf(bytes).setInt16(PRODUCER_ID_AT + 8, 0);
  return withCrc(bytes);
}

/** Real metadata and storage. */
async function startCopy() {
  const cluster = new MovingCluster();
  const broker = await cluster.drive(cluster.start(1));
  const topicId = "V0VJUkxJTktURVNUMDAwMQ";
  const edit = async (change: LinkEdit) =>
    expect(await cluster.drive(new ControllerLinkEditor(broker.metadata).editLinks(change, 10_000))).toBeUndefined();
  const settings = { from: "source:9092", topics: [], excludes: [], forwards: false, hasCopiedRights: true, hasSwitched: false };
  await edit({
    op: "create",
    link: { name: "l", sourceClusterId: "s", acls: "none", createdAtMs: 0, ...settings },
    producerIdFloor: 2 ** 44,
  });
  const topic = { name: "t", partitionCount: 2, replicationFactor: 1, configs: new Map<string, string>() };
  await edit({ op: "add-topic", topicId, topic, nowMs: 0, link: "l", sourceTopicId: null, firstTerm: LEADER_EPOCH_DISTANCE });
  const log = await cluster.drive(broker.open(topicId, 0));
  const withRoom = async <Outcome>(write: (room: NonNullable<ReturnType<typeof broker.storage.tryReserve>>) => Outcome) => {
    const room = await cluster.drive(broker.storage.reserve(4096, 1));
    const outcome = write(room);
    room.release();
    await cluster.drive(broker.storage.whenDurable());
    return outcome;
  };
  const copy = async (bytes: Uint8Array): Promise<string> => {
    const batch = checkCopiedBatch(bytes, 0, CONTEXT);
    const outcome =
      typeof batch === "string" || batch.kind === "refused" ? batch : await withRoom((room) => log.appendCopy(batch, room, BASE_TIME));
    return typeof outcome === "string" ? outcome : outcome.code;
  };
  const setState = (state: LinkedState) => edit({ op: "change-topics", edits: [{ topicId, revision: 0, set: { state } }], nowMs: 0 });
  const restart = async () => {
    cluster.kill(1);
    return cluster.drive(cluster.start(1));
  };
  return { cluster, broker, topicId, log, edit, withRoom, copy, setState, restart };
}

test("a copy keeps offsets, epochs and nanosecond times through an upload and a restart", async () => {
  const { cluster, broker, topicId, copy, restart } = await startCopy();
  const nanoseconds = batchAt(FAR + 60, 4);
  viewOf(nanoseconds).setBigInt64(MAX_TIMESTAMP_AT, 1_700_000_000_000_000_000n);
  expect([await copy(batchAt(FAR)), await copy(withCrc(nanoseconds)), await copy(batchAt(FAR))]).toEqual(["appended", "appended", "known"]);
  await cluster.drive(broker.storage.flushToObjects());
  await copy(batchAt(FAR + 100, 4));
  const log = await cluster.drive((await restart()).open(topicId, 0));
  expect([log.isCopy, log.highWatermark]).toEqual([true, FAR + 101]);
  expect(log.endOfEpoch(3)).toEqual({ epoch: 3, endOffset: FAR + 60 });
  expect(log.endOfEpoch(5)).toEqual({ epoch: 5, endOffset: Number.MAX_SAFE_INTEGER });
});

test("reads of the tail leave empty batches out", async () => {
  const { log, copy, withRoom } = await startCopy();
  await copy(batchAt(0));
  await withRoom((room) => log.skipCopyTo(50, room));
  await copy(batchAt(50));
  const read = (offset: number) => {
    const slice = log.tryRead(offset, { endOffset: 51, maxBytes: 4096, atLeastOneBatch: true, emptyBatchBytes: 61 })!;
    slice.release();
    return [slice.sizeBytes, slice.nextOffset];
  };
  expect([read(0), read(1), read(50)]).toEqual([
    [batchAt(0).length, 1],
    [0, 50],
    [batchAt(0).length, 51],
  ]);
});

test("a bad batch is a refusal, and mutated batches reach no assertion", async () => {
  const { cluster, broker, topicId, log, copy, restart } = await startCopy();
  const changed = (at: number, value: number) => batchAt(0).fill(value, at, at + 1);
  expect(await copy(changed(MAGIC_AT, 1))).toBe("batch-format-old");
  expect(await copy(changed(MAX_TIMESTAMP_AT, 1))).toBe("batch-damaged");
  expect(await copy(changed(9, 1))).toBe("batch-too-large");
  expect(await copy(changed(0, 1))).toBe("offset-unsupported");
  expect(await copy(withCrc(changed(PRODUCER_ID_AT, 1)))).toBe("producer-id-unsupported");
  expect(await copy(batchAt(0, LEADER_EPOCH_DISTANCE))).toBe("epoch-too-high");
  expect(await copy(batchAt(0).subarray(0, 40))).toBe("incomplete");
  const random = new SeededRandom(43);
  let appended = 0;
  for (let round = 0; round < 400; round++) {
    const bytes = round % 3 === 0 ? makeMarker(ABORT, BASE_TIME, false, tableCrc32c) : batchAt(0, 3, 7);
    patchOffsetAndEpoch(bytes, Math.max(0, log.logEndOffset - 1 + random.nextInt(3)), random.nextInt(9) - 1);
    for (let left = random.nextInt(3); left > 0; left--) bytes[3 + random.nextInt(bytes.length - 3)] = random.nextInt(256);
    if ((await copy(withCrc(bytes))) === "appended") appended += 1;
  }
  expect(appended).toBeGreaterThan(100);
  await cluster.drive(broker.storage.flushToObjects());
  expect((await cluster.drive((await restart()).open(topicId, 0))).highWatermark).toBe(log.highWatermark);
});

test("no coordinator of this cluster ends a copied transaction", async () => {
  const { log, copy, withRoom } = await startCopy();
  await copy(batchAt(0, 3, 7));
  expect((await withRoom((room) => log.appendMarker(ABORT, room, BASE_TIME))).kind).toBe("appended");
  expect([log.logEndOffset, log.lastStableOffset]).toEqual([1, 0]);
});

test("the log start follows the source's, up to the committed end", async () => {
  const { cluster, broker, log, copy } = await startCopy();
  await copy(batchAt(9));
  await cluster.drive(broker.storage.flushToObjects());
  log.noteSourceLogStart(15);
  await cluster.drive(cluster.clock.sleep(6_000));
  expect(log.logStartOffset).toBe(10);
  await copy(batchAt(19));
  await cluster.drive(cluster.clock.sleep(6_000));
  expect(log.logStartOffset).toBe(15);
});

test("a promotion ends the copy, its refusals and its last epoch", async () => {
  const { broker, topicId, log, copy, setState } = await startCopy();
  const findRefusal = () => findCopyRefusal(broker.metadata.image, { name: "t", topicId }, "delete");
  await copy(batchAt(9));
  expect(findRefusal()).toContain("the link l");
  await setState("promoted");
  expect([await copy(batchAt(10)), findRefusal(), log.epochOf(10)]).toEqual(["not-owner", undefined, log.leaderEpoch]);
  expect(log.endOfEpoch(3)).toEqual({ epoch: 3, endOffset: 10 });
});

test("a failover adds one gap and the aborts, also to a partition that is opened after the link's deletion", async () => {
  const { cluster, broker, topicId, log, copy, edit, setState, restart } = await startCopy();
  await copy(batchAt(9, 3, 7));
  await setState("failed-over");
  await edit({ op: "delete", name: "l" });
  await cluster.drive(broker.storage.whenDurable());
  const end = 10 + SKIPPED_OFFSETS + 1;
  expect([log.isCopy, log.lastStableOffset, log.epochOf(10), log.listAborted(0, end).length]).toEqual([false, end, log.leaderEpoch - 1, 1]);
  const again = await restart();
  expect((await cluster.drive(again.open(topicId, 0))).logEndOffset).toBe(end);
  expect((await cluster.drive(again.open(topicId, 1))).logEndOffset).toBe(SKIPPED_OFFSETS);
});

test.each([1, 2, 3])("the next owner completes a failover of which %d of 4 batches were written", async (written) => {
  const { cluster, broker, topicId, log: first, copy, setState, restart } = await startCopy();
  for (const producerId of [7, 8]) await copy(batchAt(producerId, 3, producerId));
  const { storage } = broker;
  const tryReserve = storage.tryReserve.bind(storage);
  let left = written;
  storage.tryReserve = (...size) => (left-- > 0 ? tryReserve(...size) : undefined);
  await setState("failed-over");
  await cluster.drive(storage.whenDurable());
  expect(first.highWatermark - 9).toBe([SKIPPED_OFFSETS / 2, SKIPPED_OFFSETS, SKIPPED_OFFSETS + 1][written - 1]!);
  const next = await restart();
  const log = await cluster.drive(next.open(topicId, 0));
  await cluster.drive(next.storage.whenDurable());
  const end = 9 + SKIPPED_OFFSETS + 2;
  expect({
    logEndOffset: log.logEndOffset,
    lastStableOffset: log.lastStableOffset,
    abortedProducers: log.listAborted(0, end).map(({ producerId }) => producerId),
  }).toEqual({ logEndOffset: end, lastStableOffset: end, abortedProducers: [7, 8] });
});

test.each([
  ["copying", ErrorCodes.NONE],
  ["promoted", ErrorCodes.OFFSET_OUT_OF_RANGE],
])("a consumer beyond the end of a %s topic gets code %d", async (state, errorCode) => {
  const harness = new ApiHarness();
  const { topicId } = harness.metadata.addTopic("t");
  const entry = JSON.stringify({ link: "l", state, firstTerm: LEADER_EPOCH_DISTANCE });
  harness.metadata.configs.set(`${LINKED_TOPICS.layout.type}:${topicId}`, new Map([["entry", entry]]));
  const topics = [newFetchTopic({ topic: "t", partitions: [newFetchPartition({ fetchOffset: 100n, partitionMaxBytes: 4096 })] })];
  const answer = await harness.call(fetchApi, 12, newFetchRequest({ maxWaitMs: 0, minBytes: 1, sessionEpoch: -1, topics }));
  expect(answer?.responses[0]?.partitions[0]?.errorCode).toBe(errorCode);
});
