// Slow: `npm test` leaves this file to CI.
/** Requests that name partitions which are not open. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { MAX_PENDING_ENTRIES } from "../../../src/protocol/lists/write-lists.ts";
import { describeProducersApi } from "../../../src/protocol/messages/describe-producers.ts";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../../src/protocol/messages/list-offsets.ts";
import {
  newOffsetForLeaderEpochRequest,
  newOffsetForLeaderPartition,
  offsetForLeaderEpochApi,
} from "../../../src/protocol/messages/offset-for-leader-epoch.ts";
import { newShareFetchRequest, shareFetchApi } from "../../../src/protocol/messages/share-fetch.ts";
import { ApiHarness } from "../support/api-harness.ts";

type Asked = readonly { readonly name: string; readonly indexes: number[] }[];
type Ask = (h: ApiHarness, asked: Asked) => Promise<string[]>;

const describe = (name: string, partition: number, errorCode: number): string => `${name}-${partition}: ${errorCode}`;

const listOffsets =
  (timestamp: bigint): Ask =>
  async (h, asked) => {
    const topics = asked.map(({ name, indexes }) => ({
      name,
      partitions: indexes.map((partitionIndex) => newListOffsetsPartition({ partitionIndex, timestamp })),
    }));
    const response = await h.callOverWire(listOffsetsApi, 7, newListOffsetsRequest({ topics }));
    return response.topics.flatMap(({ name, partitions }) => partitions.map((one) => describe(name, one.partitionIndex, one.errorCode)));
  };

const APIS: Readonly<Record<string, Ask>> = {
  ListOffsets: listOffsets(-1n),
  OffsetForLeaderEpoch: async (h, asked) => {
    const topics = asked.map(({ name, indexes }) => ({
      topic: name,
      partitions: indexes.map((partition) => newOffsetForLeaderPartition({ partition })),
    }));
    const response = await h.callOverWire(offsetForLeaderEpochApi, 4, newOffsetForLeaderEpochRequest({ topics }));
    return response.topics.flatMap(({ topic, partitions }) => partitions.map((one) => describe(topic, one.partition, one.errorCode)));
  },
  DescribeProducers: async (h, asked) => {
    const topics = asked.map(({ name, indexes }) => ({ name, partitionIndexes: indexes }));
    const response = await h.callOverWire(describeProducersApi, 0, { topics });
    return response.topics.flatMap(({ name, partitions }) => partitions.map((one) => describe(name, one.partitionIndex, one.errorCode)));
  },
  Fetch: async (h, asked) => {
    const topics = asked.map(({ name, indexes }) =>
      newFetchTopic({ topic: name, partitions: indexes.map((partition) => newFetchPartition({ partition })) }),
    );
    const response = await h.call(fetchApi, 12, newFetchRequest({ topics }));
    return response!.responses.flatMap(({ topic, partitions }) =>
      partitions.map((one) => describe(topic, one.partitionIndex, one.errorCode)),
    );
  },
};

const SHAPES: Readonly<Record<string, readonly number[]>> = {
  "one topic": [600],
  "topics of one partition": Array(600).fill(1),
  "topics of 40 partitions": Array(15).fill(40),
  "topics of all sizes": [1, 200, 33, 2, 300, 64],
};

function addTopics(h: ApiHarness, sizes: readonly number[]): Asked {
  return sizes.map((size, at) => ({ name: h.metadata.addTopic(`t${at}`, size).name, indexes: [...Array(size).keys()] }));
}

/** Answers all waiting reads together, the last one first. Returns how many have waited each time. */
async function answerInWaves(h: ApiHarness, waiting: (() => void)[]): Promise<number[]> {
  const waves: number[] = [];
  for (;;) {
    for (let turn = 0; turn < 60; turn++) await h.clock.endTurn();
    if (waiting.length === 0) return waves;
    waves.push(waiting.length);
    for (const answer of waiting.splice(0).reverse()) answer();
  }
}

async function expectWaves(h: ApiHarness, asked: Asked, response: Promise<string[]>, waiting: (() => void)[]): Promise<void> {
  const waves = await answerInWaves(h, waiting);
  expect({ first: waves[0], most: Math.max(...waves) }).toEqual({ first: MAX_PENDING_ENTRIES, most: MAX_PENDING_ENTRIES });
  // The rest of a topic that is longer than the limit may take a wave of its own.
  expect(waves.length).toBeLessThanOrEqual(4);
  expect(await response).toEqual(asked.flatMap(({ name, indexes }) => indexes.map((index) => describe(name, index, 0))));
}

const CASES = Object.keys(APIS).flatMap((api) => Object.keys(SHAPES).map((shape) => [api, shape] as const));

test.each(CASES)("%s opens a limited number of partitions side by side, and keeps their order: %s", async (api, shape) => {
  const h = new ApiHarness();
  const asked = addTopics(h, SHAPES[shape]!);
  const waiting: (() => void)[] = [];
  h.storage.readCheckpoint = () => new Promise((resolve) => waiting.push(() => resolve(undefined)));
  await expectWaves(h, asked, APIS[api]!(h, asked), waiting);
});

test("ListOffsets searches open partitions of several topics by time side by side", async () => {
  const h = new ApiHarness();
  const asked = addTopics(h, SHAPES["topics of one partition"]!);
  const waiting: (() => void)[] = [];
  for (const { topicId } of h.metadata.image.topics()) {
    await h.partitions.open(topicId, 0);
    const log = h.partitions.getOpen(topicId, 0)!;
    Object.assign(log.stream, { nextOffset: 1, durableEndOffset: 1 });
    log.stream.findBatchByTimestamp = () => new Promise((resolve) => waiting.push(() => resolve(undefined)));
  }
  await expectWaves(h, asked, listOffsets(5n)(h, asked), waiting);
});

test("a ShareFetch whose only partition cannot be opened gets its error when its wait has ended", async () => {
  const h = new ApiHarness();
  const { topicId } = h.metadata.addTopic("t", 1);
  h.storage.readCheckpoint = () => Promise.reject(new Trouble({ code: "store-unavailable", message: "unavailable", retryable: true }));
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, partitionMaxBytes: 0, acknowledgementBatches: [] }] }];
  const request = newShareFetchRequest({ groupId: "g", memberId: "a", maxWaitMs: 500, maxRecords: 10, batchSize: 10, topics });
  let errorCode: number | undefined;
  void h.call(shareFetchApi, 1, request).then((response) => {
    errorCode = response?.responses[0]?.partitions[0]?.errorCode;
  });
  await h.clock.settle();
  await h.clock.advance(400);
  await h.clock.endTurn();
  expect(errorCode).toBeUndefined();
  await h.clock.advance(110);
  await h.clock.endTurn();
  expect(errorCode).toBe(ErrorCodes.KAFKA_STORAGE_ERROR);
});
