// Slow: `npm test` leaves this file to CI.
/** A fetch that repeats gets the same bytes, at the same time, as one that is served in the ordinary way. */
import { expect, spyOn, test } from "bun:test";
import { MAX_KEPT_BYTES, REPEATS, RepeatedRequests, UNUSED_MS } from "../../../../src/api/fetch/repeated-requests.ts";
import { POISON_BYTE } from "../../../../src/base/buffer-pool.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import type { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../../src/protocol/messages/fetch.ts";
import { newProduceRequest, newTopicProduceData, produceApi } from "../../../../src/protocol/messages/produce.ts";
import { Reader } from "../../../../src/protocol/reader.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import { nameQuotaEntity, QuotaKey } from "../../../../src/security/quota-entity.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { makeBatch } from "../../support/record-batches.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

function encode(version: number, offsets: readonly number[], fields = {}, name: object = { topic: "t" }): Uint8Array {
  const partitions = offsets.map((offset, partition) =>
    newFetchPartition({ partition, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 20 }),
  );
  const writer = new Writer();
  fetchApi.writeRequest(writer, newFetchRequest({ minBytes: 1, topics: [newFetchTopic({ ...name, partitions })], ...fields }), version);
  return writer.toBytes();
}

const idle = () => new Promise(setImmediate);

async function open(settings = {}) {
  const lease = { isHeld: true };
  const confirmations = { confirm: async () => true, noteArrival: () => ({}) };
  const fencing = { hasLease: () => lease.isHeld, reachesPeer: () => true, confirmations };
  const api = new ApiHarness(settings, undefined, undefined, undefined, { fencing } as never);
  const { topicId } = api.metadata.addTopic("t", 2);
  const logs = (await Promise.all([0, 1].map((partition) => api.partitions.open(topicId, partition)))) as PartitionLog[];
  /** With the generated codec, the handler does not recognize a request. */
  const fetch = async (bytes: Uint8Array, version = 12, codec = api.handler(fetchApi.key).api) => {
    const frame = Uint8Array.from(bytes);
    const answer = await api.call(fetchApi, version, codec.readRequest(new Reader(frame), version));
    frame.fill(POISON_BYTE);
    const writer = new Writer();
    codec.writeResponse(writer, answer, version);
    const response = fetchApi.readResponse(new Reader(Uint8Array.from(writer.toBytes())), version);
    return { response, atMs: api.clock.monotonicMs(), isShared: "encoded" in answer! };
  };
  const repeat = async (bytes: Uint8Array, version = 12) =>
    (await Promise.all(Array.from({ length: REPEATS + 1 }, () => fetch(bytes, version)))).at(-1)!;
  const produce = (index: number, size: number) => {
    const partitionData = [{ index, records: makeBatch({ records: [{ value: "x".repeat(size) }] }) }];
    return api.call(
      produceApi,
      9,
      newProduceRequest({ acks: -1, timeoutMs: 1, topicData: [newTopicProduceData({ name: "t", partitionData })] }),
    );
  };
  return { api, topicId, logs, lease, fetch, repeat, produce };
}

test("random requests and changes give the responses of the ordinary way", async () => {
  const seen = { empty: 0, records: 0, ordinary: 0 };
  for (let seed = 0; seed < 40; seed++) {
    const random = new SeededRandom(seed);
    const pick = <T>(...values: T[]): T => values[random.nextInt(values.length)]!;
    const { api, topicId, logs, lease, fetch, repeat, produce } = await open();
    const version = pick(4, 11, 12, 13, 18);
    const fields = {
      maxWaitMs: pick(0, 500, 500),
      minBytes: pick(0, 1, 1, 300),
      maxBytes: pick(150, 1 << 20, 1 << 20),
      isolationLevel: pick(0, 1),
    };
    const append = () => void produce(pick(0, 1), pick(10, 10, 400, 40_000));
    const nothing = () => {};
    const trim = () => logs[0]!.isServing && logs[0]!.advanceLogStart(logs[0]!.highWatermark);
    const ends = [
      () => api.metadata.setPartition(topicId, 1, { ownerNodeId: 2, leaderEpoch: 1 }),
      () => api.metadata.deleteTopics([topicId]),
      () => (lease.isHeld = false),
      () => api.waiters.drain(),
    ];
    for (let round = 0; round < 10; round++) {
      const offsets = logs.map((log) => log.highWatermark - pick(0, 0, 0, 0, 0, 0, 1));
      const bytes = encode(version, offsets, fields, version >= 13 ? { topicId } : undefined);
      const both = Promise.all([repeat(bytes, version), fetch(bytes, version, fetchApi)]);
      for (const change of [round === 8 ? pick<() => unknown>(...ends) : pick(append, nothing, trim), pick(append, nothing), nothing]) {
        await idle();
        change();
        await idle();
        await api.clock.advance(250);
      }
      const [repeated, ordinary] = await both;
      expect({ seed, round, ...repeated, isShared: false }).toEqual({ seed, round, ...ordinary });
      const hasRecords = repeated.response.responses[0]!.partitions.some(({ records }) => (records as Uint8Array).length > 0);
      seen[repeated.isShared ? (hasRecords ? "records" : "empty") : "ordinary"]++;
    }
    expect([api, ...logs].map(({ waiters }) => waiters.size)).toEqual([0, 0, 0]);
  }
  expect(Math.min(...Object.values(seen))).toBeGreaterThan(30);
});

test("a client without the permission does not get the response of one that has it", async () => {
  const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
  const { api, fetch, repeat, produce } = await open({ "authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS" });
  await produce(0, 10);
  expect((await repeat(encode(12, [0]))).isShared).toBe(true);
  api.connection.principal = "User:other";
  const { response } = await fetch(encode(12, [0]));
  expect(response.responses[0]!.partitions).toMatchObject([
    { errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED, records: new Uint8Array() },
  ]);
});

test("shared records are read once, and count for the partition and the quota of each client", async () => {
  const { api, logs, fetch, repeat, produce } = await open();
  await produce(0, 900);
  await repeat(encode(12, [0]));
  const sets = [{ name: QuotaKey.CONSUMER_BYTE_RATE, expected: undefined, value: "1000" }];
  const name = nameQuotaEntity(new Map([["client-id", "test"]]));
  await api.metadata.alterConfigs([{ resource: { kind: "other", type: OwnResourceType.CLIENT_QUOTA, name }, sets }]);
  const [reads, counts] = [spyOn(logs[0]!, "tryRead"), spyOn(logs[0]!.flow, "countFetched")];
  const answers = [];
  for (let count = 0; count < 20; count++) answers.push(await fetch(encode(12, [0])));
  const served = answers.filter(({ isShared }) => isShared);
  expect({ reads: reads.mock.calls.length, counts: counts.mock.calls.length }).toEqual({ reads: 0, counts: served.length });
  expect(served.at(-1)!.response.throttleTimeMs).toBeGreaterThan(0);
  expect(answers.at(-1)!.response.responses).toEqual([]);
});

test("records are read again after a moment, because log compaction may have removed some", async () => {
  const { api, logs, fetch, repeat, produce } = await open();
  await produce(0, 10);
  await repeat(encode(12, [0]));
  const reads = spyOn(logs[0]!, "tryRead");
  await api.clock.advance(100);
  await fetch(encode(12, [0]));
  expect(reads).toHaveBeenCalledTimes(1);
});

test("a client that asks for a session gets one while there is room, and a shared response otherwise", async () => {
  const { api, fetch, repeat } = await open({ "max.incremental.fetch.session.cache.slots": String(REPEATS + 1) });
  const bytes = encode(12, [0], { sessionEpoch: 0 });
  expect((await repeat(bytes)).response.sessionId).toBeGreaterThan(0);
  expect(await fetch(bytes)).toMatchObject({ isShared: true, response: { sessionId: 0 } });
  await api.clock.advance(120_001);
  expect((await fetch(bytes)).response.sessionId).toBeGreaterThan(0);
});

test("requests with one hash are told apart by their bytes and by their tenant", () => {
  const requests = new RepeatedRequests(new ManualClock(), () => 7);
  const read = (offset: number, namePrefix: string) => requests.read(Object.assign(new Reader(encode(12, [offset])), { namePrefix }), 12);
  for (let count = 0; count < REPEATS; count++) read(1, "shop.");
  expect(read(1, "shop.")).toBe(read(1, "shop."));
  expect(read(1, "pay.").topics[0]!.topic).toBe("pay.t");
  expect(read(2, "shop.").topics[0]!.partitions[0]!.fetchOffset).toBe(2n);
});

test("the kept requests have a limit, and unused ones are forgotten", async () => {
  const clock = new ManualClock();
  const requests = new RepeatedRequests(clock, tableCrc32c);
  for (let index = 0; index < 700; index++) {
    const bytes = encode(12, [index], { rackId: "r".repeat(3_900) });
    for (let count = 0; count < REPEATS; count++) requests.read(new Reader(bytes), 12);
  }
  expect(requests.keptBytes).toBeWithin(MAX_KEPT_BYTES - 4096, MAX_KEPT_BYTES + 1);
  for (const offset of [1, 2]) {
    await clock.advance(UNUSED_MS);
    requests.read(new Reader(encode(12, [offset])), 12);
  }
  expect(requests.keptBytes).toBe(0);
});
