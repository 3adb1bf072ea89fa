/** What a ShareFetch acquires and sends, and when. */
import { expect, test } from "bun:test";
import { NO_START } from "../../../src/coordinator/share-state-port.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { MAX_EMPTY_OFFSETS, makeEmptyBatch } from "../../../src/partition/batch/empty-batch.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { Operation } from "../../../src/security/authorizer.ts";
import { nameQuotaEntity, QuotaKey } from "../../../src/security/quota-entity.ts";
import { AcknowledgeType } from "../../../src/share/window.ts";
import { BASE_TIME } from "../support/record-batches.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";
import { endTransaction, produce } from "../support/transactions.ts";
import { QueueWorld, type WorldOptions } from "./queue-world.ts";

const { ACCEPT, RELEASE } = AcknowledgeType;
const RECORD_LIMIT = { shareAcquireMode: 1 };
const WAIT = { maxWaitMs: 10_000 };
const PLACES = ["ring", "bucket"] as const;

async function start(batches: readonly number[], options: WorldOptions = {}) {
  const world = await QueueWorld.start(options);
  for (const records of batches) await world.produce(records);
  return { world, a: world.member("a"), b: world.member("b") };
}

function place(world: QueueWorld, where: (typeof PLACES)[number]): void {
  world.stream.coldBelow = where === "ring" ? 0 : world.stream.nextOffset;
}

test.each([...PLACES])("a fetch's limits apply before acquiring, and every batch that was touched is sent (%s)", async (where) => {
  const { world, a, b } = await start([3, 3, 3, 3, 3]);
  place(world, where);
  expect(await a.fetch({ maxBytes: 1 })).toMatchObject({ acquired: ["0-2x1"], batches: [0] });
  expect(await b.fetch({ maxRecords: 4, batchSize: 2 })).toMatchObject({ acquired: ["3-5x1", "6-8x1"], batches: [3, 6] });
  expect(await a.fetch({}, [[1, 1, RELEASE]])).toMatchObject({ acquired: ["1-1x2", "9-14x1"], batches: [0, 9, 12] });
  expect(world.stream.slices.filter(({ releases }) => releases !== 1)).toEqual([]);
});

test("a bucket that fails uses up no delivery count", async () => {
  const { world, a } = await start([2]);
  place(world, "bucket");
  world.stream.readFailure = new Error("the bucket is away");
  for (let attempt = 0; attempt < 6; attempt++) expect((await a.fetch()).error).toBe(ErrorCodes.KAFKA_STORAGE_ERROR);
  world.stream.readFailure = undefined;
  expect(await a.take()).toEqual(["0-1x1"]);
});

test("record_limit cuts the range and sends the whole batch, and offsets below the start are skipped", async () => {
  const { a, b } = await start([6, 2], { startOffset: 1 });
  expect(await a.fetch({ ...RECORD_LIMIT, maxRecords: 2 })).toMatchObject({ acquired: ["1-2x1"], batches: [0] });
  expect(await b.fetch({ ...RECORD_LIMIT, maxRecords: 1 })).toMatchObject({ acquired: ["3-3x1"], batches: [0] });
  expect(await a.fetch({ maxRecords: 1 }, [[2, 2, RELEASE]])).toMatchObject({ acquired: ["2-2x2", "4-5x1"], batches: [0] });
});

test("a released batch that compaction has removed is finished, and an empty read proves nothing", async () => {
  const { world, a } = await start([2, 2]);
  await a.take();
  await a.ack([0, 3, RELEASE]);
  place(world, "bucket");
  const [, second] = world.stream.batches.splice(0);
  expect({ error: (await a.fetch()).error, startOffset: await world.readStart() }).toEqual({
    error: ErrorCodes.KAFKA_STORAGE_ERROR,
    startOffset: 0,
  });
  world.stream.batches.push(second!);
  expect({ acquired: await a.take(), startOffset: await world.readStart() }).toEqual({ acquired: ["2-3x2"], startOffset: 2 });
});

test("offsets that the stored state lacks are delivered by the next owner", async () => {
  const { world, a } = await start([5]);
  await a.take();
  await a.ack([1, 1, ACCEPT], [3, 3, RELEASE]);
  await world.reopen();
  expect(await a.take()).toEqual(["0-0x1", "2-2x1", "3-3x2", "4-4x1"]);
});

test("the empty offsets of a lost WAL are passed and never acquired", async () => {
  const { world, a } = await start([1]);
  const { stream } = world;
  for (const baseOffset of [1, 1 + MAX_EMPTY_OFFSETS]) {
    const bytes = makeEmptyBatch({ baseOffset, offsets: MAX_EMPTY_OFFSETS, leaderEpoch: 0 }, tableCrc32c);
    stream.batches.push({ baseOffset, lastOffset: baseOffset + MAX_EMPTY_OFFSETS - 1, maxTimestampMs: -1, bytes });
  }
  const next = 1 + 2 * MAX_EMPTY_OFFSETS;
  stream.nextOffset = next;
  await world.produce(1);
  expect(await a.fetch()).toMatchObject({ acquired: ["0-0x1"], batches: [0] });
  expect(await a.fetch(WAIT, [[0, 0, ACCEPT]])).toMatchObject({ acquired: [`${next}-${next}x1`], batches: [next] });
});

test.each([...PLACES])("read_committed stops at the last stable offset, and archives aborted batches and markers (%s)", async (where) => {
  const deadLetters = { isEnabled: () => true, send: () => Promise.reject(new Error("these are no dead letters")) };
  const { world, a } = await start([1], { deadLetters, group: { "share.isolation.level": "read_committed" } });
  const end = (producerId: number, isCommit: boolean) => endTransaction(world.api, world.log, { producerId, producerEpoch: 1, isCommit });
  await produce(world.api, { producerId: 7, sequence: 0, records: 2 });
  await produce(world.api, { producerId: 8, sequence: 0 });
  expect({ acquired: await a.take(), afterAccept: await a.take({}, [[0, 0, ACCEPT]]) }).toEqual({ acquired: ["0-0x1"], afterAccept: [] });
  const waiting = a.beginFetch(WAIT);
  await world.advance(0);
  end(8, true);
  end(7, false);
  place(world, where);
  expect(await world.run(waiting)).toMatchObject({ acquired: ["3-3x1"], batches: [3] });
  expect({ ackError: await a.ack([3, 3, ACCEPT]), startOffset: await world.readStart() }).toEqual({ ackError: 0, startOffset: 6 });
});

test("read_uncommitted delivers open and aborted transactions, but no marker", async () => {
  const { world, a } = await start([]);
  await produce(world.api, { producerId: 7, sequence: 0 });
  endTransaction(world.api, world.log, { producerId: 7, producerEpoch: 1, isCommit: false });
  await produce(world.api, { producerId: 8, sequence: 0 });
  expect(await a.take()).toEqual(["0-0x1", "2-2x1"]);
});

test("records are read again if compaction has purged aborted ones during the read", async () => {
  const { world, a } = await start([], { group: { "share.isolation.level": "read_committed" } });
  await produce(world.api, { producerId: 7, sequence: 0 });
  endTransaction(world.api, world.log, { producerId: 7, producerEpoch: 1, isCommit: false });
  await world.produce(1);
  place(world, "bucket");
  const { stream, log } = world;
  const read = stream.read.bind(stream);
  stream.read = (offset, limits) => {
    const slice = read(offset, limits);
    if (log.purgedEndOffset === 0) stream.batches.splice(0, 2);
    log.forgetAborted(2);
    return slice;
  };
  expect(await a.take()).toEqual(["2-2x1"]);
});

test("retention raises the start, a late acknowledgement changes nothing, and the records are counted", async () => {
  const { world, a, b } = await start([2, 3]);
  await a.take({ maxRecords: 1 });
  world.api.metadata.setPartition(world.topicId, 0, { logStartOffset: 3 });
  expect({ ackError: await a.ack([0, 1, RELEASE]), acquired: await b.take(), startOffset: await world.readStart() }).toEqual({
    ackError: 0,
    acquired: ["3-4x1"],
    startOffset: 3,
  });
  expect(world.scrape("weir_share_unprocessed_records_total").retention).toBe(3);
});

test("waiting members are served in turn, by an append, a release, an expiry and a start that moves", async () => {
  const { world, a } = await start([], { group: { "share.partition.max.record.locks": "100" } });
  const members = [a, ...["b", "c", "d"].map((id) => world.member(id))];
  const waiting = members.map((member) => member.beginFetch({ maxWaitMs: 100_000 }));
  const served = async (index: number) => {
    const { acquired } = await world.run(waiting[index]!);
    expect(waiting.slice(index + 1).every((one) => Bun.peek.status(one) === "pending")).toBeTrue();
    return acquired;
  };
  await world.advance(0);
  await world.produce(100);
  await world.produce(1);
  expect(await served(0)).toEqual(["0-99x1"]);
  await a.ack([0, 99, RELEASE]);
  expect(await served(1)).toEqual(["0-99x2"]);
  await world.advance(30_000);
  expect(await served(2)).toEqual(["0-99x3"]);
  await members[2]!.ack([0, 0, ACCEPT]);
  expect(await served(3)).toEqual(["100-100x1"]);
});

test("a member that fetches ahead of its acknowledgements does not hold up a full window for its whole wait", async () => {
  const { world, a, b } = await start([100], { group: { "share.partition.max.record.locks": "100" } });
  await a.take();
  const [ahead, other] = [a.beginFetch(WAIT), b.beginFetch(WAIT)];
  await world.advance(100);
  await world.produce(1);
  await world.advance(99);
  expect(Bun.peek.status(ahead)).toBe("pending");
  await world.advance(1);
  expect((await world.run(ahead)).acquired).toEqual([]);
  const again = a.beginFetch(WAIT);
  await world.advance(0);
  await world.advance(199);
  expect(Bun.peek.status(again)).toBe("pending");
  await world.advance(1);
  expect({
    acquiredAhead: (await world.run(again)).acquired,
    ackError: await a.ack([0, 99, ACCEPT]),
    acquiredByOther: (await world.run(other)).acquired,
  }).toEqual({ acquiredAhead: [], ackError: 0, acquiredByOther: ["100-100x1"] });
});

test("many waiting members cause one read of the bucket", async () => {
  const { world } = await start([1, 1, 1, 1]);
  place(world, "bucket");
  const answers = await world.run(Promise.all(["a", "b", "c", "d"].map((id) => world.member(id).beginFetch({ maxRecords: 1 }))));
  expect({ acquired: answers.flatMap(({ acquired }) => acquired), reads: world.stream.slices.length }).toEqual({
    acquired: ["0-0x1", "1-1x1", "2-2x1", "3-3x1"],
    reads: 1,
  });
});

test("a session's partitions take turns", async () => {
  const { world } = await start([], { partitions: 2 });
  const member = world.member("a", [0, 1]);
  await member.take();
  for (const partition of [0, 0, 1, 1]) await world.produce(1, partition);
  expect({ firstFetch: await member.take({ maxRecords: 1 }), nextFetch: await member.take({ maxRecords: 1 }) }).toEqual({
    firstFetch: ["1:0-0x1"],
    nextFetch: ["0-0x1"],
  });
});

test("a fetch waits for its minimum of bytes without holding records, and at the end takes what there is", async () => {
  const { world, a, b } = await start([1]);
  const waiting = a.beginFetch({ ...WAIT, minBytes: 500 });
  await world.advance(0);
  expect(await b.take()).toEqual(["0-0x1"]);
  await world.produce(1);
  await world.produce(100);
  expect((await world.run(waiting)).acquired).toEqual(["1-101x1"]);
  const patient = a.beginFetch({ ...WAIT, minBytes: 500 });
  await world.produce(1);
  await world.advance(WAIT.maxWaitMs);
  expect((await world.run(patient)).acquired).toEqual(["102-102x1"]);
});

test("the end is stored as the start before the first fetch is answered, so a move skips nothing", async () => {
  const { world, a } = await start([2], { startOffset: NO_START });
  world.writeFault = "not-now";
  const first = a.beginFetch();
  await world.advance(0);
  await world.advance(1_000);
  expect((await world.run(first)).error).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  world.writeFault = undefined;
  await world.advance(1_000);
  expect({ acquired: await a.take(), startOffset: await world.readStart() }).toEqual({ acquired: [], startOffset: 2 });
  await world.produce(1);
  await world.reopen();
  expect(await a.take()).toEqual(["2-2x1"]);
});

test.each([
  ["earliest", ["0-2x1"]],
  ["by_duration:P1DT1H", ["1-2x1"]],
  ["by_duration:PT1M30.5S", ["2-2x1"]],
  ["by_duration:PT1S", []],
])("share.auto.offset.reset=%s", async (reset, acquired) => {
  const { world, a } = await start([], { startOffset: NO_START, group: { "share.auto.offset.reset": reset } });
  world.api.clock.wallOffsetMs += BASE_TIME - world.api.clock.wallMs();
  for (const ageS of [90_001, 90_000, 90])
    await world.produce({ records: [{ value: "v" }], baseTimestamp: BigInt(BASE_TIME - ageS * 1000) });
  expect(await a.take()).toEqual(acquired);
});

test("share.partition.max.record.locks limits new records, also after a redelivery", async () => {
  const { a, b } = await start([60, 60, 60], { group: { "share.partition.max.record.locks": "100" } });
  expect({
    acquired: await a.take(RECORD_LIMIT),
    acquiredByOther: await b.take(),
    afterRelease: await a.take({}, [[99, 99, RELEASE]]),
  }).toEqual({ acquired: ["0-99x1"], acquiredByOther: [], afterRelease: ["99-99x2"] });
  expect(await a.take({}, [[0, 0, ACCEPT]])).toEqual(["100-119x1"]);
});

test("a session cannot collect partitions that do not exist", async () => {
  const { world } = await start([]);
  const { error } = await world.member("a", [...Array(1_002).keys()]).fetch();
  expect({ error, sessions: world.api.services.shares.sessions.size }).toEqual({ error: ErrorCodes.INVALID_REQUEST, sessions: 0 });
});

test("a throttled fetch acquires nothing, but applies its acknowledgements and advances its epoch", async () => {
  const { world, a, b } = await start([500, 1]);
  const resource = { kind: "other", type: OwnResourceType.CLIENT_QUOTA, name: nameQuotaEntity(new Map([["client-id", "test"]])) } as const;
  await world.api.metadata.alterConfigs([{ resource, sets: [{ name: QuotaKey.CONSUMER_BYTE_RATE, expected: undefined, value: "100" }] }]);
  const waiting = b.beginFetch({ ...WAIT, minBytes: 100_000 });
  expect(await a.take()).toEqual(["0-499x1"]);
  const { acquired, response } = await a.fetch({}, [[0, 498, ACCEPT]]);
  expect({
    acquired,
    isThrottled: response.throttleTimeMs > 0,
    ackError: await a.ack([499, 499, ACCEPT]),
    startOffset: await world.readStart(),
  }).toEqual({ acquired: [], isThrottled: true, ackError: 0, startOffset: 500 });
  await world.advance(WAIT.maxWaitMs);
  expect((await world.run(waiting)).acquired).toEqual([]);
});

test("a fetch that loses its READ permission while it waits is rejected, and acquires nothing", async () => {
  const { world, a } = await start([]);
  let mayRead = true;
  const isAllowed = (_who: unknown, operation: number, _type: number, name: string) =>
    mayRead || name !== "t" || operation !== Operation.READ;
  Object.assign(world.api.services, { authorizer: { isEnabled: true, isAllowed, findTenant: () => undefined } });
  const waiting = a.beginFetch(WAIT);
  await world.advance(0);
  mayRead = false;
  await world.produce(1);
  expect(await world.run(waiting)).toMatchObject({ error: ErrorCodes.TOPIC_AUTHORIZATION_FAILED, acquired: [] });
  expect(await a.ack([0, 0, ACCEPT])).toBe(ErrorCodes.TOPIC_AUTHORIZATION_FAILED);
  mayRead = true;
  expect(await a.take()).toEqual(["0-0x1"]);
});

test("deliveries count as work of the partition, and the oldest unfinished record has an age", async () => {
  const { world, a } = await start([1, 1]);
  world.api.clock.wallOffsetMs += BASE_TIME + 5_000 - world.api.clock.wallMs();
  world.log.traffic.take();
  await a.take();
  expect([world.log.traffic.take() > 0, world.scrape("weir_share_oldest_unfinished_seconds")]).toEqual([true, { 0: 5 }]);
  await a.ack([0, 1, ACCEPT]);
  expect([world.scrape("weir_share_lag"), world.scrape("weir_share_oldest_unfinished_seconds")]).toEqual([{ 0: 0 }, { 0: 0 }]);
});
