import { describe, expect, spyOn, test } from "bun:test";
import { SAMPLE_MS } from "../../../src/flow/fetch-interval.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import type { PartitionLog } from "../../../src/partition/partition-log.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { type FetchResponse, fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { nameQuotaEntity, QuotaKey } from "../../../src/security/quota-entity.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { settle } from "../support/manual-clock.ts";
import { makeBatch } from "../support/record-batches.ts";
import { offsetsOf } from "../support/record-collector.ts";

interface Ask {
  readonly topic?: string;
  readonly topicId?: string;
  readonly partition?: number;
  readonly offset?: bigint;
  readonly maxBytes?: number;
  readonly epoch?: number;
  readonly lastEpoch?: number;
}

interface Fields {
  readonly maxWaitMs?: number;
  readonly minBytes?: number;
  readonly maxBytes?: number;
  readonly sessionId?: number;
  readonly sessionEpoch?: number;
  readonly isolationLevel?: number;
  readonly forget?: readonly number[];
}

function ask(partitions: readonly Ask[], fields: Fields = {}) {
  const { forget, ...rest } = fields;
  return newFetchRequest({
    maxWaitMs: 0,
    minBytes: 1,
    sessionEpoch: -1,
    ...rest,
    topics: partitions.map((one) =>
      newFetchTopic({
        topic: one.topic ?? "t",
        ...(one.topicId === undefined ? {} : { topic: "", topicId: one.topicId }),
        partitions: [
          newFetchPartition({
            partition: one.partition ?? 0,
            fetchOffset: one.offset ?? 0n,
            partitionMaxBytes: one.maxBytes ?? 1 << 20,
            currentLeaderEpoch: one.epoch ?? -1,
            lastFetchedEpoch: one.lastEpoch ?? -1,
          }),
        ],
      }),
    ),
    forgottenTopicsData: forget === undefined ? [] : [{ topic: "t", topicId: "AAAAAAAAAAAAAAAAAAAAAA", partitions: [...forget] }],
  });
}

async function produce(api: ApiHarness, partition: number, records = 1, size = 10, codec = 0): Promise<void> {
  const batch = makeBatch({ records: Array.from({ length: records }, () => ({ value: "x".repeat(size) })), codec });
  const topic = newTopicProduceData({ name: "t", partitionData: [newPartitionProduceData({ index: partition, records: batch })] });
  await api.call(produceApi, 9, newProduceRequest({ acks: -1, timeoutMs: 1000, topicData: [topic] }));
}

async function harness(partitions = 4, settings: Record<string, string> = {}): Promise<ApiHarness> {
  const api = new ApiHarness(settings);
  const { topicId } = api.metadata.addTopic("t", partitions);
  for (let index = 0; index < partitions; index++) await api.partitions.open(topicId, index);
  return api;
}

async function fetch(api: ApiHarness, request: ReturnType<typeof ask>, version = 12): Promise<FetchResponse> {
  const response = await api.call(fetchApi, version, request);
  if (response === undefined) throw new Error("no answer");
  return response;
}

function rows(response: FetchResponse) {
  return response.responses.flatMap((topic) =>
    topic.partitions.map((one) => [one.partitionIndex, one.errorCode, offsetsOf(one.records)] as const),
  );
}

/** Every slice was released, or is still held by an answer. */
function heldSlices(api: ApiHarness): number {
  return [...api.storage.streams.values()].flatMap((stream) => stream.slices).filter((slice) => slice.releases === 0).length;
}

describe("Fetch", () => {
  test("answers records from the offset's batch on, with watermarks", async () => {
    const api = await harness();
    await produce(api, 0, 3);
    await produce(api, 0, 2);
    const response = await fetch(api, ask([{ offset: 1n }]));
    expect(rows(response)).toEqual([[0, 0, [0, 1, 2, 3, 4]]]);
    expect(response.responses[0]?.partitions[0]).toMatchObject({ highWatermark: 5n, lastStableOffset: 5n, logStartOffset: 0n });
    expect(response.responses[0]?.partitions[0]?.abortedTransactions).toBeNull();
    const committed = await fetch(api, ask([{ offset: 5n }], { isolationLevel: 1 }));
    expect(committed.responses[0]?.partitions[0]?.abortedTransactions).toEqual([]);
  });

  test("only durable records are visible", async () => {
    const api = await harness();
    api.storage.isDurableAtOnce = false;
    void produce(api, 0);
    await settle();
    expect(rows(await fetch(api, ask([{}])))).toEqual([[0, 0, []]]);
    api.storage.release();
    expect(rows(await fetch(api, ask([{}])))).toEqual([[0, 0, [0]]]);
  });

  test("limits: the first batch is whole above every limit, the next ones are not", async () => {
    const api = await harness();
    for (const partition of [0, 1]) for (let index = 0; index < 3; index++) await produce(api, partition, 1, 1000);
    expect(rows(await fetch(api, ask([{ maxBytes: 1 }, { partition: 1, maxBytes: 1 }])))).toEqual([
      [0, 0, [0]],
      [1, 0, []],
    ]);
    expect(rows(await fetch(api, ask([{}, { partition: 1 }], { maxBytes: 0 })))).toEqual([
      [0, 0, [0]],
      [1, 0, []],
    ]);
    expect(rows(await fetch(api, ask([{ maxBytes: 2500 }, { partition: 1 }], { maxBytes: 4000 })))).toEqual([
      [0, 0, [0, 1]],
      [1, 0, [0]],
    ]);
    for (const value of [-1, -(2 ** 31)]) {
      expect(rows(await fetch(api, ask([{ maxBytes: value }], { maxBytes: value, minBytes: value, maxWaitMs: value })))).toEqual([
        [0, 0, [0]],
      ]);
    }
    const bounded = await harness(4, { "fetch.max.bytes": "1024" });
    for (let index = 0; index < 3; index++) await produce(bounded, 0, 1, 500);
    expect(rows(await fetch(bounded, ask([{}])))).toEqual([[0, 0, [0]]]);
  });

  test("errors: ranges, epochs, unknown partitions, extreme integers", async () => {
    const api = await harness();
    await produce(api, 0, 3);
    const topicId = api.metadata.topics.get("t")?.topicId ?? "";
    const code = async (one: Ask) => (await fetch(api, ask([one]))).responses[0]?.partitions[0]?.errorCode;
    for (const offset of [-1n, 4n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)])
      expect(await code({ offset })).toBe(ErrorCodes.OFFSET_OUT_OF_RANGE);
    expect(await code({ offset: 3n })).toBe(0);
    expect(await code({ epoch: 1 })).toBe(ErrorCodes.UNKNOWN_LEADER_EPOCH);
    expect(await code({ epoch: -2 })).toBe(0);
    expect(await code({ epoch: 0 })).toBe(0);
    expect(await code({ partition: 9 })).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
    expect(await code({ partition: -1 })).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
    for (const topic of ["nope", ""]) {
      expect(await code({ topic })).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
      expect(await code({ topic, partition: -1 })).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
    }
    expect(await code({ lastEpoch: 7, offset: 3n })).toBe(ErrorCodes.OFFSET_OUT_OF_RANGE);
    api.metadata.setPartition(topicId, 1, { ownerNodeId: 2, leaderEpoch: 3 });
    const moved = await fetch(api, ask([{ partition: 1 }]), 16);
    expect(moved.responses[0]?.topicId).toBeDefined();
    const unknownId = newFetchRequest({
      sessionEpoch: -1,
      topics: [newFetchTopic({ topicId: "CQkJCQkJCQkJCQkJCQkJCQ", partitions: [newFetchPartition({})] })],
    });
    expect((await fetch(api, unknownId, 13)).responses[0]?.partitions[0]?.errorCode).toBe(ErrorCodes.UNKNOWN_TOPIC_ID);
    const byId = newFetchRequest({
      sessionEpoch: -1,
      topics: [newFetchTopic({ topicId, partitions: [newFetchPartition({ partition: 1 })] })],
    });
    const leader = (await fetch(api, byId, 16)).responses[0]?.partitions[0];
    expect(leader).toMatchObject({ errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2, leaderEpoch: 3 } });
  });

  test("a reader of an ended epoch learns where it diverges", async () => {
    const api = await harness();
    const topicId = api.metadata.topics.get("t")?.topicId ?? "";
    await produce(api, 0, 3);
    api.metadata.setPartition(topicId, 0, { leaderEpoch: 5 });
    await api.partitions.open(topicId, 0);
    await produce(api, 0, 2);
    const diverging = await fetch(api, ask([{ offset: 4n, lastEpoch: 0 }]));
    expect(diverging.responses[0]?.partitions[0]?.divergingEpoch).toEqual({ epoch: 0, endOffset: 3n });
    const committed = await fetch(api, ask([{ offset: 4n, lastEpoch: 0 }], { isolationLevel: 1 }));
    expect(committed.responses[0]?.partitions[0]).toMatchObject({ divergingEpoch: { epoch: 0, endOffset: 3n }, abortedTransactions: null });
    expect(rows(await fetch(api, ask([{ offset: 3n, lastEpoch: 0 }])))).toEqual([[0, 0, [3, 4]]]);
  });

  test("a long poll ends when enough bytes are durable, wakes only for its own partitions, and its deadline is shared", async () => {
    const api = await harness();
    let isAnswered = false;
    const waiting = fetch(api, ask([{}, { partition: 1 }], { maxWaitMs: 500, minBytes: 150 })).then((response) => {
      isAnswered = true;
      return response;
    });
    await settle();
    expect(api.waiters.size).toBe(1);
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    const reads = api.storage.stream(topicId, 0).tryReads;
    await produce(api, 2);
    await produce(api, 1);
    await settle();
    expect(isAnswered).toBe(false);
    expect(api.storage.stream(topicId, 0).tryReads).toBe(reads);
    await produce(api, 0);
    await settle();
    expect(rows(await waiting)).toEqual([
      [0, 0, [0]],
      [1, 0, [0]],
    ]);
    expect(api.waiters.size).toBe(0);
    const timed = fetch(api, ask([{ offset: 1n }], { maxWaitMs: 500 }));
    await settle();
    await api.clock.advance(498);
    expect(api.waiters.size).toBe(1);
    await api.clock.advance(10);
    expect(rows(await timed)).toEqual([[0, 0, []]]);
    expect(heldSlices(api)).toBe(2);
  });

  describe("on a busy event loop", () => {
    /** The client has just received offset 0, and offset 1 is there. */
    async function busyHarness(isBehind = false): Promise<ApiHarness> {
      let busyMs = 0;
      const api = new ApiHarness({}, undefined, undefined, undefined, { readBusyMs: () => busyMs });
      api.metadata.addTopic("t", 1);
      await produce(api, 0);
      if (isBehind) await produce(api, 0);
      busyMs = SAMPLE_MS;
      await api.clock.advance(SAMPLE_MS);
      expect(rows(await fetch(api, ask([{ maxBytes: 1 }], { maxWaitMs: 500 })))).toEqual([[0, 0, [0]]]);
      if (!isBehind) await produce(api, 0);
      return api;
    }

    test("a consumer that is up to date gets the records of an interval in one response", async () => {
      const api = await busyHarness();
      const paused = fetch(api, ask([{ offset: 1n }], { maxWaitMs: 500 }));
      await api.clock.advance(4);
      await produce(api, 0);
      await api.clock.advance(6);
      expect(rows(await paused)).toEqual([[0, 0, [1, 2]]]);
    });

    test.each([
      ["is behind", true, { maxWaitMs: 500 }],
      ["allows no wait", false, { maxWaitMs: 0 }],
      ["asks for no bytes", false, { maxWaitMs: 500, minBytes: 0 }],
    ])("a consumer that %s is not delayed", async (_, isBehind, fields) => {
      const api = await busyHarness(isBehind);
      const response = fetch(api, ask([{ offset: 1n }], fields));
      await settle();
      expect(api.waiters.size).toBe(0);
      expect(rows(await response)).toEqual([[0, 0, [1]]]);
    });

    test("the pause is part of the fetch's wait", async () => {
      const api = await busyHarness();
      const empty = fetch(api, ask([{ offset: 2n }], { maxWaitMs: 5 }));
      for (let ms = 0; ms < 9; ms++) await api.clock.advance(1);
      expect(api.waiters.size).toBe(0);
      expect(rows(await empty)).toEqual([[0, 0, []]]);
    });
  });

  test.each<[string, string, Ask, Fields, number]>([
    ["fills its partition's limit with whole batches", "returns", { maxBytes: 1_500 }, { minBytes: 1_500 }, 0],
    ["fills the response's limit with whole batches", "returns", {}, { minBytes: 1_500, maxBytes: 1_500 }, 0],
    ["is in older records, which are read in small parts", "returns", { maxBytes: 1_500 }, { minBytes: 100_000 }, 3],
    ["can never get its minimum within its partition's limit", "waits", { maxBytes: 1_500 }, { minBytes: 1_501 }, 0],
    ["has read older records to their end", "waits", {}, { minBytes: 100_000 }, 3],
  ])("a lagging fetch that %s %s", async (_, outcome, limits, fields, coldBelow) => {
    const api = await harness();
    for (let count = 0; count < 3; count++) await produce(api, 0, 1, 1_000);
    api.storage.stream(api.metadata.topics.get("t")!.topicId, 0).coldBelow = coldBelow;
    const fetching = fetch(api, ask([limits], { maxWaitMs: 500, ...fields }));
    for (let count = 0; count < 4; count++) await settle();
    expect([Bun.peek.status(fetching), api.waiters.size]).toEqual(outcome === "waits" ? ["pending", 1] : ["fulfilled", 0]);
  });

  test("a fetch holds nothing while it waits", async () => {
    const api = await harness();
    await produce(api, 0);
    const waiting = fetch(api, ask([{}], { maxWaitMs: 500, minBytes: 1000 }));
    await settle();
    expect(api.waiters.size).toBe(1);
    expect(heldSlices(api)).toBe(0);
    await api.clock.advance(510);
    expect(rows(await waiting)).toEqual([[0, 0, [0]]]);
    expect(heldSlices(api)).toBe(1);
  });

  test("a record that becomes durable between the read and the wait is not missed", async () => {
    const api = await harness();
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    api.storage.isDurableAtOnce = false;
    void produce(api, 0);
    await settle();
    const waiting = fetch(api, ask([{}], { maxWaitMs: 60_000 }));
    api.storage.release();
    expect(rows(await waiting)).toEqual([[0, 0, [0]]]);
    expect(api.storage.stream(topicId, 0).durableEndOffset).toBe(1);
  });

  test("a record that becomes durable while the read is awaited is not missed", async () => {
    const api = await harness(1);
    const { topicId } = api.metadata.addTopic("later", 1);
    api.storage.isDurableAtOnce = false;
    void produce(api, 0);
    await settle();
    const log = (await api.partitions.open(topicId, 0)) as PartitionLog;
    // The first log must be opened, so the read is awaited. The record becomes durable during the look at the second log.
    spyOn(api.partitions, "find").mockImplementationOnce(() => undefined);
    spyOn(log, "endOfEpoch").mockImplementationOnce(() => {
      api.storage.release();
      return { epoch: 0, endOffset: 0 };
    });
    const response = await fetch(api, ask([{}, { topic: "later", lastEpoch: 0 }], { maxWaitMs: 60_000 }));
    expect(rows(response)[0]).toEqual([0, 0, [0]]);
  });

  test("10,000 waiting fetches: one record wakes its own, a deletion wakes all of its partition, a closed connection leaves", async () => {
    const api = await harness(2);
    const quiet = Array.from({ length: 10_000 }, () => fetch(api, ask([{ partition: 1 }], { maxWaitMs: 60_000 })));
    const mine = fetch(api, ask([{}], { maxWaitMs: 60_000 }));
    await settle();
    expect(api.waiters.size).toBe(10_001);
    await produce(api, 0);
    expect(rows(await mine)).toEqual([[0, 0, [0]]]);
    expect(api.waiters.size).toBe(10_000);
    const topicId = api.metadata.topics.get("t")?.topicId ?? "";
    api.metadata.setPartition(topicId, 1, { ownerNodeId: 3, leaderEpoch: 1 });
    const codes = new Set((await Promise.all(quiet)).map((response) => response.responses[0]?.partitions[0]?.errorCode));
    expect([...codes]).toEqual([ErrorCodes.NOT_LEADER_OR_FOLLOWER]);
    const left = api.call(fetchApi, 12, ask([{ offset: 1n }], { maxWaitMs: 60_000 }));
    await settle();
    api.closing.abort();
    expect(await left).toBeUndefined();
    expect(api.waiters.size).toBe(0);
  });

  test("a partition that cannot be read answers alone; cold partitions are read too", async () => {
    const api = await harness();
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    for (const partition of [0, 1, 2]) await produce(api, partition);
    for (const partition of [1, 2]) api.storage.stream(topicId, partition).coldBelow = 10;
    api.storage.stream(topicId, 1).readFailure = new Error("unreadable");
    const response = await fetch(api, ask([{}, { partition: 1 }, { partition: 2 }]));
    expect(rows(response)).toEqual([
      [0, 0, [0]],
      [1, ErrorCodes.KAFKA_STORAGE_ERROR, []],
      [2, 0, [0]],
    ]);
    expect(rows(await fetch(api, ask([{ partition: 1 }]), 5))).toEqual([[1, ErrorCodes.NOT_LEADER_OR_FOLLOWER, []]]);
  });

  test("a large batch of the first partition is whole, although it is cold and a later partition is in memory", async () => {
    const api = await harness();
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    await produce(api, 0, 1, 5_000);
    await produce(api, 1);
    api.storage.stream(topicId, 0).coldBelow = 10;
    const request = ask([{}, { partition: 1 }]);
    for (const partition of request.topics.flatMap(({ partitions }) => partitions)) partition.partitionMaxBytes = 1_000;
    const offsetsOf = async (maxBytes: number) => rows(await fetch(api, { ...request, maxBytes })).map(([, , offsets]) => offsets);
    expect(await offsetsOf(10_000)).toEqual([[0], [0]]);
    expect(await offsetsOf(1_000)).toEqual([[0], []]);
  });

  test.each([
    ["all, while they are small and cached", 10, 0, 40],
    ["16, when the object store had to be asked", 10, 11, 16],
    ["16, when they are large", 140_000, 0, 16],
  ])("of 40 cold partitions an answer has %s", async (_name, size, readMs, count) => {
    const api = await harness(40);
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    const asks = Array.from({ length: 40 }, (_, partition) => ({ partition }));
    for (const { partition } of asks) {
      await produce(api, partition, 1, size);
      api.storage.stream(topicId, partition).coldBelow = 10;
    }
    const slow = api.storage.stream(topicId, 0);
    const read = slow.read.bind(slow);
    slow.read = (...given) => api.clock.advance(readMs).then(() => read(...given));
    expect(rows(await fetch(api, ask(asks))).filter(([, , offsets]) => offsets.length > 0)).toHaveLength(count);
  });

  test("from a connection's third fetch on, an answer has the cold partitions that are at hand, and the others are announced", async () => {
    const api = await harness(3);
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    const streams = [0, 1, 2].map((partition) => api.storage.stream(topicId, partition));
    for (const [partition, stream] of streams.entries()) {
      await produce(api, partition);
      Object.assign(stream, { coldBelow: 10, readiness: partition === 1 ? "ready" : "coming" });
    }
    const listServed = async (fields?: Fields) =>
      rows(await fetch(api, ask([{}, { partition: 1 }, { partition: 2 }], fields))).map(([, , offsets]) => offsets.length);
    for (let i = 0; i < 2; i++) expect(await listServed()).toEqual([1, 1, 1]);
    expect(await listServed()).toEqual([0, 1, 0]);
    expect(streams.map(({ announced }) => announced)).toEqual([[0], [], [0]]);
    expect(await listServed({ minBytes: 10_000 })).toEqual([1, 1, 1]);
  });

  test("an answer takes no more cold records than their memory holds", async () => {
    const api = await harness(3, { "catch.up.memory.bytes": String(4 << 20) });
    const { topicId } = api.metadata.topics.get("t") ?? { topicId: "" };
    const reads = [0, 1, 2].map((partition) => spyOn(api.storage.stream(topicId, partition), "read"));
    for (const partition of reads.keys()) {
      await produce(api, partition);
      api.storage.stream(topicId, partition).coldBelow = 10;
    }
    await fetch(api, ask([{}, { partition: 1 }, { partition: 2 }]));
    expect(reads.map(({ mock }) => mock.calls[0]?.[1].maxBytes)).toEqual(Array(3).fill(Math.floor((2 << 20) / 3)));
  });

  test("every version of Fetch gets zstd batches, also behind batches of other codecs", async () => {
    const api = await harness();
    for (const codec of [4, 1, 4]) await produce(api, 0, 1, 10, codec);
    for (const version of [4, 9, 10]) expect(rows(await fetch(api, ask([{}]), version))).toEqual([[0, 0, [0, 1, 2]]]);
  });
});

describe("incremental fetch sessions", () => {
  test("only news are answered, served partitions go to the end, forgotten ones leave", async () => {
    const api = await harness();
    for (const partition of [0, 1, 2]) await produce(api, partition, 1, 1000);
    const full = await fetch(api, ask([{}, { partition: 1 }, { partition: 2 }], { sessionEpoch: 0, maxBytes: 1 }));
    expect(full.sessionId).toBeGreaterThan(0);
    expect(rows(full).map(([partition]) => partition)).toEqual([0, 1, 2]);
    const { sessionId } = full;
    const order: (readonly [number, number, number[]])[][] = [];
    for (let epoch = 1; epoch <= 3; epoch++) order.push(rows(await fetch(api, ask([], { sessionId, sessionEpoch: epoch, maxBytes: 1 }))));
    expect(order.map((answers) => answers.map(([partition]) => partition))).toEqual([[0], [1], [2]]);
    const forgotten = await fetch(api, ask([{ partition: 1, offset: 1n }, { offset: 1n }], { sessionId, sessionEpoch: 4, forget: [2] }));
    expect(rows(forgotten)).toEqual([]);
    await produce(api, 1);
    expect(rows(await fetch(api, ask([], { sessionId, sessionEpoch: 5 })))).toEqual([[1, 0, [1]]]);
    const gone = await fetch(api, ask([], { sessionId, sessionEpoch: 6, forget: [0, 1] }));
    expect(gone).toMatchObject({ errorCode: 0, sessionId: 0, responses: [] });
    expect((await fetch(api, ask([], { sessionId, sessionEpoch: 7 }))).errorCode).toBe(ErrorCodes.FETCH_SESSION_ID_NOT_FOUND);
  });

  test("wrong epochs, unknown ids, topic ids against names", async () => {
    const api = await harness();
    const { sessionId } = await fetch(api, ask([{}], { sessionEpoch: 0 }));
    expect((await fetch(api, ask([], { sessionId, sessionEpoch: 2 }))).errorCode).toBe(ErrorCodes.INVALID_FETCH_SESSION_EPOCH);
    expect((await fetch(api, ask([], { sessionId, sessionEpoch: 1 }), 13)).errorCode).toBe(ErrorCodes.FETCH_SESSION_TOPIC_ID_ERROR);
    expect((await fetch(api, ask([], { sessionId: 5, sessionEpoch: 1 }))).errorCode).toBe(ErrorCodes.FETCH_SESSION_ID_NOT_FOUND);
    expect((await fetch(api, ask([], { sessionId: -5, sessionEpoch: -7 }))).errorCode).toBe(ErrorCodes.FETCH_SESSION_ID_NOT_FOUND);
    expect((await fetch(api, ask([], { sessionId, sessionEpoch: 1 }))).errorCode).toBe(0);
  });

  test("by topic id: a topic deleted since is unknown, one created again has another id, one that never was known stays so", async () => {
    const api = await harness(2);
    const never = "neverneverneverneverne";
    for (let version = 13; version <= 18; version++) {
      const id = api.metadata.topics.get("t")!.topicId;
      const old = [{ topicId: id }, { topicId: id, partition: 1 }, { topicId: never }, { topicId: id, partition: -1 }];
      const { sessionId } = await fetch(api, ask(old, { sessionEpoch: 0 }), version);
      const next = async (sessionEpoch: number, partitions: readonly Ask[] = []) =>
        rows(await fetch(api, ask(partitions, { sessionId, sessionEpoch, maxWaitMs: 60_000 }), version)).map(([, errorCode]) => errorCode);
      await api.metadata.deleteTopics([id]);
      const { UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, INCONSISTENT_TOPIC_ID } = ErrorCodes;
      expect(await next(1)).toEqual([UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION]);
      api.metadata.addTopic("t", 1);
      expect(await next(2)).toEqual([INCONSISTENT_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION]);
      expect(await next(3, old)).toEqual([INCONSISTENT_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION]);
      expect(rows(await fetch(api, ask(old), version)).map(([, errorCode]) => errorCode)).toEqual(old.map(() => UNKNOWN_TOPIC_ID));
    }
  });

  test("two requests of one epoch while the first waits: the first is told", async () => {
    const api = await harness();
    const { sessionId } = await fetch(api, ask([{}], { sessionEpoch: 0 }));
    const waiting = fetch(api, ask([], { sessionId, sessionEpoch: 1, maxWaitMs: 60_000 }));
    await settle();
    await fetch(api, ask([], { sessionId, sessionEpoch: 2 }));
    await produce(api, 0);
    expect((await waiting).errorCode).toBe(ErrorCodes.INVALID_FETCH_SESSION_EPOCH);
    expect(heldSlices(api)).toBe(0);
  });
});

describe("partitions of a session that have no news", () => {
  /** A session at the end of `count` empty partitions, which all sleep. */
  async function openIdle(count: number) {
    const api = await harness(count);
    const all = Array.from({ length: count }, (_, partition) => ({ partition }));
    const { sessionId } = await fetch(api, ask(all, { sessionEpoch: 0 }));
    let sessionEpoch = 1;
    const next = (partitions: readonly Ask[] = [], fields: Fields = {}) =>
      fetch(api, ask(partitions, { sessionId, sessionEpoch: sessionEpoch++, ...fields }));
    await next();
    const { topicId } = api.metadata.topics.get("t")!;
    const logs = all.map(({ partition }) => api.partitions.find(topicId, partition) as PartitionLog);
    return { api, sessionId, next, logs, topicId };
  }

  test("are not looked at, and a record wakes only its own", async () => {
    const { api, next } = await openIdle(100);
    const find = spyOn(api.partitions, "find");
    const waiting = next([], { maxWaitMs: 60_000 });
    await settle();
    expect([api.waiters.size, find.mock.calls.length]).toEqual([1, 0]);
    await produce(api, 7);
    expect(rows(await waiting)).toEqual([[7, 0, [0]]]);
    expect(rows(await next([{ partition: 7, offset: 1n }]))).toEqual([]);
    expect(new Set(find.mock.calls.map(([, partition]) => partition))).toEqual(new Set([7]));
  });

  test("count their bytes together towards the minimum", async () => {
    const { api, next } = await openIdle(3);
    const waiting = next([], { maxWaitMs: 60_000, minBytes: 2_500 });
    for (const partition of [2, 2]) await produce(api, partition, 1, 1_000);
    await settle();
    expect(api.waiters.size).toBe(1);
    await produce(api, 0, 1, 1_000);
    expect(rows(await waiting)).toEqual([
      [0, 0, [0]],
      [2, 0, [0, 1]],
    ]);
  });

  test("are not missed when their record comes while another partition is read", async () => {
    const { api, next } = await openIdle(2);
    api.storage.isDurableAtOnce = false;
    void produce(api, 1);
    await settle();
    const find = api.partitions.find.bind(api.partitions);
    spyOn(api.partitions, "find").mockImplementationOnce((topicId, partition) => {
      api.storage.release();
      return find(topicId, partition);
    });
    expect(rows(await next([{}], { maxWaitMs: 60_000 }))).toEqual([[1, 0, [0]]]);
  });

  test("report a new log start and a deletion", async () => {
    const { api, next, logs, topicId } = await openIdle(2);
    await produce(api, 1);
    await next();
    await next([{ partition: 1, offset: 1n }]);
    logs[1]!.advanceLogStart(1);
    expect((await next()).responses[0]?.partitions).toMatchObject([{ partitionIndex: 1, logStartOffset: 1n }]);
    await next();
    await api.metadata.deleteTopics([topicId]);
    expect(rows(await next()).map(([, errorCode]) => errorCode)).toEqual([3, 3]);
  });

  test("send their reader away when a hand-over gets no answer", async () => {
    const { api, next, topicId } = await openIdle(2);
    api.partitions.markHandedOver(api.partitions.freeze([{ topicId, partition: 1 }]));
    const answer = next();
    await settle();
    await api.clock.advance(60_000);
    expect(rows(await answer)).toEqual([[1, ErrorCodes.NOT_LEADER_OR_FOLLOWER, []]]);
  });

  test("leave their logs when they are forgotten, when nobody fetches, and when the session ends", async () => {
    const { api, sessionId, next, logs } = await openIdle(3);
    const countWaiters = () => logs.map((log) => log.waiters.size);
    await next([], { forget: [0] });
    expect(countWaiters()).toEqual([0, 1, 1]);
    for (const partition of [1, 1]) await produce(api, partition);
    expect(countWaiters()).toEqual([0, 0, 1]);
    expect(rows(await next())).toEqual([[1, 0, [0, 1]]]);
    await fetch(api, ask([], { sessionId, sessionEpoch: -1 }));
    expect(countWaiters()).toEqual([0, 0, 0]);
  });

  test("still wake a fetch whose session has ended while it waited", async () => {
    const { api, sessionId, next } = await openIdle(2);
    const waiting = next([], { maxWaitMs: 60_000 });
    await settle();
    await fetch(api, ask([], { sessionId, sessionEpoch: -1 }));
    await produce(api, 1);
    expect(rows(await waiting)).toEqual([[1, 0, [0]]]);
  });

  test("report a high watermark that rises above an open transaction, but do not end a read_committed wait with it", async () => {
    const { api, next, logs } = await openIdle(1);
    Object.defineProperty(logs[0], "lastStableOffset", { value: 0 });
    const waiting = next([], { maxWaitMs: 500, isolationLevel: 1 });
    await settle();
    await produce(api, 0);
    await settle();
    expect(api.waiters.size).toBe(1);
    await api.clock.advance(500);
    expect((await waiting).responses[0]?.partitions).toMatchObject([{ highWatermark: 1n, lastStableOffset: 0n }]);
  });
});

test("a client above its quota is answered empty at once, and its session goes on", async () => {
  const api = await harness(1);
  const entity = nameQuotaEntity(new Map([["client-id", "test"]]));
  const sets = [{ name: QuotaKey.CONSUMER_BYTE_RATE, expected: undefined, value: "100" }];
  await api.metadata.alterConfigs([{ resource: { kind: "other", type: OwnResourceType.CLIENT_QUOTA, name: entity }, sets }]);
  await produce(api, 0, 1, 3_000);

  // A batch is whole, however small the quota.
  const first = await fetch(api, ask([{}], { sessionEpoch: 0 }));
  expect(first.responses[0]?.partitions[0]?.records).toMatchObject({ sizeBytes: expect.any(Number) });
  expect(first.throttleTimeMs).toBeGreaterThan(20_000);

  const { sessionId } = first;
  const throttled = await fetch(api, ask([], { sessionId, sessionEpoch: 1, maxWaitMs: 60_000 }));
  expect(throttled).toMatchObject({ errorCode: 0, sessionId, responses: [], throttleTimeMs: first.throttleTimeMs });
  expect(api.readingPauses).toEqual([first.throttleTimeMs, first.throttleTimeMs]);

  await api.clock.advance(first.throttleTimeMs);
  const later = await fetch(api, ask([], { sessionId, sessionEpoch: 2 }));
  expect(later.responses[0]?.partitions[0]?.records).toMatchObject({ sizeBytes: expect.any(Number) });
});
