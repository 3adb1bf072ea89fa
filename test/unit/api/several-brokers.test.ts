/** What clients are told while partitions move between brokers, and by a broker whose image is older than what the client knows. */
import { describe, expect, test } from "bun:test";
import type { PartitionLog } from "../../../src/partition/partition-log.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  createPartitionsApi,
  newCreatePartitionsRequest,
  newCreatePartitionsTopic,
} from "../../../src/protocol/messages/create-partitions.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../../src/protocol/messages/delete-topics.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../src/protocol/messages/describe-configs.ts";
import { type FetchResponse, fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import {
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
  newListOffsetsTopic,
} from "../../../src/protocol/messages/list-offsets.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import {
  newPartitionProduceData,
  newProduceRequest,
  newTopicProduceData,
  type ProduceResponse,
  produceApi,
} from "../../../src/protocol/messages/produce.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { settle } from "../support/manual-clock.ts";
import { makeBatch } from "../support/record-batches.ts";

const OTHER = { name: "PLAINTEXT", host: "other", port: 9093, securityProtocol: "PLAINTEXT" };
const TAKEN_OVER = { walId: "lost", attempt: {}, retiredSlot: 6 };

function harness(): { api: ApiHarness; topicId: string } {
  const api = new ApiHarness();
  const { topicId } = api.metadata.addTopic("t", 2);
  api.metadata.brokers = [
    ...api.metadata.brokers,
    { nodeId: 2, brokerEpoch: 2, rack: undefined, listeners: [OTHER], isFenced: false, lastSequence: 1 },
  ];
  return { api, topicId };
}

async function produce(api: ApiHarness, { producerId = -1, baseSequence = -1, topic = "t" } = {}): Promise<ProduceResponse> {
  const records = makeBatch({ producerId: BigInt(producerId), producerEpoch: producerId < 0 ? -1 : 0, baseSequence });
  const topicData = [newTopicProduceData({ name: topic, partitionData: [newPartitionProduceData({ index: 0, records })] })];
  const response = await api.call(produceApi, 11, newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData }));
  if (response === undefined) throw new Error("no answer");
  return response;
}

const codeOf = (response: ProduceResponse): number | undefined => response.responses[0]?.partitionResponses[0]?.errorCode;

function fetch(api: ApiHarness, fetchOffset: number, { topic = "t", currentLeaderEpoch = -1 } = {}): Promise<FetchResponse | undefined> {
  const partition = newFetchPartition({ partition: 0, fetchOffset: BigInt(fetchOffset), partitionMaxBytes: 1 << 20, currentLeaderEpoch });
  const topics = [newFetchTopic({ topic, partitions: [partition] })];
  return api.call(fetchApi, 12, newFetchRequest({ topics, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 500, sessionEpoch: -1 }));
}

const fetchCode = (response: FetchResponse | undefined): number | undefined => response?.responses[0]?.partitions[0]?.errorCode;

/** As `HandOver` does when another broker has taken the partition. */
function moveAway(api: ApiHarness, topicId: string): void {
  const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
  api.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
  api.partitions.unfreeze(frozen);
}

describe("while a partition is frozen", () => {
  test("a producer waits, and is told the new leader with its address", async () => {
    const { api, topicId } = harness();
    expect(codeOf(await produce(api))).toBe(ErrorCodes.NONE);
    const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
    const waiting = produce(api);
    let isAnswered = false;
    void waiting.then(() => {
      isAnswered = true;
    });
    await settle();
    expect(isAnswered).toBe(false);
    api.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
    api.partitions.unfreeze(frozen);
    const answer = await waiting;
    expect(answer.responses[0]?.partitionResponses[0]).toMatchObject({
      errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER,
      currentLeader: { leaderId: 2, leaderEpoch: 1 },
    });
    expect(answer.nodeEndpoints).toMatchObject([{ nodeId: 2, host: "other", port: 9093 }]);
  });

  test("a producer goes on here when the partition stays", async () => {
    const { api, topicId } = harness();
    const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
    const waiting = produce(api);
    await settle();
    api.partitions.unfreeze(frozen);
    expect(codeOf(await waiting)).toBe(ErrorCodes.NONE);
  });

  test("a producer waits one second at most, since other partitions wait behind it", async () => {
    const { api, topicId } = harness();
    await produce(api);
    api.partitions.freeze([{ topicId, partition: 0 }]);
    const waiting = produce(api);
    await api.clock.advance(1_000);
    expect(codeOf(await waiting)).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    expect(codeOf(await produce(api))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  });

  test("readers go on, and a long poll ends when the partition has moved", async () => {
    const { api, topicId } = harness();
    await produce(api);
    const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
    expect(fetchCode(await fetch(api, 0))).toBe(ErrorCodes.NONE);
    const polling = fetch(api, 1);
    await settle();
    expect(api.waiters.size).toBe(1);
    api.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
    api.partitions.unfreeze(frozen);
    expect(fetchCode(await polling)).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  });
});

describe("a new producer at the new owner", () => {
  test("is not overtaken by its own later batches while the first ones come again", async () => {
    const { api, topicId } = harness();
    moveAway(api, topicId);
    api.metadata.setPartition(topicId, 0, { ownerNodeId: 1, leaderEpoch: 2 });
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 1 }))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    for (const baseSequence of [0, 1, 2]) expect(codeOf(await produce(api, { producerId: 7, baseSequence }))).toBe(ErrorCodes.NONE);
  });

  test("is not held up when the first request comes long after the move", async () => {
    const { api, topicId } = harness();
    api.metadata.setPartition(topicId, 0, { leaderEpoch: 1 });
    await api.clock.advance(30_000);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 5 }))).toBe(ErrorCodes.NONE);
  });

  test("is guarded for 30 s from the move, however long the broker has run", async () => {
    const { api, topicId } = harness();
    await api.clock.advance(100_000);
    api.metadata.setPartition(topicId, 0, { leaderEpoch: 1 });
    await api.clock.advance(29_000);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 5 }))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    await api.clock.advance(1_000);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 5 }))).toBe(ErrorCodes.NONE);
  });

  test("is guarded for 120 s after a takeover, also if the partition is moved again, and for 30 s after later moves", async () => {
    const { api, topicId } = harness();
    const sendLater = async (producerId: number) => codeOf(await produce(api, { producerId, baseSequence: 1 }));
    await api.clock.advance(200_000);
    api.metadata.remoteWals = [TAKEN_OVER];
    api.metadata.setPartition(topicId, 0, { ownerNodeId: 2, leaderEpoch: 1 });
    await api.clock.advance(10_000);
    api.metadata.setPartition(topicId, 0, { ownerNodeId: 1, leaderEpoch: 2 });
    await api.clock.advance(109_000);
    expect(await sendLater(7)).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 0 }))).toBe(ErrorCodes.NONE);
    await api.clock.advance(1_000);
    expect(await sendLater(8)).toBe(ErrorCodes.NONE);
    api.metadata.setPartition(topicId, 1, { leaderEpoch: 1 });
    await api.clock.advance(30_000);
    expect(await api.partitions.open(topicId, 1).then((log) => (log as PartitionLog).expectsFirstBatches(api.clock.monotonicMs()))).toBe(
      false,
    );
  });

  test("is guarded for 120 s by a broker that has started after the takeover", async () => {
    const metadata = new FakeMetadata();
    metadata.remoteWals = [TAKEN_OVER];
    metadata.setPartition(metadata.addTopic("t").topicId, 0, { leaderEpoch: 1 });
    const api = new ApiHarness({}, undefined, metadata);
    await api.clock.advance(119_000);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 1 }))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  });

  test("may begin anywhere once nothing of it can be under way elsewhere", async () => {
    const { api, topicId } = harness();
    api.metadata.setPartition(topicId, 0, { leaderEpoch: 1 });
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 5 }))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    await api.clock.advance(30_000);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 6 }))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    expect(codeOf(await produce(api, { producerId: 7, baseSequence: 5 }))).toBe(ErrorCodes.NONE);
  });
});

describe("a broker that is behind", () => {
  test("reads on before it says that a topic does not exist", async () => {
    const requests: readonly ((api: ApiHarness) => Promise<number | undefined>)[] = [
      async (api) => codeOf(await produce(api, { topic: "new" })),
      async (api) => fetchCode(await fetch(api, 0, { topic: "new" })),
      async (api) => {
        const topics = [newListOffsetsTopic({ name: "new", partitions: [newListOffsetsPartition({ partitionIndex: 0, timestamp: -1n })] })];
        return (await api.call(listOffsetsApi, 7, newListOffsetsRequest({ topics })))?.topics[0]?.partitions[0]?.errorCode;
      },
      async (api) => {
        const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: "new" })], allowAutoTopicCreation: false });
        return (await api.call(metadataApi, 9, request))?.topics[0]?.errorCode;
      },
      async (api) => {
        const request = newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name: "new" })] });
        return (await api.call(deleteTopicsApi, 6, request))?.responses[0]?.errorCode;
      },
      async (api) => {
        const request = newCreatePartitionsRequest({ topics: [newCreatePartitionsTopic({ name: "new", count: 2, assignments: null })] });
        return (await api.call(createPartitionsApi, 3, request))?.results[0]?.errorCode;
      },
      async (api) => {
        const resource = newDescribeConfigsResource({ resourceType: ConfigResourceType.TOPIC, resourceName: "new" });
        return (await api.call(describeConfigsApi, 4, newDescribeConfigsRequest({ resources: [resource] })))?.results[0]?.errorCode;
      },
    ];
    for (const ask of requests) {
      const { api } = harness();
      api.metadata.onReadOn = () => {
        api.metadata.onReadOn = undefined;
        api.metadata.addTopic("new");
      };
      const asked = ask(api);
      await settle();
      await api.clock.advance(500);
      expect(await asked).toBe(ErrorCodes.NONE);
    }
  });

  test("holds all that a new producer sends to an unknown topic, so that no batch overtakes the first one", async () => {
    const { api } = harness();
    api.metadata.onReadOn = () => {
      if (api.metadata.image.getTopic("new") === undefined) api.metadata.addTopic("new");
    };
    const answers = [0, 1, 2].map((baseSequence) => produce(api, { producerId: 7, baseSequence, topic: "new" }));
    await settle();
    await api.clock.advance(500);
    expect((await Promise.all(answers)).map(codeOf)).toEqual([ErrorCodes.NONE, ErrorCodes.NONE, ErrorCodes.NONE]);
  });

  test("reads on before it says that an offset does not exist: the reader would begin elsewhere", async () => {
    const { api, topicId } = harness();
    await produce(api);
    api.metadata.onReadOn = () => moveAway(api, topicId);
    expect(fetchCode(await fetch(api, 9))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  });

  test("tells a client that knows a later leader epoch to ask again", async () => {
    const { api, topicId } = harness();
    await produce(api);
    expect(fetchCode(await fetch(api, 9, { currentLeaderEpoch: 1 }))).toBe(ErrorCodes.UNKNOWN_LEADER_EPOCH);
    moveAway(api, topicId);
    expect(fetchCode(await fetch(api, 0, { currentLeaderEpoch: 1 }))).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    expect(fetchCode(await fetch(api, 0, { currentLeaderEpoch: 2 }))).toBe(ErrorCodes.UNKNOWN_LEADER_EPOCH);
  });
});
